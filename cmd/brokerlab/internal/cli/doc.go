// Package cli holds what all commands share: the process environment, exit statuses, output formats, tables, help, progress
// and the client of a cluster.
package cli
