package scenariofile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/procfs"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// subnetCounts reads the connections and attempts of subnets.
type subnetCounts struct {
	plan *plan.Plan
	live *netlab.Lab

	attempts map[string]int // by subnet, before the step's action; nil until they are read
}

// observe reads a metric of subnets from their network namespaces. It reports false for any other metric.
func (sc *subnetCounts) observe(ctx context.Context, c *topology.Check) (condition.Observation, bool) {
	if c.Metric.Prefix != condition.SubnetPrefix {
		return condition.Observation{}, false
	}
	read, before, source := outgoingConnections, map[string]int{}, "the subnet's socket table"
	if c.Metric.Is(condition.KernelAttempts) {
		read = activeOpens
		before = sc.attempts
		source = "the subnet's TCP counters"
		if before == nil {
			return condition.Exactly(0, source), true
		}
	}
	sum := 0
	earlier := 0
	for _, name := range c.Subnets {
		n, err := sc.readInSubnet(name, read)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return condition.Unavailable(err.Error()), true
		}
		sum += n - before[name]
		earlier += before[name]
	}
	o := condition.Exactly(float64(sum), source)
	if sum == 0 && c.Metric.Is(condition.KernelAttempts) && !slices.ContainsFunc(c.Subnets, sc.hasConnections) {
		o.Empty, o.Note = true, "the subnet has neither attempts nor open connections"
		if earlier == 0 { // no rule on clients notices a program that has never connected
			const why = "nothing in the subnet has ever tried to connect: first wait until kernel.established is above 0"
			o.Gaps = []condition.Gap{{Why: why, High: math.Inf(1), Wait: settleTime}}
		}
	}
	return o, true
}

func (sc *subnetCounts) hasConnections(subnet string) bool {
	n, err := sc.readInSubnet(subnet, outgoingConnections)
	return err == nil && n > 0
}

// resetAttempts makes the attempts of subnets count from now.
func (sc *subnetCounts) resetAttempts() (err error) {
	sc.attempts = map[string]int{}
	for _, c := range sc.plan.Checks() {
		for _, name := range c.Subnets {
			if _, done := sc.attempts[name]; done || !c.Metric.Is(condition.KernelAttempts) {
				continue
			}
			if sc.attempts[name], err = sc.readInSubnet(name, activeOpens); err != nil {
				return err
			}
		}
	}
	return nil
}

// readInSubnet calls read on a thread in the subnet's network namespace.
func (sc *subnetCounts) readInSubnet(name string, read func() (int, error)) (n int, err error) {
	subnet, err := sc.live.Subnet(name)
	if err != nil {
		return 0, err
	}
	ns, err := subnet.Netns()
	if err != nil {
		return 0, err
	}
	err = ns.Do(func() (err error) {
		n, err = read()
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("count the connections of subnet %s: %w", name, err)
	}
	return n, nil
}

// activeOpens returns the TCP connections, IPv4 and IPv6, that were begun in the thread's namespace. A repeated SYN does not count.
func activeOpens() (int, error) {
	snmp, err := proc.Read(proc.Thread(), "TCP counters", procfs.Proc.Snmp)
	if snmp.ActiveOpens == nil {
		return 0, cmp.Or(err, errors.New("the kernel has no ActiveOpens counter"))
	}
	return int(*snmp.ActiveOpens), err
}

// outgoingConnections returns the TCP connections that were begun in the thread's namespace, and that neither side has closed.
func outgoingConnections() (int, error) {
	conn, err := sockdiag.Open()
	if err != nil {
		return 0, err
	}
	defer conn.Close() //nolint:errcheck // only read
	sockets, err := conn.Dump(0, sockdiag.Set(sockdiag.Established, sockdiag.Listen))
	listening := map[uint16]bool{}
	for i := range sockets {
		if s := &sockets[i]; s.State == sockdiag.Listen {
			listening[s.Local.Port()] = true
		}
	}
	n := 0
	for i := range sockets {
		s := &sockets[i]
		if s.State == sockdiag.Established && (s.Origin == sockdiag.Outgoing || s.Origin == sockdiag.UnknownOrigin && !listening[s.Local.Port()]) {
			n++
		}
	}
	return n, err
}
