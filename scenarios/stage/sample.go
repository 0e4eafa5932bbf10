package stage

import (
	"context"
	"errors"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/conntimeline"
	"github.com/brokerlab/brokerlab/internal/observe/labfeed"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

const (
	// sampleEvery is the time between two samples of the timeline.
	sampleEvery = 200 * time.Millisecond
	// silence is how much later than that a sample may come before the timeline has a gap.
	silence = time.Second
)

// sample takes the three counts, over and over, until the spec ends, and attaches them to the report.
func (s *Stage) sample() {
	var brokers []*topology.Node
	for _, b := range s.brokers {
		brokers = append(brokers, &b.node.Node)
	}
	s.timeline = conntimeline.New(brokers)
	every, source := sampleEvery, "connection table"
	if s.outside != nil {
		source, every = "file descriptors of the process", 3*sampleEvery // which take longer to read
	}
	clients := report.Series{Name: "clients", Source: "client records"}
	ctx, stop := context.WithCancel(context.Background())
	var sampling sync.WaitGroup
	// The clients have their own goroutine, because a request to a broker that is down takes long to fail.
	sampling.Go(func() {
		repeat(ctx, every, func() {
			p := report.Point{At: s.timeline.At(time.Now()), Value: float64(s.up()), Unknown: s.unsampled.Load() > 0}
			if clients.Points = append(clients.Points, p); p.Unknown {
				clients.Source = "client records; not sampled while worker processes run"
			}
		})
	})
	sampling.Go(func() {
		repeat(ctx, every, func() {
			if counts := s.counts(ctx); ctx.Err() == nil {
				s.timeline.Add(counts)
			}
		})
	})
	DeferCleanup(func() {
		stop()
		sampling.Wait()
		if len(clients.Points) > 1 {
			t := s.timeline.Timeline("Connections over time", source, every+silence, clients)
			t.Note += " The broker and the kernel also count the spec's admin connections."
			t.Steps = s.steps(CurrentSpecReport())
			report.Attach(t)
		}
	})
}

func repeat(ctx context.Context, every time.Duration, do func()) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			do()
		}
	}
}

// steps returns a marker for each By of the spec's latest attempt, and marks where it failed.
func (s *Stage) steps(spec SpecReport) []report.Step {
	var steps []report.Step
	for i := range spec.SpecEvents {
		e := &spec.SpecEvents[i]
		if at := s.timeline.At(e.TimelineLocation.Time); e.SpecEventType == types.SpecEventByStart && at > 0 {
			steps = append(steps, report.Step{Number: len(steps) + 1, Name: e.Message, At: at})
		}
	}
	if report.StateOf(&spec) != report.Failed {
		return steps
	}
	at := s.timeline.At(spec.Failure.TimelineLocation.Time)
	if n := len(steps); n > 0 && steps[n-1].At <= at {
		steps[n-1].Failed, steps[n-1].Until = true, at
		return steps
	}
	return append(steps, report.Step{Name: "the spec failed", At: at, Failed: true})
}

// counts sums the brokers' and the kernel's counts. A broker without a process has no connections. Nothing is known if none runs, or if
// one that runs does not answer.
func (s *Stage) counts(ctx context.Context) conntimeline.Sample {
	var sum conntimeline.Sample
	counted := true
	for _, b := range s.brokers {
		k, err := b.sampleKernel(ctx)
		if err != nil {
			if _, stopped := b.running(ctx); errors.Is(stopped, errNoAnswer) {
				s.timeline.SetStopped(b.node.Name, true)
				continue
			}
			return conntimeline.Sample{}
		}
		s.timeline.SetStopped(b.node.Name, false)
		if b.outside == nil {
			labfeed.SetCounts(s.lab.Name(), b.node.Name, k)
		}
		if sum.Listeners == nil {
			sum.Listeners, sum.Kernel = map[string]int64{}, new(int64)
		}
		for i := range k.Ports {
			if p := &k.Ports[i]; p.Broker != nil {
				sum.Listeners[p.ListenerName] += p.Broker.Listed
			}
		}
		*sum.Kernel += k.Group.Established
		if counted = counted && k.Exactness != "unavailable"; sum.KernelSource == "" || k.Exactness != "exact" {
			sum.KernelSource = k.Mode + ", " + k.Exactness
		}
	}
	if !counted {
		sum.Kernel = nil
	}
	return sum
}

// sampleKernel is [Stage.TryKernel] without the agent.
func (s *Stage) sampleKernel(ctx context.Context) (*protocol.DescribeKernelResponse, error) {
	switch {
	case s.frozen.Load():
		return nil, errNoAnswer
	case s.outside != nil:
		return s.kernelFromOutside(ctx, &s.outside.sockets)
	}
	return s.TryKernel(ctx)
}

// up is how many clients of all fleets are up.
func (s *Stage) up() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, f := range s.fleets {
		n += f.UpCount()
	}
	return int64(n)
}
