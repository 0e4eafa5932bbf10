package scenariofile

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/internal/kernelsource"
	"github.com/brokerlab/brokerlab/internal/observe/conntimeline"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

const (
	// Samples are sampleEvery apart, or perClient for each client if that is more: 1 s for 100,000 clients.
	sampleEvery = 200 * time.Millisecond
	perClient   = 10 * time.Microsecond
	// sampleTime is how long a broker may take to give its count.
	sampleTime = 2 * time.Second

	connectedSeries = "connected"
)

// sampler makes a run's timeline. It reads totals from the brokers' metrics and the kernel's gauges, and lists no connections. Its
// goroutine uses only the recorder, the arrivals and what does not change after the start.
type sampler struct {
	*conntimeline.Recorder
	every     time.Duration
	observers map[string]*kernelsource.Observer // by broker
	uncounted error                             // why there are none
	stop      func()
	arrivals  arrivals

	connected, waiting report.Series
	groups             groupLines
	steps              []report.Step
}

// startSampling begins the timeline. What cannot be counted is a gap in it, and no error.
func (r *run) startSampling(ctx context.Context) {
	var brokers []*topology.Node
	for _, name := range r.lab.ClientBrokers() {
		n := *r.lab.NodeNamed(name)
		n.Config = maps.Clone(n.Config)
		if limit, err := strconv.Atoi(n.Config["max.connections"]); err == nil && r.own.connected && limit < math.MaxInt32 {
			n.Config["max.connections"] = strconv.Itoa(limit - 1) // without the runner's slot
		}
		brokers = append(brokers, &n)
	}
	clients := 0
	for i := range r.lab.Scenario.Clients {
		clients += r.lab.Scenario.Clients[i].Count
	}
	s := &sampler{every: max(sampleEvery, time.Duration(clients)*perClient), observers: map[string]*kernelsource.Observer{}}
	s.uncounted = each(r.lab.ClientBrokers(), func(name string) (err error) {
		s.observers[name], err = r.observer(ctx, name)
		return err
	})
	s.Recorder, r.sampler = conntimeline.New(brokers), s
	r.sampleClients(nil, true)
	r.sampleBrokers(ctx)
	ctx, cancel := context.WithCancel(ctx)
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(s.every):
				r.sampleBrokers(ctx)
			}
		}
	})
	s.stop = func() {
		cancel()
		sampling.Wait()
	}
}

// observer returns the kernel's count of a broker's client listeners: that of the conditions, if they have one.
func (r *run) observer(ctx context.Context, name string) (*kernelsource.Observer, error) {
	if k := r.kernels[name]; k != nil {
		return k.observer, nil
	}
	return r.observe(ctx, name)
}

func (r *run) sampleBrokers(ctx context.Context) {
	var s conntimeline.Sample
	s.Listeners = r.brokerCounts(ctx) // first, because it may take long
	s.Kernel, s.KernelSource = r.sampler.kernelCount(ctx)
	if ctx.Err() == nil {
		r.sampler.Add(s)
	}
}

func (s *sampler) kernelCount(ctx context.Context) (count *int64, source string) {
	if s.uncounted != nil {
		return nil, s.uncounted.Error()
	}
	for name, observer := range s.observers {
		counts, err := observer.Gauges(ctx)
		o := observeKernel(&counts, "kernel.established")
		if err != nil {
			o = condition.Unavailable(err.Error())
		}
		if !o.Measured {
			return nil, o.Note
		}
		s.arrivals.add(name, counts.Ports, time.Now())
		if count == nil {
			count, source = new(int64), "eBPF, exact"
		}
		if *count += int64(o.Low); o.Low != o.High {
			source = "lower bound"
		}
	}
	return count, source
}

// brokerCounts sums the connection tables by listener. A broker without a process has none. The result is nil if no broker runs, or
// if one that runs does not answer.
func (r *run) brokerCounts(ctx context.Context) map[string]int64 {
	var sum map[string]int64
	for _, name := range r.lab.ClientBrokers() {
		n := r.lab.NodeNamed(name)
		if n.Kind != topology.Broker {
			return nil
		}
		limited, cancel := context.WithTimeout(ctx, sampleTime)
		counts, err := r.listenerCounts(limited, n)
		cancel()
		switch {
		case err != nil && r.ended(ctx, name):
			continue
		case err != nil:
			return nil
		case sum == nil:
			sum = map[string]int64{}
		}
		for listener, count := range counts {
			sum[listener] += count
		}
	}
	return sum
}

// ended reports whether a node is known to have no process.
func (r *run) ended(ctx context.Context, name string) bool {
	node, err := r.live.Node(name)
	if err != nil {
		return false
	}
	status, err := node.Status(ctx)
	return err == nil && status.PID == 0
}

// sampleClients adds the clients' gauges to the timeline, if a sample is due or now is set.
func (r *run) sampleClients(groups tallies, now bool) {
	s := r.sampler
	at := s.At(time.Now())
	if !now && at-s.connected.Points[len(s.connected.Points)-1].At < sampleEvery {
		return
	}
	connected, waiting := report.Point{At: at}, report.Point{At: at}
	for _, t := range groups {
		connected.Value, waiting.Value = connected.Value+float64(t.Connected), waiting.Value+float64(t.Waiting)
	}
	s.connected.Points, s.waiting.Points = append(s.connected.Points, connected), append(s.waiting.Points, waiting)
	r.sampleGroups(at, groups)
}

// skipClients begins a gap in the clients' lines, which are not sampled while a node stops or starts.
func (s *sampler) skipClients() {
	gap := report.Point{At: s.connected.Points[len(s.connected.Points)-1].At, Unknown: true}
	s.connected.Points, s.waiting.Points = append(s.connected.Points, gap), append(s.waiting.Points, gap)
	for i := range s.groups.lines {
		s.groups.lines[i].Points = append(s.groups.lines[i].Points, gap)
	}
}

// markStep adds a step that has just ended, and the counts at its end.
func (r *run) markStep(ctx context.Context, step *StepResult, began time.Time) {
	s := r.sampler
	if len(r.tallies) > 0 {
		r.sampleClients(r.tallies, true)
	}
	r.sampleBrokers(ctx)
	s.steps = append(s.steps, report.Step{
		Number: step.Number, Name: step.Name, At: s.At(began), Until: s.At(time.Now()),
		Failed: step.Outcome != Passed, Inconclusive: step.Outcome == Inconclusive,
	})
	r.publish()
}

// attachTimeline ends the sampling.
func (r *run) attachTimeline() {
	s := r.sampler
	s.stop()
	var clients []report.Series
	if len(r.lab.Scenario.Clients) > 0 {
		s.connected.Name, s.connected.Source = connectedSeries, "clients"
		s.waiting.Name, s.waiting.Source, s.waiting.Secondary = "waiting", "clients", true
		clients = []report.Series{s.connected, s.waiting}
	}
	source := "connection table"
	if slices.ContainsFunc(r.lab.ClientBrokers(), func(name string) bool { return r.lab.NodeNamed(name).Kind != topology.Broker }) {
		source = "Apache Kafka is not asked"
	}
	silence := 2*s.every + sampleTime
	t := s.Timeline("Clients over time", source, silence, clients...)
	t.Steps, t.Groups = s.steps, s.groups.lines
	for i := range t.Groups {
		t.Groups[i].Points = conntimeline.WithGaps(t.Groups[i].Points, silence)
	}
	if n := len(r.lab.Scenario.Clients); n > groupsShown {
		t.Note += fmt.Sprintf(" Only the first %d of %d groups by name have a line.", groupsShown, n)
	}
	report.Attach(t)
}
