// Package engine is the broker's data plane: topics, records, groups and transactions.
//
// An [Engine] is opened once and gives each client connection a [Client]. A request first passes the guard, which resolves
// topic IDs, validates record batches, bounds what the request may ask for, and responds itself where kfake would be wrong.
// The request then leases a link to kfake or to an upstream cluster until its response arrives. The guard corrects that
// response where kfake differs from Kafka.
//
// Authorization and advertised addresses are the caller's job. Nothing invalid may reach kfake: a panic there ends the broker.
package engine
