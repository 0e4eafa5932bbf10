// Package acl is the suite that checks the authorizer against Kafka's behaviour, and CIDR hosts against KIP-1276, over
// real connections from the addresses that the ACLs name.
//
// Importing the package registers its specs; `brokerlab run acl` and `go test` run them. A spec creates ACLs, sends
// probes (requests that need a permission), and compares the broker's decisions with the expected ones. self_check.go
// checks that the suite detects a broker that decides wrongly.
//
// A spec uses exact hosts, so that it runs on Kafka before 4.4, unless CIDR ranges are its subject. request_types.go
// checks that both kinds of host apply to each kind of request.
package acl
