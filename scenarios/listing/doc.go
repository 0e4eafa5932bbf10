// Package listing is the suite that checks the broker's list of connections (KIP-1329) against the clients' own records
// and the kernel's counts.
//
// Each file of specs covers one behaviour; compare.go holds the shared comparisons. Importing the package registers its
// specs; `brokerlab run listing` and `go test` run them.
package listing
