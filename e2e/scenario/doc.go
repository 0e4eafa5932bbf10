// Package scenario tests how brokerlab run executes and reports scenario files.
package scenario
