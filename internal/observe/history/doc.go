// Package history groups connections, and computes rates, growth and the expected connections of clients from the open ones and the
// brokers' history of closed ones.
package history
