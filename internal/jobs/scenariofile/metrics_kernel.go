package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// kernelCounts counts the connections of the brokers in the kernel, for the conditions and for the timeline.
type kernelCounts struct {
	plan  *plan.Plan
	live  *netlab.Lab
	nodes *nodeSet

	brokers  map[string]*kernelCount // empty if no condition needs them
	programs *kernelsource.Programs  // for all brokers; nil until the first one is observed
}

// of returns the count of a broker, or nil.
func (kc *kernelCounts) of(name string) *kernelCount { return kc.brokers[name] }

// kernelCount counts the connections of one broker's client listeners, over all its restarts. It is nil if no condition needs it.
type kernelCount struct {
	observer *kernelsource.Observer
	// overflows and elsewhere are added to the results of the observer's Overflows to give those of the step.
	overflows, elsewhere int64
}

func isKernelCount(c *topology.Check) bool {
	return c.Metric.Prefix == condition.NodePrefix && c.Metric.Has(condition.FromKernel)
}

// start begins to count, if a condition needs that.
func (kc *kernelCounts) start(ctx context.Context) error {
	if !slices.ContainsFunc(kc.plan.Checks(), isKernelCount) {
		return nil
	}
	kc.brokers = map[string]*kernelCount{}
	return each(kc.plan.Lab.ClientBrokers(), func(name string) error {
		observer, err := kc.observe(ctx, name)
		if err != nil {
			return err
		}
		kc.brokers[name] = &kernelCount{observer: observer}
		return nil
	})
}

// observe counts the connections of a broker's client listeners until the spec ends.
func (kc *kernelCounts) observe(ctx context.Context, name string) (*kernelsource.Observer, error) {
	node, errNode := kc.live.Node(name)
	pid, err := kc.nodes.pid(ctx, name)
	err = errors.Join(errNode, err)
	if err != nil {
		return nil, err
	}
	target := kernelsource.Target{PID: pid}
	for _, l := range node.AllListeners() {
		if l.Name != plan.RunnerListener {
			target.Ports = append(target.Ports, l.Port)
		}
	}
	if kc.programs == nil {
		kc.programs, err = kernelsource.LoadPrograms(kernelsource.Options{Sources: kc.plan.Lab.ClientSources()})
		if err != nil {
			return nil, fmt.Errorf("count connections in the kernel: %w", err)
		}
		ginkgo.DeferCleanup(kc.programs.Close)
	}
	observer, err := kc.programs.Observe(target)
	if err != nil {
		return nil, fmt.Errorf("count the connections of %s in the kernel: %w", name, err)
	}
	ginkgo.DeferCleanup(observer.Close)
	return observer, nil
}

// reset begins a step's high-water marks and overflows.
func (kc *kernelCounts) reset() error {
	for _, k := range kc.brokers {
		all, elsewhere, err := k.observer.Overflows()
		err = errors.Join(err, k.resetMarks())
		if err != nil {
			return err
		}
		k.overflows, k.elsewhere = -all, -elsewhere
	}
	return nil
}

func (k *kernelCount) resetMarks() error {
	if k == nil {
		return nil
	}
	return k.observer.ResetMarks()
}

// closeOverflows keeps the overflows of listening sockets that are about to be closed.
func (k *kernelCount) closeOverflows(context.Context) error {
	if k == nil {
		return nil
	}
	_, elsewhere, err := k.observer.Overflows()
	k.elsewhere += elsewhere
	return err
}

// observeOverflows counts in the broker's own network namespace, of which the runner's listener and the controller's are part.
func (k *kernelCount) observeOverflows() condition.Observation {
	all, elsewhere, err := k.observer.Overflows()
	if err != nil {
		return condition.Unavailable(err.Error())
	}
	all, elsewhere = all+k.overflows, max(0, elsewhere+k.elsewhere)
	return condition.Between(float64(max(0, all-elsewhere)), float64(all), "ListenOverflows of the broker's network namespace")
}

func (k *kernelCount) observe(ctx context.Context, metric condition.Family) condition.Observation {
	if metric == condition.KernelOverflows {
		return k.observeOverflows()
	}
	if metric == condition.KernelServedMax {
		k.observer.VerifyMarks()
	}
	counts, err := k.observer.Counts(ctx)
	if err != nil {
		return condition.Unavailable(err.Error())
	}
	return observeKernel(&counts, metric)
}

// observeKernel reads a gauge or a mark. Sockets that the broker has closed, and that only wait for TCP to end, do not count.
func observeKernel(counts *broker.KernelReport, metric condition.Family) condition.Observation {
	if counts.Lost["drift"] > 0 || counts.Mode != broker.KernelModeFull && metric != condition.KernelEstablished {
		return withoutEBPF(counts)
	}
	var low, high int64
	for i := range counts.Ports {
		p := &counts.Ports[i]
		switch metric {
		case condition.KernelEstablished:
			low, high = low+p.Established-p.Closing, high+p.Established-p.Closing
		case condition.KernelTLS: // the kernel does not say which of the closing sockets had TLS
			low, high = low+max(p.TLS-p.Closing, 0), high+min(p.TLS+p.Unknown, p.Established-p.Closing)
		case condition.KernelServed:
			low, high = low+p.Served, high+p.Served
		default:
			low, high = counts.Group.ServedMax, counts.Group.ServedMax
		}
	}
	if counts.Exactness != broker.KernelExact {
		return condition.AtLeast(float64(low), "kernel, lower bound: "+counts.Why)
	}
	if low > high {
		return condition.Unavailable("the kernel's counts changed while they were read")
	}
	return condition.Between(float64(low), float64(high), "eBPF")
}

func withoutEBPF(counts *broker.KernelReport) condition.Observation {
	return condition.Unavailable("eBPF does not count here: " + counts.Why)
}

// needsEBPF reports whether c can pass only with eBPF. The socket table gives a lower bound of the established connections.
func needsEBPF(c *topology.Check) bool {
	if !isKernelCount(c) || c.Metric.Is(condition.KernelOverflows) {
		return false
	}
	lowerBoundCanPass := c.Check(condition.AtLeast(c.Value+1, "")).Outcome == outcome.Passed
	return !c.Metric.Is(condition.KernelEstablished) || !lowerBoundCanPass
}

// untilWithoutEBPF returns the conditions that the step would wait for in vain, as not measured.
func (kc *kernelCounts) untilWithoutEBPF(ctx context.Context, s *plan.Step) []verdict.CheckResult {
	var checks []verdict.CheckResult
	for i := range s.Until {
		c := &s.Until[i]
		if !needsEBPF(c) {
			continue
		}
		for _, n := range plan.Selected(kc.plan.Lab, c) {
			counts, err := kc.brokers[n.Name].observer.Counts(ctx) // the wait reports an error that lasts
			if err == nil && counts.Mode != broker.KernelModeFull {
				checks = append(checks, verdict.Judge("until", c, withoutEBPF(&counts)))
				break
			}
		}
	}
	return checks
}

// observer returns the kernel's count of a broker's client listeners: that of the conditions, if they have one.
func (kc *kernelCounts) observer(ctx context.Context, name string) (*kernelsource.Observer, error) {
	if k := kc.brokers[name]; k != nil {
		return k.observer, nil
	}
	return kc.observe(ctx, name)
}
