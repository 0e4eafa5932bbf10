// Package target finds the brokers that a command line names, and connects to them. A [Selection] is a list of bootstrap servers, a
// lab with some of its nodes, or Apache Kafka processes on this machine. It resolves to [Options] for a [Cluster], which sends
// requests, and to each [Process] that can be listed. The package prints no result.
package target
