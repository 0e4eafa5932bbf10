// Package cluster is the suite that kills, partitions and upgrades parts of a cluster while clients use it. The
// cluster's engine is `brokerlab engine` or Apache Kafka.
//
// Most specs run a workload: clients of several libraries produce idempotently and consume, and an administrator
// creates ACLs and users. At the end, every acknowledged record must exist exactly once, and every broker must have the
// acknowledged ACLs and users and the same metadata hash. Once the clients have stopped, neither the brokers nor the
// kernel may still count a client connection. The franz-go clients run in the spec's process. The Java and librdkafka
// clients run as separate processes in the client subnet if their libraries are installed; their sources are in the
// "programs" directory.
//
// Importing the package registers its specs. `brokerlab run cluster` runs all of them; `go test` skips the slow ones
// (see [stage.Long]).
package cluster
