// Package jvm tells whether a broker's JVM has run out of memory, and measures its live heap.
//
// A [Watch] never attaches to the process: it reads the log files that the process has open and its performance counters.
// [LiveHeap] attaches, and pauses the JVM for a full garbage collection.
package jvm
