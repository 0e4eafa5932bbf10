// Package acl is the suite that checks the authorizer against Kafka's behaviour, and CIDR hosts against KIP-1276, over
// real connections from the addresses that the ACLs name.
//
// Importing the package registers its specs; `brokerlab run acl` and `go test` run them. A typical spec creates ACLs,
// sends probes (requests that need a permission), and compares the broker's decisions with the expected ones.
// self_check.go checks that the suite detects a broker that decides wrongly.
//
// Unless CIDR ranges are the subject of a check, its ACLs name exact addresses, so that it also runs on Kafka before
// 4.4. request_types.go checks that exact addresses and CIDR ranges both apply to requests for topics, groups,
// transactional IDs and the cluster.
package acl
