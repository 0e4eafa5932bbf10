//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/reproduce"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/testlab"
	"github.com/brokerlab/brokerlab/internal/lab/kafkacache"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

type labUpOptions struct {
	wait   time.Duration
	noIPv6 bool
	format cli.Format
	// testPID, if not 0, is the process of a test of package labtest. The lab file is then standard input, and the lab
	// ends with that process.
	testPID int
	// testInputs are set by load for such a test, which passes them to Go's test cache.
	testInputs *templab.Inputs
}

func newLabUp(env cli.Env) *cobra.Command {
	var o labUpOptions
	c := &cobra.Command{
		Use:   "up FILE",
		Short: "Build a lab from a lab file and leave it running",
		Long: `Build a lab, wait until all listeners are open, create its topics and ACLs, and print how to connect. If the lab is
already up, only its stopped nodes are started. If a new lab fails or is interrupted, everything is removed again. Missing Apache
Kafka versions are fetched first, with Maven.

Exit status: 0 if the lab is up, 1 if it could not be built, 2 if the file is invalid.`,
		Example: runningLab + "  sudo brokerlab lab down one-broker",
		Args:    cobra.ExactArgs(1),
		RunE:    func(c *cobra.Command, args []string) error { return labUp(c.Context(), env, args[0], o) },
	}
	c.Flags().DurationVar(&o.wait, "wait", 3*time.Minute, "how long to wait for all listeners to open")
	c.Flags().BoolVar(&o.noIPv6, "no-ipv6", false, "build the lab without IPv6")
	c.Flags().IntVar(&o.testPID, "for-test", 0, "read standard input, and tie the lab to the Go test with this `PID`")
	c.Flags().Lookup("for-test").Hidden = true
	cli.AddFormat(c, &o.format)
	return c
}

// load reads the lab file, and returns the options with which the lab is built.
func (o *labUpOptions) load(ctx context.Context, env cli.Env, file string) (*topology.Lab, netlab.Options, error) {
	// A user's lab is kept when it is complete.
	options := netlab.Options{Temporary: true, Creator: o.testPID, CachedStarts: netlab.FirstStart}
	if o.noIPv6 {
		options.NoIPv6 = "--no-ipv6 was given"
	}
	if o.testPID == 0 {
		topo, err := topology.Load(file)
		return topo, options, err
	}
	text, err := io.ReadAll(env.Stdin)
	if err != nil {
		return nil, options, err
	}
	if sweepErr := testlab.Sweep(ctx); sweepErr != nil {
		printWarnings(env, []string{sweepErr.Error()})
	}
	topo, err := testlab.Load(text, options.Creator)
	if err == nil {
		o.testInputs = testlab.Inputs(topo)
	}
	return topo, options, err
}

func labUp(ctx context.Context, env cli.Env, file string, o labUpOptions) error {
	topo, options, err := o.load(ctx, env, file)
	needsSeed := false
	if err == nil {
		topo = labconfig.WithAdmin(topo)
		needsSeed = reproduce.Wants(topo) || o.testPID != 0 && reproduce.HasOnlySCRAM(topo)
	}
	if needsSeed {
		_, err = reproduce.Open(topo)
	}
	if err != nil {
		return cli.NotRun(fmt.Errorf("lab file cannot be used:\n%w", err))
	}
	err = checkConfigs(env, topo)
	if err != nil {
		return err
	}
	err = fetchMissingKafkas(ctx, env, topo)
	if err != nil {
		return err
	}
	interrupt.Catch()
	if o.testPID == 0 && !isUp(ctx, topo.Name) { // a test has a deadline
		cli.PrepareKafkaCaches(ctx, env, kafkacache.Nodes(topo))
	}
	if ctx.Err() != nil {
		return fmt.Errorf("bring up lab %s: %w", topo.Name, context.Cause(ctx))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, o.wait, fmt.Errorf("the lab did not come up within %v (--wait)", o.wait))
	defer cancel()
	p := cli.NewProgress(env.Stderr)
	if o.testPID == 0 { // the test logs standard error, which should have only warnings
		options.Progress = p.Set
	}
	lab, err := netlab.Up(ctx, topo, options)
	var st *netlab.Status
	if err == nil {
		st, err = o.complete(ctx, lab, topo, needsSeed, p)
	}
	p.Stop()
	if err != nil {
		return err
	}
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, struct {
			*netlab.Status
			labconfig.Untested

			Inputs *templab.Inputs `json:"inputs,omitempty"`
		}{st, labconfig.FindUntested(topo), o.testInputs})
	}
	return printUp(env.Stdout, lab, st)
}

// complete creates the topics and ACLs of a lab whose nodes are ready, and lets the lab outlive this process. After an error
// it removes the lab, unless that was up before.
func (o *labUpOptions) complete(
	ctx context.Context, lab *netlab.Lab, topo *topology.Lab, needsSeed bool, p *cli.Progress,
) (st *netlab.Status, err error) {
	if needsSeed {
		p.Set("creating topics and ACLs")
		err = reproduce.Seed(ctx, lab, topo)
	}
	if err == nil {
		st, err = lab.Inspect(ctx)
	}
	if err == nil && o.testPID == 0 { // also if another lab up has begun the lab, and may still remove it
		err = lab.Keep()
	}
	isNew := lab.Temporary() || o.testPID != 0
	if err != nil && isNew {
		p.Set("taking down " + lab.Name())
		err = errors.Join(err, templab.Down(ctx, lab))
	}
	return st, err
}

// fetchMissingKafkas downloads the Kafka releases that a lab's nodes need and that are not installed on this machine.
func fetchMissingKafkas(ctx context.Context, env cli.Env, lab *topology.Lab) error {
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		if n.Kind != topology.Kafka || n.Home != "" {
			continue
		}
		if _, err := findOrFetchKafka(ctx, env, n.Version); err != nil {
			return fmt.Errorf("node %s: %w", n.Name, err)
		}
	}
	return nil
}

// printUp prints a summary of a lab that has come up, and commands for using it.
func printUp(w io.Writer, lab *netlab.Lab, st *netlab.Status) error {
	var b strings.Builder
	prefixCount := 0
	for i := range st.Subnets {
		prefixCount += len(st.Subnets[i].Prefixes)
	}
	fmt.Fprintf(&b, "Lab %s is up: %s, %s with %s.\nIts files are below %s\n", st.Name,
		textfmt.Plural(len(st.Nodes), "node"), textfmt.Plural(len(st.Subnets), "subnet"), textfmt.Plural(prefixCount, "prefix"), st.Folder)
	for _, s := range st.Skipped {
		fmt.Fprintf(&b, "  without %s %s: %s\n", s.Name, s.What, s.Why)
	}
	for i := range st.Nodes {
		printNode(&b, st.Folder, &st.Nodes[i])
		b.WriteString(logsAdvice(st.Name, &lab.Topology().Nodes[i]))
	}
	if len(st.Subnets) > 0 {
		s := &st.Subnets[0]
		command := "ip addr"
		for i := range st.Nodes {
			if l := st.Nodes[i].Listeners; len(l) > 0 {
				command = listingCommand(l[0])
				break
			}
		}
		fmt.Fprintf(&b, "\nFrom a subnet:     %sbrokerlab lab exec %s %s -- %s\n", cli.Sudo(), st.Name, s.Name, command)
	}
	fmt.Fprintf(&b, "Client commands:   %sbrokerlab lab inspect %s\n", cli.Sudo(), st.Name)
	fmt.Fprintf(&b, "Take it down:      %sbrokerlab lab down %s\n", cli.Sudo(), lab.Name())
	_, err := io.WriteString(w, b.String())
	return err
}

// printNode writes a node's addresses, and a line for each listener with its first client properties file, relative to
// labDir. For a node without listeners, it lists the ports that are exposed on the host.
func printNode(b *strings.Builder, labDir string, n *netlab.NodeStatus) {
	fmt.Fprintf(b, "\n%s %s at", n.Kind, n.Name)
	for _, a := range n.Addresses {
		fmt.Fprintf(b, " %s", a)
	}
	b.WriteString("\n")
	for _, l := range n.Listeners {
		from := "in the lab:   "
		if isExposed(l) {
			from = "from the host:"
		}
		fmt.Fprintf(b, "  %s %-16s %-15s %s\n", from, l.Advertised, l.Protocol, strings.TrimPrefix(l.Properties[0], labDir+"/"))
	}
	if len(n.Listeners) == 0 {
		for _, p := range n.Exposed {
			fmt.Fprintf(b, "  from the host: 127.0.0.1:%d\n", p)
		}
	}
}
