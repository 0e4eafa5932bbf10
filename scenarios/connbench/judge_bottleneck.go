package connbench

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// nearRate is the share of the requested rate above which a step has kept it.
const nearRate = 0.9

// clock is how much processor time was spent until a moment; below 0: unknown.
type clock struct {
	at                    time.Time
	target, clients, busy time.Duration
	processors            int
}

func (r *run) clock() clock {
	c := clock{at: time.Now(), target: cpuOf(r.result.Target.PIDs), clients: cpuOf(r.clientPIDs())}
	var err error
	if c.busy, c.processors, err = proc.MachineCPU(); err != nil {
		r.unknown(err.Error())
		c.busy = -1
	}
	return c
}

// clocksDuring reads the clock every 10 ms while f runs. Which admission is a step's last is known only afterwards.
func (r *run) clocksDuring(f func() error) (clocks []clock, _ error) {
	done := make(chan error, 1)
	go func() { done <- f() }()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			return clocks, err
		case <-tick.C:
			clocks = append(clocks, r.clock())
		}
	}
}

// lastAdmission returns when the last client came up, and the first of clocks since then. If none came up after begin, it returns
// the last clock and its time.
func lastAdmission(records []fleet.Record, begin time.Time, clocks []clock) (time.Time, clock) {
	last := begin
	for i := range records {
		if rec := &records[i]; rec.Ready > 0 && rec.Started.Add(rec.Ready).After(last) {
			last = rec.Started.Add(rec.Ready)
		}
	}
	if i := slices.IndexFunc(clocks, func(c clock) bool { return !c.at.Before(last) }); i >= 0 && last.After(begin) {
		return last, clocks[i]
	}
	end := clocks[len(clocks)-1]
	return end.at, end
}

// cpuOf adds processes up; -1 where one cannot be read or there is none.
func cpuOf(pids []int) time.Duration {
	sum := time.Duration(0)
	for _, pid := range pids {
		spent, err := proc.PID(pid).CPU()
		if err != nil {
			return -1
		}
		sum += spent
	}
	if len(pids) == 0 {
		return -1
	}
	return sum
}

// since is what was spent from before to c on n connections.
func (c clock) since(before clock, n int) *CPU {
	wall := c.at.Sub(before.at)
	cores := func(now, then time.Duration) float64 {
		if now < 0 || then < 0 || wall <= 0 {
			return 0
		}
		return float64(now-then) / float64(wall)
	}
	cpu := &CPU{
		TargetCores: cores(c.target, before.target), ClientCores: cores(c.clients, before.clients), BusyCores: cores(c.busy, before.busy),
		Processors: c.processors,
	}
	if n > 0 {
		each := float64(wall.Microseconds()) / float64(n)
		cpu.TargetMicros, cpu.ClientMicros = cpu.TargetCores*each, cpu.ClientCores*each
	}
	return cpu
}

// bottleneck says what kept a step from being faster.
func (r *run) bottleneck(s *Step) string {
	const short = 100 * time.Millisecond // the kernel counts the machine's busy time in ticks of 10 ms
	c := s.CPU
	if s.Seconds < short.Seconds() {
		c = r.wholeStep
	}
	if r.o.Rate > 0 && s.PerSecond > nearRate*r.o.Rate {
		return "the requested --rate"
	}
	if worker := s.saturatedWorker(); worker != "" {
		return worker
	}
	if least, text := r.network(); least > 0 && 2*least.Microseconds() >= s.First.P50 {
		return fmt.Sprintf("network latency (%s) at --parallel %d", text, r.o.Parallel)
	}
	if r.distributed() {
		return fmt.Sprintf("the target, the network or --parallel %d; no worker lacked CPU time", r.o.Parallel)
	}
	if c.BusyCores < busyShare*float64(c.Processors) {
		if r.result.Target.PIDs == nil && !r.local() {
			return fmt.Sprintf("the target, the network or --parallel %[3]d; this machine's CPUs were not saturated (%[1]s of %[2]d busy)",
				coresText(c.BusyCores), c.Processors, r.o.Parallel)
		}
		return fmt.Sprintf("waiting for responses at --parallel %[3]d; the CPUs were not saturated (%[1]s of %[2]d busy)",
			coresText(c.BusyCores), c.Processors, r.o.Parallel)
	}
	return c.saturated() + r.notRuledOut()
}

func coresText(cores float64) string { return strconv.FormatFloat(cores, 'f', 1, 64) }

// saturated says who kept the machine's CPUs busy.
func (c *CPU) saturated() string {
	text := fmt.Sprintf("this machine's CPUs, %s of %d busy: clients %s", coresText(c.BusyCores), c.Processors, coresText(c.ClientCores))
	if c.TargetCores > 0 {
		text += ", target " + coresText(c.TargetCores)
	}
	if rest := c.BusyCores - c.ClientCores - c.TargetCores; c.TargetCores > 0 && rest > 0.2*c.BusyCores {
		text += ", other programs " + coresText(rest)
	}
	return text
}

// network is the least time that round trips add to a first response, and that in words. It is 0 on a local network, where a TCP
// connect measures scheduling.
func (r *run) network() (least time.Duration, text string) {
	const local = 5 * time.Millisecond
	if r.roundTrip < local {
		return 0, ""
	}
	trips := 2 // TCP, and the request
	if r.o.Protocol.TLS() {
		trips++
	}
	return time.Duration(trips) * r.roundTrip, fmt.Sprintf("%d round trips of %s", trips, report.Micros(r.roundTrip.Microseconds()))
}

// sideOf is which side the processors were busy for.
func sideOf(s *Step) string {
	c := s.CPU
	switch {
	case c == nil || c.BusyCores < busyShare*float64(c.Processors):
		return "target"
	case c.TargetCores > 2*c.ClientCores:
		return "target"
	case c.ClientCores > 2*c.TargetCores:
		return "client"
	}
	return "both"
}

// local tells whether a target is on this machine, as far as addresses tell.
func (r *run) local() bool {
	return slices.ContainsFunc(r.o.Targets, func(t Target) bool { return t.Addr.Addr().IsLoopback() })
}
