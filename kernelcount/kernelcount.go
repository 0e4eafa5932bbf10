//go:build linux

// Package kernelcount enables kernel connection counting for a broker that is embedded in a Go program, as the
// "brokerlab broker" command does. It is a separate package so that programs which do not need the counts do not link
// the eBPF programs.
package kernelcount

import (
	"log/slog"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
)

// Option returns an option that makes [broker.New] count connections according to cfg.KernelAccounting
// (kernel.accounting). With "auto", the broker uses eBPF programs if the process may load them, and polls the socket
// table otherwise. With "require", New fails if it cannot load them. With "lab:SOCKET", the broker gets the counts from
// the lab's socket. With "off" or "", nothing is counted.
//
// The broker reports the counts in its DescribeKernel responses and its metrics, and stops counting when it shuts down.
// The log parameter, which may be nil, receives errors that occur between reports.
func Option(cfg *broker.Config, log *slog.Logger) broker.Option {
	setting := cfg.KernelAccounting
	if setting == "" || setting == string(kernelsource.Off) {
		return func(*broker.Broker) {}
	}
	return broker.WithKernelFrom(func() (broker.KernelSource, error) {
		return kernelsource.Open(setting, kernelsource.Options{Log: log})
	})
}
