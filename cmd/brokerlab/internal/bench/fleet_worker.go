//go:build linux

package bench

import (
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/memory"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
)

// NewFleetWorker returns the hidden command fleet-worker. brokerlab starts it to spread a fleet over several processes
// when one process cannot hold all the clients.
func NewFleetWorker(env cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:    "fleet-worker",
		Short:  "Run part of a fleet, controlled over standard input and output",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			interrupt.Catch()
			var namespaces namespaceCache
			defer namespaces.close()
			stopReleasingMemory := memory.Watch(c.Context(), memory.Clients)
			defer stopReleasingMemory()
			return fleet.Serve(c.Context(), env.Stdin, env.Stdout, namespaces.resolve, nil)
		},
	}
}

// newFleetTopicWorker returns the command brokerlab fleet worker, which receives its assignments through a topic.
func newFleetTopicWorker(env cli.Env) *cobra.Command {
	var o topicOptions
	var patience time.Duration
	var brokersConfig string
	c := &cobra.Command{
		Use:   "worker --bootstrap-server host:port --topic TOPIC",
		Short: "Run the clients that a coordinator assigns through a topic",
		Long: `Wait on a topic for assignments from "brokerlab fleet run" or "brokerlab bench connections --workers", open and hold their
clients, and report the results. The worker serves one run after another until it is interrupted. It receives assignments as a
member of a consumer group. The topic's cluster need not be the one that the clients connect to.

No password or private key is sent through the topic. If the clients need one, give the worker its own with
--brokers-config. It is used only with that file's protocol and mechanism, in the cluster of its bootstrap.servers, and for
brokers that its trust store accepts. A file with a password needs bootstrap.servers, unless it has TLS with a trust store.

The worker closes its clients when the run ends, when the coordinator is gone, or when the topic has been unreachable for 30
seconds. It logs the start and end of each assignment.

Exit status: 0 interrupted; 1 the topic could not be reached within --wait. After startup the worker logs the error and reconnects.`,
		Example: `  brokerlab fleet worker --bootstrap-server localhost:9092 --topic fleet
  brokerlab fleet worker --bootstrap-server kafka:9093 --command-config worker.properties \
      --topic fleet --name rack7 --brokers-config client.properties`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			var mu sync.Mutex // guards standard output
			options, err := o.crewOptions(env, func(line string) {
				mu.Lock()
				defer mu.Unlock()
				// A write error is ignored: the worker keeps running even if its output is no longer read.
				_, _ = fmt.Fprintf(env.Stdout, "%s %s\n", time.Now().UTC().Format(time.RFC3339), line)
			})
			if err != nil {
				return err
			}
			if brokersConfig != "" {
				config, loadErr := target.LoadConfig(env.Stderr, brokersConfig)
				if loadErr != nil {
					return loadErr
				}
				options.Credentials = (&connbench.WorkerCredentials{Config: config}).Fill
			}
			interrupt.Catch()
			var namespaces namespaceCache
			defer namespaces.close()
			stopReleasingMemory := memory.Watch(c.Context(), memory.Clients)
			defer stopReleasingMemory()
			deadline := time.Now().Add(patience)
			for {
				err := crew.Work(c.Context(), options, namespaces.resolve)
				if !mayBeStarting(err) || time.Now().After(deadline) {
					return err
				}
				options.Say(err.Error() + "; trying again")
				_ = wait.Sleep(c.Context(), retryInterval) // after an interrupt, Work returns at once
			}
		},
	}
	o.addFlags(c)
	c.Flags().StringVar(&brokersConfig, "brokers-config", "", "client.properties `file` with the login and key store of this worker's clients")
	c.Flags().DurationVar(&patience, "wait", 0, "how long to keep trying if the topic's cluster is unreachable at startup, or closes connections")
	return c
}

// namespaceCache holds the network namespaces that clients connect from, so that each is opened only once.
type namespaceCache struct {
	mu      sync.Mutex // guards the map of handles
	handles map[string]*netns.Handle
}

// resolve returns the source of client sockets that spec describes. If spec names a network namespace, resolve opens it
// on first use. Otherwise the sockets are created in this process's namespace.
func (n *namespaceCache) resolve(spec fleet.SourceSpec) (fleet.Source, error) {
	if spec.Namespace == "" {
		return fleet.Loopback(spec.Prefix), nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.handles[spec.Namespace]
	if h == nil {
		var err error
		if h, err = netns.Open(spec.Namespace); err != nil {
			return nil, err
		}
		if n.handles == nil {
			n.handles = map[string]*netns.Handle{}
		}
		n.handles[spec.Namespace] = h
	}
	return namespaceSource{h, spec.Prefix}, nil
}

func (n *namespaceCache) close() {
	for _, h := range n.handles {
		_ = h.Close() // the handles are no longer needed, so an error does not matter
	}
}

// namespaceSource is a [fleet.Source] that creates its sockets in a network namespace.
type namespaceSource struct {
	ns     *netns.Handle
	prefix netip.Prefix
}

func (s namespaceSource) Socket(family int) (int, error) { return s.ns.Socket(family) }

func (s namespaceSource) Addr(i int) netip.Addr { return fleet.Nth(s.prefix, i) }
