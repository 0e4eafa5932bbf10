// Package hostile is the suite that checks what broken and malicious clients cost the broker. Such a client may cost
// one connection, which must close with the right reason. It must not make the broker allocate the sizes that it
// claims, or keep other clients from being served.
//
// Each spec covers one kind of attack, and reports a table with one row per attack. Importing the package registers its
// specs; `brokerlab run hostile` and `go test` run them.
package hostile
