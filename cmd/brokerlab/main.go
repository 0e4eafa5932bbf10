// Command brokerlab builds a network lab, runs a Kafka broker in it, drives clients from many subnets and checks with
// eBPF, from the kernel, what the broker says about its connections. Its subcommands live below internal.
package main

import (
	"os"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/command"
)

func main() { os.Exit(command.Main()) }
