// Package configpush is the suite that checks the broker against KIP-1324: a client pushes its configuration once, over
// any of the four security protocols, and other clients are not affected.
//
// The clients are fleets, which can push arbitrary content, and franz-go clients with the hook from package push. Specs
// check the traffic on their own connections, the configurations that the broker stored (DescribeClientConfigs), and
// the broker's metrics. Some specs use the broker's "fault" policy, which fails, panics or sleeps on demand.
//
// Each file of specs covers one behaviour. Importing the package registers its specs; `brokerlab run configpush` and
// `go test` run them.
package configpush
