package connbench

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// This file has the causes that concern neither a limit, nor the target's resources, nor a fleet worker.

// interrupted finds a run whose context ended.
//
// Example: the user presses Ctrl-C in the second step.
func interrupted(a *analysis) *Verdict {
	if !a.interrupted {
		return nil
	}
	return a.certain(EndInterrupted, sideNone, "interrupted at %s connections", number(a.connections))
}

// aborted finds a run that an error ended. Its verdict has no kind, because [Run] returns the error.
//
// Example: the latency probes of --at-limit cannot connect.
func aborted(a *analysis) *Verdict {
	if !a.aborted {
		return nil
	}
	return &Verdict{Connections: a.connections}
}

// clientsLackResources finds clients that ran out of ports, file descriptors or memory.
//
// Example: a step to 30,000 connections from one source address, which has 28,232 ports.
func clientsLackResources(a *analysis) *Verdict {
	if a.clientShortage != nil {
		return a.certain(EndShortage, sideClient, "ended at %s connections, before the next step: %v",
			number(a.connections), a.clientShortage)
	}
	i := slices.IndexFunc(a.failed, func(rec fleet.Record) bool { return rec.Outcome == fleet.Shortage })
	if i < 0 {
		return nil
	}
	resource := "file descriptors, memory or ports"
	remedy := ""
	switch machine.Kind(a.failed[i].ShortageKind) {
	case machine.Ports:
		resource = "ports"
		remedy = " (EADDRNOTAVAIL): use more source addresses, or widen net.ipv4.ip_local_port_range"
	case machine.Descriptors:
		resource = "file descriptors"
		remedy = ": raise ulimit -Hn, or use more processes"
	case machine.Memory:
		resource = "memory"
	default:
	}
	return a.certain(EndShortage, sideClient,
		"the clients ran out of %s at %s connections%s. The target did not refuse anything",
		resource, number(a.connections), remedy)
}

// noStepWasRun finds a run without a step. All causes below it can rely on a last step.
//
// Example: the latency probes of --at-limit take the target's last file descriptors.
func noStepWasRun(a *analysis) *Verdict {
	switch {
	case a.last != nil:
		return nil
	case a.stoppedFor != nil:
		return a.descriptorLimitVerdict()
	}
	return a.verdict(EndUnexplained, sideNone, "no step was run")
}

// idleTimeoutMayHaveExpired finds a connected client that was closed by a broker whose idle timeout is unknown.
//
// Example: connections.max.idle.ms is 2000, and the user may not describe the broker's configs.
func idleTimeoutMayHaveExpired(a *analysis) *Verdict {
	first := a.first
	closedWhileConnected := first != nil && first.Phase == fleet.Held && first.Outcome == fleet.ClosedByBroker
	if !closedWhileConnected || a.target(first.Group).maxIdle() != 0 {
		return nil
	}
	connectedFor := first.Ended.Sub(first.Started).Round(time.Second)
	why := fmt.Sprintf("it could not be read, and the client had been connected for %v", connectedFor)
	v := a.verdict(EndUndetermined, sideTarget, "%s. The cause may be %s: %s. "+
		"Grant DESCRIBE_CONFIGS on the cluster, or use --behaviour metadata", a.describeFirstFailure(), maxIdleKey, why)
	v.Candidates = []Candidate{{Name: maxIdleKey, Why: why}}
	return v
}

// unexplainedFailure finds any incomplete step. All causes below it can rely on no client having failed.
//
// Example: a firewall resets connections in their TLS handshake.
func unexplainedFailure(a *analysis) *Verdict {
	unexplained := func(format string, args ...any) *Verdict {
		return a.verdict(EndUnexplained, sideTarget, format, args...)
	}
	switch {
	case !a.incomplete:
		return nil
	case a.first == nil:
		return unexplained("clients failed, but none recorded an error")
	case a.firstTimedOut():
		return unexplained("%s: no limit of the target explains it%s", a.describeTimeout(), a.notRuledOut())
	case wasClosed(a.first) && !wasAdmitted(a.first):
		return unexplained("clients failed at %s connections. %s, and the target has no limit for that address: "+
			"is a proxy or NAT in between?", number(a.connections), a.symptom())
	}
	return unexplained("%s", a.describeFirstFailure())
}

func (a *analysis) describeFirstFailure() string {
	return fmt.Sprintf("clients failed at %s connections, in phase %q: %s",
		number(a.connections), a.first.Phase, a.first.Error)
}

func (a *analysis) describeTimeout() string {
	return fmt.Sprintf("no response within %v at %s connections, in phase %q",
		a.settings.timeout, number(a.connections), a.first.Phase)
}

// latencyBoundExceeded finds a step whose first responses were too slow.
//
// Example: --max-latency 100ms, and the p99 of first responses is 240 ms.
func latencyBoundExceeded(a *analysis) *Verdict {
	bound := a.settings.maxLatency
	if !a.last.exceeds(bound) {
		return nil
	}
	side := a.busiestSide(a.last)
	reason := "Bottleneck: " + a.bottleneck(len(a.steps)-1)
	if latency, text := a.networkLatency(a.last); latency > bound {
		side = sideNone
		reason = "The network alone exceeds it: " + text
	} else if len(a.rates.reached) > 0 {
		side = sideTarget
	}
	return a.certain(EndLatency, side,
		"latency bound reached at %s connections: the p99 of first responses is %s, the bound is %v. %s",
		number(a.connections), report.Micros(a.last.First.P99), bound, reason)
}

// requestsHadErrors finds active clients whose responses had error codes.
//
// Example: --behaviour produce to a topic that does not exist.
func requestsHadErrors(a *analysis) *Verdict {
	if q := a.last.Requests; q == nil || q.Errors == 0 {
		return nil
	}
	return a.certain(EndRequests, sideTarget, "requests failed at %s connections", number(a.connections))
}

// requestsFellBehind finds active clients that could not keep their schedule.
//
// Example: --every 100ms, and each response takes 400 ms.
func requestsFellBehind(a *analysis) *Verdict {
	if q := a.last.Requests; !q.wereLate() && !q.Failed() {
		return nil
	}
	v := a.undetermined("All clients are connected, but not all of their requests were served", []Candidate{
		{
			Name: string(EndSlow),
			Why:  fmt.Sprintf("responses come too late for a request every %v; try a longer --every", a.settings.every),
		},
		{
			Name: string(EndShortage),
			Why:  "a client process has at most 256 requests in flight, and needs CPU time; try more --workers",
		},
	})
	v.Side = sideBoth
	return v
}

// allConnected always applies: no client failed, and no rate was seen to delay any.
//
// Example: --max 1000 against a broker without limits.
func allConnected(a *analysis) *Verdict {
	var limits []LimitValue
	allRead := true
	for _, t := range a.targets {
		allRead = allRead && t.waitingLimitsRead()
		if t.limits != nil {
			limits = append(limits, t.limits.Apply...)
		}
	}
	isFull := func(l LimitValue) bool { return l.isTotal() && l.Value == float64(a.connections) }
	full := slices.IndexFunc(limits, isFull)
	rate := lowestLimit(limits, CreationRate)
	mayHaveMissedRate := a.shortageBelowRate() != nil
	aboutLimits := "no limit was reached"
	switch {
	case !allRead:
		aboutLimits = "but the limits could not be read, so a creation rate may have slowed them"
	case mayHaveMissedRate:
		aboutLimits = "but with more CPU time they might have reached a creation rate"
	case full >= 0 && len(a.targets) == 1:
		aboutLimits = "and they fill " + limits[full].String()
	case rate != nil:
		aboutLimits = "and this run alone stayed below " + rate.String()
	}
	v := a.verdict(EndMax, sideNone, "all %s connections are up, %s. %sBottleneck: %s",
		number(a.connections), aboutLimits, a.aboutAddresses(limits), a.bottleneck(len(a.steps)-1))
	v.Certain = allRead && !mayHaveMissedRate
	return v
}

// aboutAddresses returns a sentence on the clients' addresses if one of the limits counts each address, and otherwise "".
func (a *analysis) aboutAddresses(limits []LimitValue) string {
	limits = slices.DeleteFunc(slices.Clone(limits), func(l LimitValue) bool { return l.host() != "" })
	limit := cmp.Or(lowestLimit(limits, MaxPerIP), lowestLimit(limits, IPCreationRate))
	addresses := map[netip.Addr]bool{}
	for i := range a.records {
		if rec := &a.records[i]; rec.Outcome == fleet.Up {
			addresses[rec.Local.Addr()] = true
		}
	}
	isBehindProxy := slices.ContainsFunc(a.targets, func(t *targetEvidence) bool { return t.proxy != nil })
	if limit == nil || len(addresses) == 0 || isBehindProxy {
		return ""
	}
	text := fmt.Sprintf("%s applies to each client address; the run used %s of them", limit.setting(), number(len(addresses)))
	switch {
	case len(addresses) == 1:
	case isDistributed(a.workers):
		text += ". To use only one, run one worker"
	default:
		text += ". To use only one, give --source " + slices.MinFunc(slices.Collect(maps.Keys(addresses)), netip.Addr.Compare).String()
	}
	return text + ". "
}
