// Package accounting is the suite that checks the kernel's connection counts against what the clients did.
//
// Each file covers one behaviour. Importing the package registers its specs; `brokerlab run accounting` and `go test`
// run them.
package accounting
