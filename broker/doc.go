// Package broker implements a Kafka broker that is built for observing connections. It speaks the Kafka protocol on
// listeners that are configured as in Kafka, and tracks each connection's client, address and security protocol.
//
// [LoadConfig] reads a server.properties. [New] locks the data directory, opens the metadata log and the engine, which
// stores topics and groups, and binds every listener. If New fails, it leaves nothing open. [Broker.Serve] serves
// clients until its context ends, and then releases all resources.
//
// A connection passes through these stages. If the broker has a [KernelSource], the connection is counted as soon as
// the kernel establishes it. The listener's acceptor accepts the connection and assigns it to one of
// num.network.threads event loops. On a TLS listener the handshake comes first, and ssl.principal.mapping.rules maps
// the subject of a client certificate to a principal. On a SASL listener the first requests authenticate the client.
// Each request is then looked up in the table of APIs. The broker either handles it or passes it to the engine, and the
// response advertises the addresses of the listener that the client used. Every connection ends with one reason from a
// fixed list.
//
// Each component has its own locks, and package network documents the order of its locks. Package api serializes
// changes of broker configs with one lock. It holds that lock, and no other, while it waits for the metadata log, and
// keeps it while the broker applies the change.
package broker
