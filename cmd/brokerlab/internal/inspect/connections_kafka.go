package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/kafkaagent"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// kafkaSource is the Kafka processes that a command lists: that of --pid, or the Kafka nodes of a lab.
type kafkaSource struct {
	stderr    io.Writer
	processes []*kafkaProcess
	agent     bool
	lab       bool
	mixed     bool // brokerlab brokers of the lab are listed too
	release   []func() error

	listed []kafkaListing // by the last call of rows
	noted  []string       // the kinds of notes that were printed
}

// kafkaProcess is one process, or a node of a lab, whose process changes when it restarts.
type kafkaProcess struct {
	name   string // of the node; "" for --pid
	id     int32  // of the node
	open   func(context.Context) (*kafkalist.Lister, error)
	lister *kafkalist.Lister
}

// kafkaListing is one reading of one process.
type kafkaListing struct {
	kafkalist.Result

	name    string
	process kafkalist.Process
}

// kafkaRow is a connection of Kafka or, in a mixed lab, of a brokerlab broker.
type kafkaRow struct {
	kafkalist.Row

	of *kafkaListing // nil for a brokerlab broker
}

func kafkaOfProcess(env cli.Env, pid int, attach bool) *kafkaSource {
	open := func(ctx context.Context) (*kafkalist.Lister, error) {
		l, err := openLister(ctx, env.Stderr, pid, kafkalist.Options{Attach: attach})
		if err != nil {
			return nil, err
		}
		if l.Process.PID != pid {
			fmt.Fprintf(env.Stderr, "brokerlab: %d is a thread: listing its %v\n", pid, l.Process)
		}
		if !l.Process.Kafka && !attach {
			fmt.Fprintf(env.Stderr, "brokerlab: %v does not appear to be Apache Kafka: listing its TCP connections anyway\n", l.Process)
		}
		return l, nil
	}
	return &kafkaSource{stderr: env.Stderr, agent: attach, processes: []*kafkaProcess{{open: open}}}
}

// openLister opens a process, and shows progress while the agent loads.
func openLister(ctx context.Context, stderr io.Writer, pid int, o kafkalist.Options) (*kafkalist.Lister, error) {
	if o.Attach {
		p := cli.NewProgress(stderr)
		defer p.Stop()
		p.Set(fmt.Sprintf("waiting for the agent in process %d", pid))
	}
	l, err := kafkalist.Open(ctx, pid, o)
	return l, suggestKernel(err, pid)
}

// suggestKernel adds the next step to an error of the agent.
func suggestKernel(err error, pid int) error {
	if _, ok := errors.AsType[*kafkalist.AgentError](err); ok {
		return fmt.Errorf("%w; without --attach, connections list --pid %d lists its connections from the kernel", err, pid)
	}
	return err
}

// rows lists every process. Nodes that fail are reported as [admin.BrokerError] beside the rows of the others.
func (k *kafkaSource) rows(ctx context.Context, f admin.DescribeFilter) ([]kafkaRow, error) {
	var failed []error
	for _, p := range k.processes {
		listing, err := p.list(ctx)
		switch {
		case err == nil:
			k.listed = append(k.listed, listing)
		case k.lab:
			failed = append(failed, &admin.BrokerError{NodeID: p.id, Addr: p.name, Err: err})
		default:
			return nil, err
		}
	}
	if len(failed) == 0 && !k.mixed && f.Listener != nil {
		if err := k.checkListener(*f.Listener); err != nil {
			return nil, err
		}
	}
	f.Nodes = nil // those of brokerlab brokers
	var rows []kafkaRow
	for i := range k.listed {
		l := &k.listed[i]
		matching, err := l.Filter(f)
		if err != nil {
			return nil, err
		}
		for j := range matching {
			rows = append(rows, kafkaRow{matching[j], l})
		}
		k.noteGaps(l)
	}
	return rows, errors.Join(failed...)
}

func (p *kafkaProcess) list(ctx context.Context) (_ kafkaListing, err error) {
	if p.lister == nil {
		if p.lister, err = p.open(ctx); err != nil {
			return kafkaListing{}, err
		}
	}
	result, err := p.lister.List(ctx)
	if err != nil {
		err = suggestKernel(err, p.lister.Process.PID)
		_ = p.lister.Close() // the next sample of a watch looks for the node's process again
		p.lister = nil
		return kafkaListing{}, err
	}
	return kafkaListing{result, p.name, p.lister.Process}, nil
}

func (k *kafkaSource) close() {
	for _, p := range k.processes {
		if p.lister != nil {
			_ = p.lister.Close() // nothing was written
		}
	}
	for _, release := range k.release {
		_ = release()
	}
}

func (k *kafkaSource) checkListener(name string) error {
	var names []string
	for i := range k.listed {
		for _, l := range k.listed[i].Listeners {
			if l.Name == "" {
				continue
			}
			if strings.EqualFold(l.Name, name) {
				return nil
			}
			names = append(names, textfmt.Shown(l.Name))
		}
	}
	slices.Sort(names)
	return cli.Usage(fmt.Sprintf("--listener: unknown listener %q: the listeners are %s", name, strings.Join(slices.Compact(names), ", ")))
}

// noteGaps says on standard error what the rows of a listing leave out.
func (k *kafkaSource) noteGaps(l *kafkaListing) {
	note := func(format string, count int, args ...any) {
		if count > 0 {
			text := fmt.Sprintf(format, append([]any{textfmt.Plural(count, "connection")}, args...)...)
			k.noteOnce(fmt.Sprint(l.name, format, args), strings.TrimPrefix(l.name+": "+text, ": "))
		}
	}
	for _, at := range l.Listeners {
		note("not listed: %s in the accept queue of port %d", at.Queue, at.Address.Port())
		if l.Agent && at.Name == "" {
			note("not listed: %s to port %d, which is not a Kafka listener", at.Connections, at.Address.Port())
		}
	}
	var unserved, unmapped int
	for i := range l.Rows {
		r := &l.Rows[i]
		if r.State == kafkalist.StateNoChannel {
			unserved++
		}
		if r.PrincipalSource != "" && r.PrincipalSource != string(kafkaagent.FromBuilder) {
			unmapped++
		}
	}
	if l.Incomplete {
		note("%s without a channel: the agent may have missed channels, because Kafka's tables kept changing", unserved)
	} else {
		note("%s without a channel: accepted, but waiting for a connection limit or rate, or being closed", unserved)
	}
	note("%s with a certificate subject or SASL name as the principal: the broker's custom principal builder may return another", unmapped)
}

// noteCounts names the sources of counts of connections.
func (k *kafkaSource) noteCounts() {
	text := "Kafka's connections are counted from the kernel"
	if k.agent {
		text += "; principals, listeners and software are from the agent"
	}
	k.noteOnce("counts", text)
}

// noteOnce prints the first note of each kind, so that a watch does not repeat it.
func (k *kafkaSource) noteOnce(kind, text string) {
	if !slices.Contains(k.noted, kind) {
		k.noted = append(k.noted, kind)
		fmt.Fprintf(k.stderr, "brokerlab: %s\n", text)
	}
}
