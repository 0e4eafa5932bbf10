package connbench

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Kind is why a run ended.
type Kind string

// The kinds of ends.
const (
	EndMax          Kind = "max"             // at the last step, with all connections up
	EndLatency      Kind = "latency bound"   // first responses took longer than the bound
	EndLimit        Kind = "limit"           // one of the target's limits, named in Limit
	EndShortage     Kind = "client shortage" // ports, files or memory of the clients' side: nothing about the target
	EndFiles        Kind = "target files"    // the target has no file descriptors left for connections, apart from a reserve
	EndMemory       Kind = "target memory"   // its JVM's heap or direct memory is full, or it threw another OutOfMemoryError
	EndGone         Kind = "target gone"     // its process ended, or nobody listens any more
	EndSlow         Kind = "target slow"     // it was busy, and answered too late
	EndUndetermined Kind = "undetermined"    // a limit may be the cause, but the evidence does not settle which; see Candidates
	EndUnexplained  Kind = "unexplained"     // clients failed, and nothing that could be read says why
	EndInterrupted  Kind = "interrupted"     // whoever ran it stopped it
)

// Verdict is why a run ended and at how many connections.
type Verdict struct {
	Kind        Kind        `json:"kind"`
	Connections int         `json:"connections"`      // up at the end; for [EndGone] and [EndMemory], the most that were up at one time
	Others      int         `json:"others,omitempty"` // slots of Limit that other clients hold
	Side        string      `json:"side"`             // what a larger run would have to change: target, client, both or none
	Text        string      `json:"text"`
	Limit       *LimitValue `json:"limit,omitempty"`
	Certain     bool        `json:"certain"`            // the evidence settles it
	Failures    []Failure   `json:"failures,omitempty"` // what clients saw, alike ones counted
	// Candidates are the possible causes of an undetermined end.
	Candidates []Candidate `json:"candidates,omitempty"`
	// Log is the end of the target's log, for [EndGone] and [EndMemory], if it could be read.
	Log []string `json:"log,omitempty"`
}

// Candidate is a possible cause of the end of a run.
type Candidate struct {
	Name  string      `json:"name"`            // of a limit, such as [MaxConnections], or of a [Kind], such as [EndSlow]; or "proxy"
	Limit *LimitValue `json:"limit,omitempty"` // absent where the value could not be read, and for a cause that is not a limit
	Why   string      `json:"why"`             // what speaks for it, or what is not known

	others int // slots of a limit that other clients are known to hold
}

// Failure is how clients failed.
type Failure struct {
	Count   int           `json:"count"`
	Outcome fleet.Outcome `json:"outcome"`
	Phase   fleet.Phase   `json:"phase"`
	Error   string        `json:"error"`        // of one of them
	After   float64       `json:"afterSeconds"` // how long the first of them had tried
	Local   string        `json:"from,omitempty"`
}

// failures sums up the records of clients that failed.
func failures(records []fleet.Record) []Failure {
	var all []Failure
	at := map[[2]string]int{}
	for i := range records {
		r := &records[i]
		key := [2]string{string(r.Outcome), string(r.Phase)}
		k, known := at[key]
		if !known {
			k = len(all)
			at[key] = k
			all = append(all, Failure{
				Outcome: r.Outcome, Phase: r.Phase, Error: r.Error, After: r.Ended.Sub(r.Started).Seconds(), Local: r.Local.Addr().String(),
			})
		}
		all[k].Count++
	}
	return all
}

// conclude writes the verdict.
func (r *run) conclude(ctx context.Context, records []fleet.Record) {
	v := &r.result.Verdict
	s := r.lastStep()
	up := r.up()
	if ctx.Err() != nil {
		*v = Verdict{Kind: EndInterrupted, Connections: up, Side: "none", Certain: true, Text: fmt.Sprintf("interrupted at %s connections", number(up))}
		return
	}
	rates := r.markRates(records)
	bad, isBad := r.badEnd(ctx, records)
	switch {
	case isBad:
		*v = bad
		if s != nil && s.Connections < s.Want {
			s.Bottleneck = v.bottleneck(s)
		}
	case r.short != "":
		*v = Verdict{
			Kind: EndShortage, Connections: up, Side: "client", Certain: true,
			Text: fmt.Sprintf("ended at %s connections, before the next step: %s%s", number(up), fleet.ShortageText, r.short),
		}
	case r.full != nil && s == nil:
		*v = stoppedShort(up, r.full)
	case s == nil:
		*v = Verdict{Kind: EndUnexplained, Connections: up, Side: "none", Text: "no step was run"}
	case s.Failed > 0, s.Connections < s.Want && r.full == nil:
		*v = r.ended(ctx, records, r.batches[0].begin)
		s.Bottleneck = v.bottleneck(s)
	case r.o.MaxLatency > 0 && s.First.P99 > r.o.MaxLatency.Microseconds():
		*v = r.tooSlow(up, s, rates)
	case r.full != nil && up < slices.Max(r.o.Steps):
		*v = stoppedShort(up, r.full)
	case len(rates.reached)+len(rates.possible) > 0:
		*v = Verdict{Connections: up, Side: "target"}
		rates.possible = append(rates.possible, Candidate{Name: string(EndSlow), Why: s.Bottleneck})
		v.attribute(rates, fmt.Sprintf("All %s connections were opened, but slowly", number(up)))
	default:
		*v = r.allUp(up, s)
	}
}

// bottleneck is that of the step that did not complete.
func (v *Verdict) bottleneck(s *Step) string {
	switch {
	case v.Kind == EndLimit:
		return "the limit " + v.Limit.String()
	case v.Kind == EndSlow:
		return s.Bottleneck
	case v.Certain:
		return v.Text
	}
	return "unknown, because the step did not complete"
}

// tooSlow is the verdict of a run that exceeded its latency bound.
func (r *run) tooSlow(up int, last *Step, rates causes) Verdict {
	v := Verdict{Kind: EndLatency, Connections: up, Side: sideOf(last), Certain: true}
	cause := "Bottleneck: " + last.Bottleneck
	if least, text := r.network(); least > r.o.MaxLatency {
		v.Side, cause = "none", "The network alone exceeds it: "+text
	} else if len(rates.reached) > 0 {
		v.Side = "target"
	}
	v.Text = fmt.Sprintf("latency bound reached at %s connections: the p99 of first responses is %s, the bound is %v. %s",
		number(up), report.Micros(last.First.P99), r.o.MaxLatency, cause)
	return v
}

// allUp is the verdict of a run in which no client failed and no rate was seen to hold any.
func (r *run) allUp(up int, last *Step) Verdict {
	v := Verdict{Kind: EndMax, Connections: up, Side: "none", Certain: true}
	limits := "no limit was reached"
	full := slices.IndexFunc(r.result.Limits, func(l LimitValue) bool { return !l.rate() && !l.perAddress() && l.Value == float64(up) })
	switch rate := r.rateLimit(); {
	case slices.ContainsFunc(r.o.Targets, func(t Target) bool { return !r.known[t.Name].complete() }):
		v.Certain, limits = false, "but the limits could not be read, so a creation rate may have slowed them"
	case full >= 0 && len(r.o.Targets) == 1:
		limits = "and they fill " + r.result.Limits[full].String()
	case rate != nil:
		limits = "and this run alone stayed below " + rate.String()
	}
	v.Text = fmt.Sprintf("all %s connections are up, %s. Bottleneck: %s", number(up), limits, last.Bottleneck)
	return v
}

// records are those of all clients of the run, with the warm-up.
func (r *run) records() ([]fleet.Record, error) {
	records, err := r.workers.Records()
	if r.inside != nil {
		records = append(records, r.inside.fleet.Records()...)
	}
	return records, err
}

// failedSince returns the records of the clients that failed since a time, the earliest first.
func failedSince(records []fleet.Record, since time.Time) []fleet.Record {
	failed := slices.DeleteFunc(slices.Clone(records), func(rec fleet.Record) bool {
		return rec.Err() == nil || rec.Outcome == fleet.Abandoned || rec.Ended.Before(since)
	})
	slices.SortFunc(failed, func(a, b fleet.Record) int { return a.Ended.Compare(b.Ended) })
	return failed
}

// ended explains why clients failed since a time. The first failure decides: later ones may only be its consequence.
func (r *run) ended(ctx context.Context, records []fleet.Record, since time.Time) Verdict {
	v := Verdict{Kind: EndUnexplained, Connections: r.up(), Side: "target"}
	failed := failedSince(records, since)
	if len(failed) == 0 {
		v.Text = "clients failed, but none recorded an error"
		return v
	}
	v.Failures = failures(failed)
	first := &failed[0]
	t := r.target(first.Group)
	closed := first.Outcome == fleet.ClosedByBroker || first.Outcome == fleet.Reset
	switch {
	case shortage(&v, failed):
	case first.Outcome == fleet.TimedOut:
		r.waiting(ctx, &v, t, r.evidence(t, records).counted(t), first)
	case closed && admittedAt(first).IsZero():
		v.rejected(ctx, t, r.evidence(t, records).counted(t), first)
	default:
		v.Text = fmt.Sprintf("clients failed at %s connections, in phase %q: %s", number(v.Connections), first.Phase, first.Error)
	}
	return v
}

// attribute names the limit if exactly one was reached, and otherwise lists the candidates. It returns false if there are none.
func (v *Verdict) attribute(c causes, seen string) bool {
	if len(c.reached) == 1 {
		l := c.reached[0]
		v.Kind, v.Limit, v.Others, v.Certain = EndLimit, l.Limit, l.others, true
		v.Text = fmt.Sprintf("limit reached at %s connections, which is %s. %s: %s", number(v.Connections+v.Others), l.Limit, seen, l.Why)
		if l.Limit.rate() {
			v.Text = fmt.Sprintf("rate limit reached: %s. %s: %s. Use a --rate below it to measure the rest", l.Limit, seen, l.Why)
		}
		return true
	}
	all := c.possible
	if len(c.reached) > 1 {
		all = c.reached
	}
	if len(all) == 0 {
		return false
	}
	texts := make([]string, len(all))
	for i, one := range all {
		texts[i] = one.Name + " (" + one.Why + ")"
		if one.Limit != nil {
			texts[i] = one.Limit.setting() + " (" + one.Why + ")"
		}
	}
	v.Kind, v.Candidates = EndUndetermined, all
	v.Text = fmt.Sprintf("undetermined at %s connections. %s. Candidates: %s", number(v.Connections), seen, strings.Join(texts, "; "))
	return true
}

// shortage finds failures that are the clients' own: they say nothing about the target.
func shortage(v *Verdict, records []fleet.Record) bool {
	for i := range records {
		rec := &records[i]
		if rec.Outcome != fleet.Shortage {
			continue
		}
		what := "file descriptors, memory or ports"
		hint := ""
		switch text := rec.Error; {
		case strings.Contains(text, "cannot assign requested address"), strings.Contains(text, "address already in use"):
			what, hint = "ports", " (EADDRNOTAVAIL): use more source addresses, or widen net.ipv4.ip_local_port_range"
		case strings.Contains(text, "too many open files"):
			what, hint = "file descriptors", ": raise ulimit -Hn, or use more processes"
		case strings.Contains(text, "cannot allocate"), strings.Contains(text, "no buffer space"):
			what = "memory"
		}
		v.Kind, v.Side, v.Certain = EndShortage, "client", true
		v.Text = fmt.Sprintf("the clients ran out of %s at %s connections%s. The target did not refuse anything", what, number(v.Connections), hint)
		return true
	}
	return false
}

// rejected explains a client that was closed without a response.
func (v *Verdict) rejected(ctx context.Context, t *Target, e *evidence, first *fleet.Record) {
	seen := fmt.Sprintf("A client from %s was closed without a response", first.Local.Addr())
	c := e.closed(first)
	if p := t.Proxy; p != nil {
		seen = fmt.Sprintf("A client was closed without a response, and the broker sees all clients at %s, the address of %s", p.Addr, p.Name)
		if len(c.reached) == 0 { // a proxy also closes a client whose connection to the broker waited too long
			e.ask(ctx, t.Control)
			waited := e.waited(first)
			c.reached, c.possible = waited.reached, append(c.possible, waited.possible...)
		}
		c.possible = append(c.possible, p.candidate())
	}
	if !v.attribute(c, seen) {
		v.Text = fmt.Sprintf("clients failed at %s connections. %s, and the target has no limit for that address: is a proxy or NAT in between?",
			number(v.Connections), seen)
	}
}

func (p *Proxy) candidate() Candidate {
	return Candidate{Name: "proxy", Why: "the limits and timeouts of " + p.Name + " cannot be read"}
}

// waiting explains a client that got no response in time.
func (r *run) waiting(ctx context.Context, v *Verdict, t *Target, e *evidence, first *fleet.Record) {
	var c causes
	seen := fmt.Sprintf("A client got no response within %v", r.o.Timeout)
	if admittedAt(first).IsZero() { // no limit holds a client that has had a response
		e.ask(ctx, t.Control)
		c = e.waited(first)
	}
	if t.Proxy != nil {
		c.possible = append(c.possible, t.Proxy.candidate())
	}
	if room, fullest := r.guard.room(0); room == 0 && len(c.reached) == 0 {
		v.Kind = EndFiles
		v.Certain = true
		v.Text = fmt.Sprintf("a client got no response at %s connections: %s", number(v.Connections), fullest)
		return
	}
	cpu := r.wholeStep
	busy := cpu != nil && cpu.TargetCores > 0 && cpu.BusyCores > busyShare*float64(cpu.Processors)
	if len(c.possible) > 0 {
		c.possible = append(c.possible, r.unreadShortages()...)
		c.possible = append(c.possible, Candidate{Name: string(EndSlow), Why: "the target or the network may be overloaded; try a longer --timeout"})
	}
	late := fmt.Sprintf("no response within %v at %s connections, in phase %q", r.o.Timeout, number(v.Connections), first.Phase)
	const acceptQueueFull = "the accept queue is full, or packets are dropped by the network"
	queued := first.Phase == fleet.Connecting
	switch {
	case v.attribute(c, seen):
	case len(r.unreadShortages()) > 0 && (busy || queued):
		why := acceptQueueFull
		if busy {
			why = cpu.saturated()
		}
		v.attribute(causes{possible: append(r.unreadShortages(), Candidate{Name: string(EndSlow), Why: why})}, seen)
	case busy:
		v.Kind, v.Side, v.Text = EndSlow, "both", late+": "+cpu.saturated()
	case slices.ContainsFunc(r.watches, func(w processWatch) bool { return w.Unread() != "" }):
		v.attribute(causes{possible: r.unreadShortages()}, seen)
	case queued:
		v.Text = late + ": " + acceptQueueFull
	default:
		v.Text = late + ": no limit of the target explains it" + r.notRuledOut()
	}
}
