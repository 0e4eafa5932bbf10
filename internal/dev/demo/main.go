//go:build linux

// Command demo is the part of make demo for machines that cannot build a lab. It runs the broker on loopback, connects
// clients from 127.x addresses, and exits 1 if a result is wrong.
//
// With the argument "probe", it only prints why this machine allows no lab, or nothing if it allows one.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/brokerlab/brokerlab/internal/base/rootless"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/netlab"
)

func main() {
	os.Exit(run(os.Args[1:])) //nolint:forbidigo // main may exit the process
}

func run(args []string) int {
	switch {
	case rootless.IsInit():
		return rootless.Init()
	case len(args) == 1 && args[0] == "probe":
		return probe()
	case len(args) > 0:
		fmt.Fprintln(os.Stderr, "usage: demo [probe]")
		return 2
	}
	if err := show(context.Background(), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "demo: FAILED:", err)
		return 1
	}
	return 0
}

// probe gets the privileges for a lab as brokerlab run does. It builds no lab, so that a broken lab cannot be taken for
// a forbidden one.
func probe() int {
	if rootless.Lacks() != "" {
		if status, err := rootless.Run(func() {}); err == nil {
			return status
		}
	}
	if err := netlab.Privileges(); err != nil {
		fmt.Fprintln(os.Stdout, textfmt.Fold("No lab can be built here: "+err.Error(), textfmt.HelpWidth))
	}
	return 0
}
