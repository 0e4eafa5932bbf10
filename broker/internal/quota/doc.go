// Package quota enforces a broker's connection limits and client quotas. [Connections] implements Kafka's
// ConnectionQuotas (KIP-402, KIP-612) and KIP-1015's max.ssl.connections. [ByteRates] limits how fast clients may
// produce and fetch (KIP-13).
//
// An acceptor calls [Connections.Acquire] for each socket that it accepts. Acquire follows Kafka's steps in Kafka's
// order. It records the connection on the creation rates of the broker and the listener, and waits until their delay is
// over and a slot is free. Then it checks the rate of the client's address, counts the connection, and only then checks
// the per-IP maximum. It returns a [Slot], which the connection releases after it is closed. If a limit is lowered
// below the number of open connections, [Connections.Exceeded] reports that, and [Slot.Evict] claims the connections to
// close.
//
// The package does no I/O, starts no goroutines and knows no wire protocol. Its only clock is that of package time.
package quota
