// Package jvm detects whether a broker's JVM has run out of memory, and measures its live heap.
//
// A [Watch] never attaches to the JVM. It reads the JVM's open log files and performance counters. [LiveHeap] does
// attach, and pauses the JVM for a full garbage collection.
package jvm
