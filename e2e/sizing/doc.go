// Package sizing tests brokerlab limits size, and loads brokers to check its proposals.
package sizing
