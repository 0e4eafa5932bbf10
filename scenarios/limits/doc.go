// Package limits is the suite that checks the broker against Kafka's connection limits and connection rates, with
// thousands of clients and with the kernel's counts as an independent measure.
//
// A limit holds if the kernel's high-water mark shows that the broker never served more connections at the same time
// than the limit allows. Any further established connection must be in the accept queue, held by the acceptor, or
// closing. Each admitted connection takes one slot of a limit. After the clients have disconnected, every slot must be
// free and every count must be back at its starting value.
//
// Each file of specs covers one behaviour; fixture.go and limit_monitor.go hold most of the shared helpers. Importing
// the package registers its specs; `brokerlab run limits` and `go test` run them.
package limits
