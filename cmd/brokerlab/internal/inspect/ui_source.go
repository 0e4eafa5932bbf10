package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/internal/webui"
)

// uiSource reads the brokers of brokerlab ui. The goroutine that calls Sample owns probes.
type uiSource struct {
	env     cli.Env
	o       *uiOptions
	ctx     context.Context //nolint:containedctx // readings outlive the sample that starts them
	cancel  context.CancelFunc
	running sync.WaitGroup
	release []func() error

	probes  []*probe
	process []kafkalist.Result // of --pid, without rows
	notes   []string
	links   sync.Map // from a broker's name to its *brokerLink, for Detail

	findSubnets func() []target.Subnet          // may be nil, and returns nil if no lab is up
	subnets     atomic.Pointer[[]target.Subnet] // the last that were found, for Table
}

// probe reads one broker through requests, through its process, or both.
type probe struct {
	name string // "" for a bootstrap server that is not known to be a broker's advertised address
	id   int32

	link     *brokerLink // may be nil
	requests observe.Poll[*reading]
	process  *kafkaProcess // may be nil
	listings observe.Poll[kafkaListing]
}

func newUISource(ctx context.Context, env cli.Env, o *uiOptions) *uiSource {
	s := &uiSource{env: env, o: o}
	s.subnets.Store(new([]target.Subnet))
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

func (s *uiSource) open(ctx context.Context) (webui.Target, error) {
	if s.o.Config != "" { // prints the file's warnings once
		if _, _, err := target.LoadClient(s.env.Stderr, "localhost:1", s.o.Config); err != nil {
			return webui.Target{}, err
		}
	}
	if s.o.lab != "" || s.o.Servers != "" {
		s.notes = []string{"This page holds one connection to each broker. It is listed, and counts toward the broker's limits."}
	}
	if s.o.lab != "" {
		return s.openLab() //nolint:contextcheck // the dial to the lab's owner has its own timeout
	}
	t := webui.Target{Source: s}
	if s.o.pid != 0 {
		if err := s.openProcess(ctx); err != nil {
			return t, err
		}
		t.Title = fmt.Sprintf("Process %d", s.o.pid)
	}
	if s.o.Servers != "" {
		seeds, err := target.ParseBootstrap(s.o.Servers)
		if err != nil {
			return t, err
		}
		for _, address := range seeds {
			s.probes = append(s.probes, &probe{link: linkTo(address)})
		}
		t.Title, s.findSubnets = "Cluster at "+strings.Join(seeds, ", "), func() []target.Subnet { return target.SubnetsAt(s.o.Servers) }
	}
	return t, nil
}

func linkTo(address string) *brokerLink {
	return &brokerLink{address: address, locate: func(_ context.Context, to *cli.BootstrapOptions) (*target.LabConnection, error) {
		to.Servers = address
		return nil, nil //nolint:nilnil // there is no lab
	}}
}

func (s *uiSource) openProcess(ctx context.Context) error {
	k := kafkaOfProcess(s.env, s.o.pid, s.o.attach)
	s.release = append(s.release, func() error { k.close(); return nil })
	process := k.processes[0]
	first, err := process.list(ctx)
	if err != nil {
		return err
	}
	handle, err := os.FindProcess(first.process.PID) // unlike the ID, it never refers to a later process
	if err != nil {
		return fmt.Errorf("--pid: %w", err)
	}
	s.release = append(s.release, handle.Release)
	process.open = func(ctx context.Context) (*kafkalist.Lister, error) {
		if errors.Is(handle.Signal(syscall.Signal(0)), os.ErrProcessDone) {
			return nil, fmt.Errorf("process %d has ended: start brokerlab ui again with the new process ID", first.process.PID)
		}
		return openLister(ctx, io.Discard, first.process.PID, kafkalist.Options{Attach: s.o.attach})
	}
	p := &probe{name: brokerName(first.NodeID), id: first.NodeID, process: process}
	if first.NodeID == kafkalist.UnknownNode {
		if s.o.Servers != "" {
			return fmt.Errorf("--pid: %v is not a running Apache Kafka broker: use either --pid or --bootstrap-server", first.process)
		}
		p.name = first.process.String()
	}
	s.probes, s.process = append(s.probes, p), []kafkalist.Result{{NodeID: first.NodeID, ClusterID: first.ClusterID}}
	return nil
}

func brokerName(id int32) string { return fmt.Sprintf("broker %d", id) }

// check takes a first sample, and fails if every broker does. One that is only slow may be at a limit, which the page then says.
func (s *uiSource) check(ctx context.Context) error {
	progress := cli.NewProgress(s.env.Stderr)
	progress.Set("waiting for the first sample")
	sample := s.Sample(ctx)
	progress.Stop()
	failed := []error{sample.Err}
	for _, b := range sample.Brokers {
		if b.Err == nil {
			return nil
		}
		failed = append(failed, fmt.Errorf("%s: %w", b.Name, b.Err))
	}
	if err := errors.Join(failed...); !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return nil
}

func (s *uiSource) close() {
	s.cancel()
	s.running.Wait()
	for _, p := range s.probes {
		if p.link != nil {
			p.link.close()
		}
	}
	for _, release := range s.release {
		_ = release() // nothing was written
	}
}

// Sample implements [webui.Source].
func (s *uiSource) Sample(ctx context.Context) *observe.Sample {
	lost := !slices.ContainsFunc(s.probes, func(p *probe) bool { return p.name != "" && p.requests.Value != nil && p.requests.Err == nil })
	s.read(ctx, slices.DeleteFunc(slices.Clone(s.probes), func(p *probe) bool { return p.name == "" && !lost }))
	if s.o.Servers != "" {
		s.read(ctx, s.discover())
	}
	s.readSubnets()
	sample := &observe.Sample{Notes: s.notes}
	var unreachable []error
	for _, p := range s.probes {
		if p.name == "" {
			if p.requests.Err != nil {
				unreachable = append(unreachable, fmt.Errorf("%s: %w", p.link.address, p.link.explain(p.requests.Err)))
			}
			continue
		}
		sample.Brokers = append(sample.Brokers, s.broker(p))
		s.links.Store(p.name, p.link)
	}
	if !slices.ContainsFunc(s.probes, func(p *probe) bool { return p.name != "" && p.link != nil }) {
		sample.Err = errors.Join(unreachable...)
	}
	if len(sample.Brokers) == 0 && sample.Err == nil {
		sample.Err = errors.New("the cluster has no such broker")
	}
	slices.SortStableFunc(sample.Brokers, func(a, b *observe.Broker) int { return cmp.Compare(a.ID, b.ID) })
	return sample
}

// readSubnets follows a lab that is built again with other subnets.
func (s *uiSource) readSubnets() {
	if s.findSubnets == nil {
		return
	}
	if found := s.findSubnets(); found != nil {
		s.subnets.Store(&found)
	}
}

func (s *uiSource) read(ctx context.Context, probes []*probe) {
	for _, p := range probes {
		if link := p.link; link != nil {
			p.requests.Start(&s.running, func() (*reading, error) { return link.read(s.ctx, s.o, s.process) })
		}
		if p.process != nil {
			p.listings.Start(&s.running, func() (kafkaListing, error) { return p.process.list(s.ctx) })
		}
	}
	for _, p := range probes {
		p.requests.Wait(ctx)
		p.listings.Wait(ctx)
	}
}

// discover follows the brokers that the latest reading names. It returns the probes that have a new address.
func (s *uiSource) discover() (added []*probe) {
	latest := slices.MaxFunc(s.probes, func(a, b *probe) int { return a.requests.At.Compare(b.requests.At) }).requests.Value
	if latest == nil {
		return nil
	}
	for id, address := range latest.cluster {
		if !s.o.selects(id) {
			continue
		}
		i := slices.IndexFunc(s.probes, func(p *probe) bool { return p.name != "" && p.id == id })
		if i < 0 {
			i, s.probes = len(s.probes), append(s.probes, &probe{name: brokerName(id), id: id})
		}
		if p := s.probes[i]; (p.link == nil || !strings.EqualFold(p.link.address, address)) && p.requests.Done == nil && s.move(p, address) {
			added = append(added, p)
		}
	}
	return added
}

// move points a probe at an address. It takes over the bootstrap connection to that address, or else reports that it must connect.
func (s *uiSource) move(p *probe, address string) (connect bool) {
	if p.link != nil {
		p.link.close()
	}
	i := slices.IndexFunc(s.probes, func(p *probe) bool { return p.name == "" && strings.EqualFold(p.link.address, address) })
	if i < 0 {
		p.link, p.requests = linkTo(address), observe.Poll[*reading]{}
		return true
	}
	p.link, p.requests = s.probes[i].link, s.probes[i].requests
	s.probes = slices.Delete(s.probes, i, i+1)
	return false
}

// broker converts a probe's last readings.
func (s *uiSource) broker(p *probe) *observe.Broker {
	b := &observe.Broker{Name: p.name, ID: p.id}
	r, err := p.requests.Value, p.requests.Err
	switch {
	case p.link == nil:
	case err != nil:
		err = p.link.explain(err)
	case r == nil || r.node < 0 || s.o.lab == "" && r.node != p.id:
		r, err = nil, errors.New("another server responds at its advertised address")
	}
	switch {
	case p.process == nil && err != nil:
		b.Err = err
	case p.process == nil:
		b.Time = p.requests.At
		describeBroker(b, r)
	case p.listings.Err != nil:
		b.Err = p.listings.Err
	default:
		b.Time = p.listings.At
		describeKafka(b, &p.listings.Value.Result, r)
		s.noteLimits(b, p, r, err)
	}
	return b
}

// noteLimits says where the limits of a Kafka process come from, or why they are unknown or old.
func (s *uiSource) noteLimits(b *observe.Broker, p *probe, r *reading, err error) {
	switch {
	case p.link == nil && s.o.Servers == "":
		b.Sources = append(b.Sources, "Limits: unknown; add --bootstrap-server to read them.")
	case p.link == nil:
		b.Warnings = append(b.Warnings, "Its limits are unknown: it was not found among the brokers of --bootstrap-server.")
	case err == nil:
		b.Sources = append(b.Sources, "Limits: from its configs.")
	case r == nil || r.limits == nil:
		b.Warnings = append(b.Warnings, "Its limits are unknown: "+err.Error())
	default:
		b.Warnings = append(b.Warnings, fmt.Sprintf("Its limits are from %s: %v", textfmt.Time(p.requests.At.UnixMilli()), err))
	}
}

// Table implements [webui.Source].
func (s *uiSource) Table(sample *observe.Sample, query url.Values) (*webui.Table, error) {
	return tableOf(sample, query, *s.subnets.Load())
}
