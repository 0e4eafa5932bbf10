// Package bench tests the benchmarks, and scenarios with many clients.
package bench
