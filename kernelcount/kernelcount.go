//go:build linux

// Package kernelcount gives a broker that is embedded in a Go program the kernel's count of its connections, as the command
// brokerlab broker has it. It is a package of its own so that programs which do not count need not link the BPF programs.
package kernelcount

import (
	"log/slog"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/kernelsource"
)

// Option makes [broker.New] count as cfg.KernelAccounting (kernel.accounting) says: auto uses BPF programs where the process may
// load them and the socket table otherwise, require makes New fail without them, and off or "" counts nothing.
//
// The broker reports the counts in its DescribeKernel responses and its metrics, and ends the counting when it stops. log takes
// what goes wrong between two reports; it may be nil.
func Option(cfg *broker.Config, log *slog.Logger) broker.Option {
	setting := cfg.KernelAccounting
	if setting == "" || setting == string(kernelsource.Off) {
		return func(*broker.Broker) {}
	}
	return broker.WithKernelFrom(func() (broker.KernelSource, error) {
		return kernelsource.Open(setting, kernelsource.Options{Log: log})
	})
}
