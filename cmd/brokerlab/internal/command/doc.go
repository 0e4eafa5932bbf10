// Package command builds the tree of brokerlab's commands and runs one command line. The subcommands live in sibling packages.
package command
