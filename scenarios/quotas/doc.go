// Package quotas is the suite for client quotas (KIP-13, KIP-219): many TLS clients share one user's byte rate, and
// other users are not affected.
//
// The specs compute rates on the clients' side, from the acknowledged or received records, so most of them also run
// against Apache Kafka. Importing the package registers them for `brokerlab run quotas` and `go test`.
package quotas
