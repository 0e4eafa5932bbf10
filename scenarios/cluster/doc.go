// Package cluster is the suite that kills, partitions and upgrades parts of a cluster while clients use it. The
// cluster's engine is `brokerlab engine` or Apache Kafka.
//
// Throughout a spec, clients of several libraries produce idempotently and consume, and an administrator creates ACLs
// and users. At the end, every acknowledged record must exist exactly once, every broker must have every ACL and user
// and the same metadata hash, no connection or slot may be left, and the kernel's count must agree. The franz-go
// clients run in the spec's process. The Java and librdkafka clients are programs (in the directory of that name) that
// run in the client subnet if they are installed.
//
// Importing the package registers its specs. `brokerlab run cluster` runs all of them; `go test` skips the slow ones
// (see [stage.Long]).
package cluster
