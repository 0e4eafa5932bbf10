// Java prefers X25519 to P-384, whose handshakes cost much more. Go does so only with this setting.
//go:debug tlsdemote256ecc=0

// Command brokerlab builds a network lab, runs a Kafka broker in it and connects clients from many subnets. It uses
// eBPF to check the connections that the broker reports against the kernel's counts. Its subcommands are in the
// packages below internal.
package main

import (
	"os"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/command"
)

func main() { os.Exit(command.Main()) }
