//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// newLabOwner returns the hidden command that runs the owner process of a lab. Only brokerlab itself starts it, when it
// builds a lab.
func newLabOwner(env cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:    "owner DIRECTORY",
		Short:  "Run the owner process of a lab that lab up prepared",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			interrupt.Catch()
			log := slog.New(slog.NewTextHandler(env.Stderr, nil))
			owner := netlab.Owner{Kernel: startKernelCounting, Log: log}
			return owner.Run(c.Context(), args[0])
		},
	}
}

// startKernelCounting starts kernel accounting for a lab's brokers, and serves the counts on r.Listener. It returns the
// accounting mode, followed by the reason if the report gives one, and a function that stops the counting.
func startKernelCounting(ctx context.Context, r netlab.KernelRequest) (mode string, stop func() error, err error) {
	l, ok := r.Listener.(*net.UnixListener)
	if !ok {
		return "", nil, fmt.Errorf("the lab's socket is a %T, not a Unix socket", r.Listener)
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		serveErr := kernelsource.Serve(ctx, l, kernelsource.Options{Log: r.Log, Sources: r.Sources})
		if serveErr != nil {
			r.Log.Error("count in the kernel", slog.Any("error", serveErr))
			_ = l.Close() // make clients fail instead of waiting for a response
		}
		done <- serveErr
	}()
	stop = func() error {
		cancel()
		return <-done
	}
	// The owner's own network namespace is the host's, which a user namespace may not enter.
	client, err := target.WatchInNamespace(l.Addr().String(), r.Nodes[0].Netns.Path(), nil) //nolint:contextcheck // it connects to this process, which is already listening
	if err != nil {
		return "", nil, errors.Join(err, stop())
	}
	report, err := client.Report(ctx)
	if err = errors.Join(err, client.Close()); err != nil {
		return "", nil, errors.Join(err, stop())
	}
	watches, err := watchKafkaPorts(l.Addr().String(), r.Nodes) //nolint:contextcheck // it connects to this process, which is already listening
	if err != nil {
		return "", nil, errors.Join(err, stop())
	}
	stopServing := stop
	stop = func() error { return errors.Join(watches.close(), stopServing()) }
	mode = report.Mode
	if report.Why != "" {
		mode += ": " + report.Why
	}
	return mode, stop, nil
}

// portWatches holds one kernel accounting client per Apache Kafka node. A node's ports are counted for as long as its
// client is open.
type portWatches []*kernelsource.Client

// watchKafkaPorts starts counting the ports of the Apache Kafka nodes. It skips brokerlab's brokers, which request the
// counting of their ports themselves.
func watchKafkaPorts(socket string, nodes []netlab.KernelNode) (portWatches, error) {
	var watches portWatches
	for i := range nodes {
		n := &nodes[i]
		if n.Kind == topology.Broker {
			continue
		}
		client, err := target.WatchInNamespace(socket, n.Netns.Path(), n.Ports)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("node %s: %w", n.Name, err), watches.close())
		}
		watches = append(watches, client)
	}
	return watches, nil
}

func (w portWatches) close() error {
	var err error
	for _, client := range w {
		err = errors.Join(err, client.Close())
	}
	return err
}
