//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// NewKernel returns the command brokerlab kernel.
func NewKernel(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "kernel",
		Short: "Count connections in the kernel",
		Long: `Count connections in the kernel, for a port of this machine, the brokers of a cluster or a lab.

Every count names its source. BPF programs count exactly, and report any events that they lost. Without the privileges
for BPF, or if the programs cannot see a listener's cgroup, the socket table is polled instead. Counts are then lower
bounds (≥), and unknown values are "-".`,
		Example: "  sudo brokerlab kernel show --port 9092\n  sudo brokerlab kernel show --lab quickstart",
	}
	c.AddCommand(newKernelShow(env), newKernelWatch(env), newKernelReconcile(env))
	return c
}

// kernelOptions holds the flags of brokerlab kernel show and kernel watch.
type kernelOptions struct {
	ports    []uint
	address  string
	pid      int
	cluster  cli.BootstrapOptions
	lab      string
	nodes    []string // the values of --node: broker IDs, or with --lab also node names
	listener string
	sources  int
	format   cli.Format
}

func (o *kernelOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.UintSliceVar(&o.ports, "port", nil, "count all listeners on this `port`, of any program; repeatable")
	f.Lookup("port").DefValue = "" // show no default in the help
	f.StringVar(&o.address, "address", "", "only the listener that is bound to this IP `address` (with --port or --pid)")
	addPID(c, &o.pid)
	f.StringVar(&o.listener, "listener", "", "only the listener with this `name` (not with --port or --pid)")
	f.StringVar(&o.lab, "lab", "", "count the brokers of this `lab` (name or file), including Apache Kafka")
	f.StringSliceVar(&o.nodes, "node", nil, "only the broker with this `id`, or with --lab this node name; repeatable")
	f.IntVar(&o.sources, "sources", 10, "`number` of source prefixes to show, the busiest first; 0 for all")
	f.StringVar(&o.cluster.Servers, "bootstrap-server", "", "comma-separated `host:port` list of brokers; IPv6 addresses in brackets")
	f.StringVar(&o.cluster.Config, "command-config", "", "client.properties `file` with the TLS and SASL settings")
	cli.AddFormat(c, &o.format)
}

// addPID gives c the flag --pid. Its default of 0 cannot be given: docker inspect prints that for a container that has stopped.
func addPID(c *cobra.Command, pid *int) {
	c.Flags().IntVar(pid, "pid", 0, "count in the network namespace of this `process`, such as a container's")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if c.Flags().Changed("pid") && *pid <= 0 {
			return cli.Usage(fmt.Sprintf("--pid: invalid process ID %d: is the container running?", *pid))
		}
		return nil
	}
}

func newKernelShow(env cli.Env) *cobra.Command {
	var o kernelOptions
	c := &cobra.Command{
		Use:   "show (--port N | --pid PID | --bootstrap-server HOST:PORT | --lab LAB)",
		Short: "Count the connections of a port, a cluster or a lab once",
		Long: `Count the connections of a port, a cluster or a lab once, per listener and per source prefix (/24 and /64). The first
bytes of a connection decide between TLS and PLAINTEXT; until they arrive it is UNDECIDED. SERVED connections have
received data from the server, which has not closed them yet.

--port counts the existing connections of any program, such as a running Kafka. A connection that sent data before the
command started is UNKNOWN. The start-up gap is the number of existing connections that the BPF programs cannot follow;
they are taken from the socket table. For a program in a container, add --pid with one of its processes. --pid without
--port counts every listener of that process.

--bootstrap-server queries all brokers of a cluster, which count from their start. A broker that does not respond is
named on standard error, and the exit status is 1.

--lab queries the lab's owner process, which counts from the start of the lab. This also works for Apache Kafka.`,
		Example: `  brokerlab kernel show --port 9092
  brokerlab kernel show --port 9092 --port 9093 --format json
  brokerlab kernel show --port 9092 --address 127.0.0.1
  sudo brokerlab kernel show --port 9092 --pid 4242
  brokerlab kernel show --bootstrap-server broker1:9092 --command-config admin.properties
  brokerlab kernel show --bootstrap-server broker1:9092 --node 1 --node 2
  sudo brokerlab kernel show --lab kafka --node kafka1`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runKernelShow(c.Context(), env, &o) },
	}
	o.addFlags(c)
	return c
}

func newKernelWatch(env cli.Env) *cobra.Command {
	var o kernelOptions
	w := &cli.Watcher{Env: env}
	c := &cobra.Command{
		Use:   "watch (--port N | --pid PID | --bootstrap-server HOST:PORT | --lab LAB)",
		Short: "Watch the connection counts of a port, a cluster or a lab",
		Long: `Count the connections of a port, a cluster or a lab repeatedly, until interrupted or --count times. A terminal is
refreshed in place, and q quits; several brokers share one table. QUEUE counts the clients that wait in the accept
queue. The kernel does not know a broker's limits: limits watch shows them.

Other output gets one line of key=value pairs per listener and sample, or one JSON document per sample with --format
json. A broker is named on standard error when it stops responding and when it responds again.`,
		Example: `  brokerlab kernel watch --port 9092
  brokerlab kernel watch --bootstrap-server broker1:9092 --interval 5s --format json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runKernelWatch(c.Context(), w, &o) },
	}
	o.addFlags(c)
	w.AddFlags(c)
	return c
}

// KernelCounts holds the kernel's connection counts from one source: this machine, a broker or a lab's node. It is also
// their JSON output.
type KernelCounts struct {
	Time time.Time `json:"time"`
	Node *int32    `json:"node,omitempty"` // the ID of the broker that was queried
	Name string    `json:"name,omitempty"` // the name of the lab's node that was counted
	// StartUpGap is the number of connections that existed before the counting began and that the BPF programs do not
	// track. It is set only for --port and --pid, and only if BPF programs do the counting.
	StartUpGap *int64                   `json:"startUpGap,omitempty"`
	Report     broker.KernelReport      `json:"report,omitzero"`
	Prefixes   []prefixCount            `json:"prefixes,omitzero"`
	Elsewhere  []kernelsource.Elsewhere `json:"elsewhere,omitempty"` // listeners on these ports in other network namespaces, which are not counted
	// the error of a failed query; the counts are then absent
	Error string `json:"error,omitempty"`
}

// prefixCount holds the number of connections to one listener from one /24 or /64 prefix.
type prefixCount struct {
	Port    uint16       `json:"port"`
	Prefix  netip.Prefix `json:"prefix"`
	Count   int64        `json:"count"`
	Address netip.Addr   `json:"address,omitzero"` // the listener's address; omitted if a whole port is counted
}

// countSource is an open source of kernel counts. Its read function may be called repeatedly until its close function
// is called.
type countSource struct {
	read  func(context.Context) ([]KernelCounts, error)
	close func() error
}

// openSource validates the flags, and opens the source of counts that they select: this machine, a lab or a cluster.
// "kernel watch" passes its watcher, and "kernel show" passes none.
func (o *kernelOptions) openSource(env cli.Env, watch ...*cli.Watcher) (*countSource, error) {
	local := len(o.ports) > 0 || o.pid != 0
	switch {
	case local && o.cluster.Servers != "":
		return nil, cli.Usage("--bootstrap-server cannot be used with --port or --pid")
	case o.lab != "" && (local || o.cluster.Servers != ""):
		return nil, cli.Usage("--lab cannot be used with --port, --pid or --bootstrap-server")
	case len(o.nodes) > 0 && local:
		return nil, cli.Usage("--node needs --bootstrap-server or --lab")
	case o.address != "" && !local:
		return nil, cli.Usage("--address needs --port or --pid")
	case o.lab != "":
		return o.openLabSource()
	case local && o.listener != "":
		return nil, cli.Usage("--listener needs --bootstrap-server or --lab: the kernel does not know listener names")
	case local:
		return o.openLocalSource(len(watch) > 0)
	case o.cluster.Servers != "":
		return o.openClusterSource(env, watch...)
	}
	return nil, cli.Usage("one of --port, --pid, --bootstrap-server or --lab is required")
}

// target returns the listeners that --port, --address and --pid name.
func (o *kernelOptions) target() (t kernelsource.Target, err error) {
	t.PID = o.pid
	for _, p := range o.ports {
		if p == 0 || p > 65535 {
			return t, cli.Usage(fmt.Sprintf("--port: invalid port %d: use 1 to 65535", p))
		}
		t.Ports = append(t.Ports, uint16(p))
	}
	if o.address == "" {
		return t, nil
	}
	if t.Address, err = netip.ParseAddr(strings.Trim(o.address, "[]")); err != nil {
		return t, cli.Usage(fmt.Sprintf("--address: invalid IP address %q (examples: 127.0.0.1, 0.0.0.0, ::)", o.address))
	}
	return t, nil
}

// openLocalSource returns a source that counts the listeners of --port or --pid on this machine. isWatchCommand is set
// for "kernel watch".
func (o *kernelOptions) openLocalSource(isWatchCommand bool) (*countSource, error) {
	listeners, err := o.target()
	if err != nil {
		return nil, err
	}
	observer, err := kernelsource.Observe(listeners, kernelsource.Options{WholeHierarchy: isWatchCommand})
	if err != nil {
		return nil, cli.NotRun(err)
	}
	read := func(ctx context.Context) ([]KernelCounts, error) {
		observation, err := observer.Report(ctx)
		if err != nil {
			return nil, err
		}
		c := KernelCounts{Time: time.Now(), Report: observation.Report, Elsewhere: observation.Elsewhere}
		if observation.Report.Mode == broker.KernelModeFull {
			c.StartUpGap = &observation.StartUpGap
		}
		return []KernelCounts{c}, nil
	}
	return &countSource{read, observer.Close}, nil
}

// openClusterSource returns a source that queries the brokers of --bootstrap-server for their kernel counts. If a
// watcher is passed, the client uses the shorter timeouts of a watch.
func (o *kernelOptions) openClusterSource(env cli.Env, watch ...*cli.Watcher) (*countSource, error) {
	ids, err := target.ParseIDs(o.nodes)
	if err != nil {
		return nil, err
	}
	filter := admin.KernelFilter{Sources: true, Nodes: ids}
	cl, err := o.cluster.Open(env, watch...)
	if err != nil {
		return nil, err
	}
	if o.listener != "" {
		filter.Listener = &o.listener
	}
	read := func(ctx context.Context) ([]KernelCounts, error) {
		var counts []KernelCounts
		queryErr := cl.Call(ctx, func(ctx context.Context) error {
			responses, err := cl.Admin.DescribeKernel(ctx, filter)
			for _, resp := range responses {
				counts = append(counts, KernelCounts{Time: time.Now(), Node: &resp.NodeID, Report: toKernelReport(resp)})
			}
			return err
		})
		return counts, queryErr
	}
	closeClient := func() error {
		cl.Kgo.Close()
		return nil
	}
	return &countSource{read, closeClient}, nil
}

// toKernelReport converts a DescribeKernel response to a report.
func toKernelReport(resp *protocol.DescribeKernelResponse) broker.KernelReport {
	total := &resp.Group
	r := broker.KernelReport{
		Mode: resp.Mode, Exactness: resp.Exactness, Why: resp.Why, Ports: []broker.KernelPort{}, Lost: map[string]uint64{},
		Group: broker.KernelGauge{
			Established: total.Established, TLS: total.TLS, Plaintext: total.Plaintext, Undecided: total.Undecided, Unknown: total.Unknown,
			Opened: total.Opened, Closed: total.Closed, Served: total.Served, ServedMax: total.ServedMax,
			ServedTLS: total.ServedTLS, ServedTLSMax: total.ServedTLSMax, ServedTotal: total.ServedTotal,
		},
	}
	for _, l := range resp.Lost {
		r.Lost[l.Cause] = l.Count
	}
	for i := range resp.Ports {
		p := &resp.Ports[i]
		port := broker.KernelPort{
			Port: uint16(p.Port), Listener: p.ListenerName, Established: p.Gauge.Established,
			TLS: p.Gauge.TLS, Plaintext: p.Gauge.Plaintext, Undecided: p.Gauge.Undecided, Unknown: p.Gauge.Unknown,
			Opened: p.Gauge.Opened, Closed: p.Gauge.Closed, Seeded: p.Seeded, BytesIn: p.BytesIn, BytesOut: p.BytesOut,
			Served: p.Gauge.Served, ServedMax: p.Gauge.ServedMax, ServedTLS: p.Gauge.ServedTLS,
			ServedTLSMax: p.Gauge.ServedTLSMax, ServedTotal: p.Gauge.ServedTotal,
			AcceptQueue: p.AcceptQueue, Closing: p.Closing, Backlog: p.Backlog, Overflows: p.Overflows,
		}
		// an empty address means that the whole port is counted, and gives the zero Addr
		port.Address, _ = netip.ParseAddr(p.Address)
		for _, s := range p.Sources {
			if addr, err := netip.ParseAddr(s.Address); err == nil {
				port.Sources = append(port.Sources, broker.KernelSourceCount{Addr: addr, Count: s.Count})
			}
		}
		r.Ports = append(r.Ports, port)
	}
	return r
}

// runKernelShow reads the kernel counts once and prints them, followed by the errors of the brokers that failed. It
// returns a usage error if no broker has the listener of --listener.
func runKernelShow(ctx context.Context, env cli.Env, o *kernelOptions) error {
	source, err := o.openSource(env) //nolint:contextcheck // connecting has its own timeout
	if err != nil {
		return err
	}
	counts, queryErr := source.read(ctx)
	o.filterAndGroup(counts)
	hasPorts := func(c KernelCounts) bool { return len(c.Report.Ports) > 0 }
	if o.listener != "" && queryErr == nil && !slices.ContainsFunc(counts, hasPorts) {
		return errors.Join(cli.Usage(fmt.Sprintf("--listener: no broker has a listener %q", o.listener)), source.close())
	}
	hasBrokerErrors := queryErr != nil && !target.IsTotalFailure(queryErr)
	if len(counts) > 0 || hasBrokerErrors {
		if o.format == cli.FormatJSON {
			err = cli.PrintJSON(env.Stdout, appendFailedBrokers(counts, queryErr))
		} else {
			err = printCounts(env.Stdout, counts, o.sources)
		}
	}
	return errors.Join(cli.ReportBrokerErrors(env, queryErr), err, source.close())
}

// appendFailedBrokers appends an entry with the error of each broker that failed, for JSON output.
func appendFailedBrokers(counts []KernelCounts, queryErr error) []KernelCounts {
	for _, b := range cli.JSONErrors(queryErr) {
		counts = append(counts, KernelCounts{Time: time.Now(), Node: &b.NodeID, Error: b.Error})
	}
	return counts
}

// runKernelWatch opens the source of counts, and prints the counts once per interval. With --bootstrap-server, the
// watch continues through periods in which no broker responds.
func runKernelWatch(ctx context.Context, w *cli.Watcher, o *kernelOptions) error {
	if err := w.Validate(); err != nil {
		return err
	}
	source, err := o.openSource(w.Env, w) //nolint:contextcheck // connecting has its own timeout
	if err != nil {
		return err
	}
	if o.cluster.Servers != "" {
		w.Outlast(o.format, failedSampleJSON)
	}
	return errors.Join(watchCounts(ctx, w, o, source), source.close())
}

// watchCounts reads and prints the counts once per interval. [cli.Watcher.Run] describes when it ends and what it
// returns.
func watchCounts(ctx context.Context, w *cli.Watcher, o *kernelOptions, source *countSource) error {
	var counts []KernelCounts
	query := func(ctx context.Context) (bool, error) {
		var err error
		counts, err = source.read(ctx)
		return len(counts) > 0, err
	}
	return w.Run(ctx, query, func(queryErr error) error {
		o.filterAndGroup(counts)
		return o.printSample(w, counts, queryErr)
	})
}
