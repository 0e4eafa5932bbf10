// Package crew runs a fleet on distributed workers, which may be on any machines. The workers (the "crew") and their
// coordinator communicate through a topic of a Kafka cluster, which need not be the cluster under test. The work is
// distributed with standard Kafka features:
//
//   - Each partition of the topic carries one assignment, which the exported names call a "share". The workers form a
//     consumer group on the topic, and the owner of a partition accepts its assignment. The group notices workers that
//     join late, and its session timeout detects those that die.
//   - The coordinator is the member of a second consumer group that owns the only partition of the reports topic. So
//     there is one coordinator at a time, and others wait.
//   - The order of the records in a partition decides which worker gets an assignment, and the order of its messages.
//
// In a run, the coordinator offers each assignment on its partition, and repeats the offer until a worker accepts it on
// the reports topic. The first worker to accept gets it. The partition then carries commands to that worker, and the
// reports topic carries its responses. These are the same lines that a local worker process reads and writes
// ([fleet.Serve]), split into records. When the coordinator ends, its workers close their clients and wait for the next
// one.
//
// An assignment is never reassigned. If a worker leaves the group during a run, its clients are lost and its
// assignments end with a [fleet.LostError]. No other worker opens them again, because that would silently change what
// is being measured.
//
// Other records in the topics are logged and ignored. Protect the topic with ACLs: anyone who can write to it can make
// the workers connect anywhere. The topic carries no password or private key, unless a lab made it up: each worker has
// its own ([Options.Credentials]).
package crew
