// Package engine stores and serves topics, records, groups and transactions. Its backend is either kfake, franz-go's
// in-process Kafka implementation, or an upstream cluster.
//
// An [Engine] is opened once and gives each client connection a [Client]. Each request is first validated and turned
// into a plan: the engine resolves topic IDs, checks record batches, limits the size of the request, and responds
// itself where kfake would be wrong. The client then holds a pooled connection to the backend until the response
// arrives, and the plan rewrites that response where kfake differs from Kafka. A [Host] serves an engine to other
// brokers over TCP.
//
// Authorization and advertised addresses are the job of the caller, the API layer. The validation must stop every
// request that could make kfake panic, because such a panic ends the broker's process.
package engine
