// Package quotas is the suite for client quotas (KIP-13, KIP-219): many TLS clients share one user's byte rate, and
// other users are not affected.
//
// Rates come from what the clients had acknowledged or received, so the specs also run against Apache Kafka. Importing
// the package registers them for `brokerlab run quotas` and `go test`.
package quotas
