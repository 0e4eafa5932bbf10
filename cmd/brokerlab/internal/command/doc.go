// Package command builds the tree of brokerlab's commands and runs a command line. The subcommands are in sibling
// packages.
package command
