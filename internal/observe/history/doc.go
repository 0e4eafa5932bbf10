// Package history groups connections, and computes rates, growth and each client's expected number of connections. Its
// inputs are the open connections and the brokers' history of closed connections.
package history
