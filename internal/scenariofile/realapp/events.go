package realapp

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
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
	if f.text(i) == "*" {
		for p := range count {
			all = append(all, p)
		}
		return all
	}
	for word := range strings.FieldsFuncSeq(f.text(i), func(r rune) bool { return r == ',' }) {
		if p, err := strconv.Atoi(word); err == nil && p >= 0 && p < count {
			all = append(all, p)
		} else {
			f.bad = true
		}
	}
	return all
}

func (p *part) event(words []string) error {
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	f := &fields{words: words}
	if app := f.number(1); !f.bad && app < len(p.apps) {
		p.apply(app, f)
		if !f.bad {
			return nil
		}
	}
	return fmt.Errorf("invalid event %.200q", strings.Join(words, " "))
}

func (p *part) apply(app int, f *fields) {
	g, a, at := p.group, &p.apps[app], instant(f.number(2))
	switch kind := f.text(0); kind {
	case "thread":
		if !f.bad {
			g.running.Go(func() { p.join(app, int(at)) }) // it can take milliseconds
		}
	case "up":
		a.up(now(), at)
	case "due":
		if f.bad = f.bad || a.pending == nil; !f.bad {
			a.pending[at], a.next = true, at+g.spec.Every
		}
	case "done":
		delete(a.pending, instant(f.number(3)))
		a.periodic.note(at, f.text(4) == "1")
		a.next = max(a.next, now()) // the thread may have been blocked until now
	case "fetched", "failed":
		for _, partition := range f.partitions(3, len(a.fetches)) {
			a.fetched(partition, at, now(), kind == "fetched")
		}
	case "produced":
		if partition := f.number(3); !f.bad && partition < len(a.records) {
			a.records[partition].note(at, f.text(4) == "1")
		}
	case "ended":
		g.ended(at, f.text(3), f.text(4))
	case "records":
		if at >= g.responses {
			g.tally.Counts[fleet.CountRecords] += f.number(3)
		}
	default:
		f.bad = true
	}
}

func (g *Group) ended(began instant, outcome, text string) {
	if began < g.responses {
		return
	}
	g.tally.Counts[fleet.CountResponses]++
	if outcome == "denied" {
		g.tally.Counts[fleet.CountDenied]++
	}
	if outcome != "ok" {
		g.tally.Counts[fleet.CountErrors]++
		g.tally.LastError, g.explained = text, true
	}
}

// warning keeps the library's latest warning: an operation that cannot reach its broker fails only after minutes.
func (p *part) warning(text string) {
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	if !p.group.explained && p.apps[0].started {
		p.group.tally.LastError = text
	}
}
