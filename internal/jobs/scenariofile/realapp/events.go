package realapp

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/step/health"
)

// fields are the words of an event. The first word that is missing or invalid sets bad.
type fields struct {
	words []string
	bad   bool
}

func (f *fields) text(i int) string {
	if i >= len(f.words) {
		f.bad = true
		return ""
	}
	return f.words[i]
}

func (f *fields) number(i int) int {
	n, err := strconv.Atoi(f.text(i))
	f.bad = f.bad || err != nil || n < 0
	return n
}

// partitions returns a list of partitions, of which there are count.
func (f *fields) partitions(i, count int) []int {
	var all []int
	for word := range strings.FieldsFuncSeq(f.text(i), func(r rune) bool { return r == ',' }) {
		if p, err := strconv.Atoi(word); err == nil && p >= 0 && p < count {
			all = append(all, p)
		} else {
			f.bad = true
		}
	}
	return all
}

// partition returns the partition that an event has as its fourth word. count is the number of partitions.
func (f *fields) partition(count int) int {
	n := f.number(3)
	f.bad = f.bad || n >= count
	return n
}

func (p *part) event(words []string) error {
	f := &fields{words: words}
	if app := f.number(1); !f.bad && app < len(p.apps) {
		if apply := p.parse(app, f); !f.bad {
			apply()
			return nil
		}
	}
	return fmt.Errorf("invalid event %.200q", strings.Join(words, " "))
}

// parse reads an event, and returns its effect. That must not be called if f is bad.
func (p *part) parse(app int, f *fields) (apply func()) {
	g, a := p.group, p.apps[app].App
	second := f.number(2)
	at := health.Instant(second)
	switch kind := f.text(0); kind {
	case "thread":
		return func() { g.running.Go(func() { p.join(app, second) }) } // it can take milliseconds
	case "up":
		return func() { a.Start(now(), at) }
	case "sent":
		partition := f.partition(g.partitions)
		return func() { a.Sent(partition, at) }
	case "produced":
		result := health.Result{Partition: f.partition(g.partitions), Through: at, Began: at, OK: f.text(4) == "1"}
		return func() { a.Produced(now(), result) }
	case "committed":
		ok := f.text(3) == "1"
		return func() { a.Committed(now(), at, ok) }
	case "fetched", "failed":
		if f.text(3) == "*" {
			return func() { a.PollFailed(now(), at) }
		}
		return forEach(f.partitions(3, g.partitions), func(partition int) { a.Fetched(now(), at, partition, kind == "fetched") })
	case "position":
		partition := f.partition(g.partitions)
		return func() { a.Position(now(), partition, int64(second)) }
	case "end":
		partition := f.partition(g.partitions)
		return func() { a.LogEnd(now(), partition, int64(second)) }
	case "leader":
		return forEach(f.partitions(3, g.partitions), func(partition int) { a.Route(now(), partition, g.brokerName(second)) })
	case "coordinator":
		return func() { a.Route(now(), health.Coordinator, g.brokerName(second)) }
	case "assigned", "revoked", "heartbeat":
		f.bad = f.bad || !g.spec.App.Subscribe
		return g.parseMembership(a, at, f)
	case "ended":
		outcome, known := map[string]health.Outcome{
			"ok": health.OK, "error": health.Error, "denied": health.Denied, "login": health.LoginFailed, "gave-up": health.GaveUp,
		}[f.text(3)]
		text := f.text(4)
		f.bad = f.bad || !known
		return func() { g.health.Ended(now(), at, outcome, text) }
	case "records":
		n := f.number(3)
		return func() { g.health.Records(now(), at, n) }
	}
	f.bad = true
	return nil
}

// parseMembership is [part.parse] for the events of a subscriber.
func (g *Group) parseMembership(a *health.App, at health.Instant, f *fields) (apply func()) {
	if f.text(0) == "heartbeat" {
		result := f.text(3)
		if result == "rebalancing" {
			return a.Rebalancing
		}
		return func() { a.Heartbeat(now(), at, result == "1") }
	}
	partitions := f.partitions(3, g.partitions)
	if f.text(0) == "assigned" {
		return func() { a.Assigned(now(), partitions) }
	}
	return func() { a.Revoked(now(), partitions) }
}

func forEach(partitions []int, do func(partition int)) func() {
	return func() {
		for _, partition := range partitions {
			do(partition)
		}
	}
}

// brokerName returns the node of the lab that has this node ID.
func (g *Group) brokerName(id int) string {
	return cmp.Or(g.brokers[strconv.Itoa(id)], fmt.Sprintf("node %d", id))
}

// warning keeps the library's latest warning: an operation that cannot reach its broker fails only after minutes.
func (p *part) warning(text string) {
	const trialServer = "127.0.0.1:0" // of the client with which App.java checks the configs
	if !strings.Contains(text, trialServer) {
		p.group.health.Warn(now(), text)
	}
}
