// Package cli holds the code that all commands share: the process environment, exit statuses, common flags, output
// formats, help, progress lines, the watch loop and the connection to a cluster.
package cli
