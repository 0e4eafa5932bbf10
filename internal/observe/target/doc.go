// Package target finds the brokers that a command line names, and connects to them. A [Selection] names a list of
// bootstrap servers, a lab with some of its nodes, or Apache Kafka processes on this machine. Resolving it yields the
// [Options] for a [Cluster], which sends requests, and a [Process] for each process whose connections can be listed.
// The package prints no results.
package target
