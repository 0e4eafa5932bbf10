// Package fleet runs thousands of lightweight Kafka clients in one process. An idle client holds no goroutine and no
// buffer, so that a scenario measures the broker and not its clients.
//
// A client gets its socket from its group's [Source], for example in the network namespace of a subnet. It binds to its
// source address and connects. Depending on its [Group], it then performs a TLS handshake, sends ApiVersions with its
// software name and version, authenticates with SASL, pushes its configuration, and follows a [Behaviour]. A client
// that has completed this setup and is still connected is "up".
//
// One epoll loop watches all sockets, so a FIN, RST or TLS alert from the broker is recorded when it arrives. A client
// whose SASL session will expire re-authenticates in time (KIP-368), between two requests. [Fleet.CloseWhere] closes
// clients in a chosen way ([How]): with a FIN, with an RST, or silently.
//
// Each client has a [Record] with its addresses, the times of its connect, TLS handshake, SASL exchange and first
// response, and its outcome. [Open] and [Fleet.Add] do not return a client's failure as an error. An error from them
// means that the fleet itself cannot go on. The most common one is a [ShortageError]: too few file descriptors, ports
// or memory on the client side, which is checked before the first socket is created.
//
// A fleet implements only as much of the protocol as it needs, with kmsg for the messages, crypto/tls and xdg-go/scram.
// It does not retry, reconnect or look up leaders on its own, because specs count every connection. The clients of a
// [Population], which scenario files use, do all that. They can also simulate applications ([App]), each with several
// connections. [Workers] spreads a fleet over several processes.
//
// Only the names that the manual shows are stable. The others serve the built-in suites, and can change in any release.
package fleet
