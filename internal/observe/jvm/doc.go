// Package jvm detects whether a broker's JVM has run out of memory, and measures its live heap.
//
// A [Watch] never attaches to the process. It reads the process's open log files and its performance counters.
// [LiveHeap] attaches, and pauses the JVM for a full garbage collection.
package jvm
