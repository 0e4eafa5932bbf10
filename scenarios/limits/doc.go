// Package limits is the suite that checks the broker against Kafka's connection limits and connection rates, with
// thousands of clients and with the kernel's counts as an independent measure.
//
// A limit is exact if the kernel's high-water mark shows that the broker never served more connections at once than the
// limit allows. Any further established connection must be in the accept queue, held by the acceptor, or closing. After
// the clients have disconnected, every slot must be free and every count must be back at its starting value.
//
// Each file covers one behaviour; fixture.go and limit_monitor.go hold the shared helpers. Importing the package
// registers its specs; `brokerlab run limits` and `go test` run them.
package limits
