// Package metadata stores a cluster's metadata: SCRAM users, dynamic configs, client quotas, feature levels, ACLs and
// broker registrations. Changes are written to a log. Every broker applies that log in the same way, to build a
// metadata image.
//
// The broker that receives a request first checks it against its own configuration, and then passes the records to
// [Store.Append]. They become one entry of the log, which is one Kafka record in a single-partition topic. Concurrent
// changes are written in one batch, and are durable once that is acknowledged. The store reads the log in order and
// applies each entry to the image: either all of its records, or none if one of them is rejected ([RejectedError]).
// That decision may depend only on the record, the previous image and the rules of its metadata.version. It never
// depends on a broker's own configuration or on the clock. Append returns only after the entry is applied, so an
// acknowledged change is visible in [Store.Image].
//
// Each entry carries the ID of the node that wrote it, that node's incarnation and a sequence number. So an entry that
// is written twice after a lost response is applied only once. A record of an unknown type or version stops the store
// permanently, with an error. It is never skipped, because brokers that know the record would then have a different
// image. Images with equal contents have the same [Image.Hash]. [Store.UpdateConfigs] uses the sequence numbers to
// keep concurrent changes of configs from overwriting each other.
//
// # Location of the log
//
// By default the log is private. It lives in an in-process kfake cluster that no client can reach, and a failed write
// to its files stops the store. Alternatively, several brokers share a log in a remote cluster that speaks the Kafka
// protocol ([Remote]). They create its topics if those are missing. If several brokers initialize a new log at the same
// time, the first entry wins.
//
// An unreachable remote cluster does not stop the store. The store keeps its last image, reports the problem in
// [Store.Status] and retries, and Append waits for as long as its context allows. A different cluster at the same
// address, such as an engine that was restarted without its data, also counts as unreachable. To detect that, the store
// checks the cluster ID whenever it reconnects, and refers to topics by ID if the remote cluster supports that. It
// creates nothing in the wrong cluster. The store does stop if the log was re-created, or is shorter than the part that
// it has applied.
//
// # Membership
//
// [Store.Join] registers a broker. Heartbeats go to a separate topic. Each broker records by its own clock when it read
// them, so no clock affects the image. A broker that sends no heartbeat for a session timeout is fenced by a
// [FenceBroker] record. The live broker with the lowest ID writes that record, and any other broker does so half a
// session later.
//
// By then the silent broker has fenced itself. It counts its session from when it sent its last acknowledged heartbeat
// or, if it cannot read the log, from its last read. So heartbeats alone neither keep a broker unfenced nor unfence it.
// A partitioned broker can neither read heartbeats nor write records, so it fences no other broker. A broker that could
// not read heartbeats for half a session restarts the timeouts of all others. A fenced broker joins again once it can
// read the log and has caught up with its end.
//
// The log rejects a metadata.version that an unfenced broker does not support, and the registration of a broker that
// does not support the current metadata.version ([LevelError]).
//
// # Snapshots
//
// The whole image is written to a third topic once the log has grown by 100,000 entries since the last snapshot, or by
// 20 MiB and at least the size of that snapshot. So a start reads at most about twice the size of a large image. With a
// shared log, the live broker with the lowest ID writes the snapshots. If no broker has registered, any store may.
//
// The writer first writes the parts, then an end marker that completes the snapshot, and then a log record that
// announces it. Only after that record is accepted does it delete older snapshots, and the log entries before the
// previous snapshot. So a broker that is slightly behind still finds its next entry. If the writer is killed at any
// step, nothing is lost, and the next snapshot is taken as usual.
//
// The log rejects a snapshot that is not newer than the last announced one. Otherwise a slow broker could delete parts
// of the snapshot that a faster one relies on. The log is never truncated to empty, because kfake restarts the offsets
// of an empty topic at 0. A store whose next entry has been deleted reloads its image from the snapshot. It adds new
// DENY ACLs first and removes old DENY ACLs last, so that during the reload no access is granted that neither the old
// nor the new ACLs grant.
package metadata
