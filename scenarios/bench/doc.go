// Package bench measures a broker process from outside and compares it with Apache Kafka and nginx. It uses real
// clients, and the CPU time and memory that the kernel reports. Both sides of a ratio are measured in the same run.
//
// scripts/bench.sh runs the benchmarks with -benchtime 1x and writes their results into docs/benchmarks.md. With -short
// they run at a size that only shows that they work.
package bench
