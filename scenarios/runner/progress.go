package runner

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// progress prints a line for each promise, and beside it, while one is tried, a line that changes in place or a
// heartbeat when it takes long.
type progress struct {
	heartbeat time.Duration
	total     int
	live      bool

	mu     sync.Mutex // guards what follows
	out    io.Writer
	number int
	cancel func()
}

func (p *progress) begin(s ginkgo.SpecReport) {
	if s.State.Is(types.SpecStateSkipped | types.SpecStatePending) {
		return
	}
	every := p.heartbeat
	switch {
	case every != 0:
	case p.live:
		every = time.Second
	default:
		every = 10 * time.Second
	}
	begun, done := time.Now(), make(chan struct{})
	p.still(s.FullText(), 0)
	var beats sync.WaitGroup
	beats.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				p.still(s.FullText(), time.Since(begun))
			case <-done:
				return
			}
		}
	})
	p.mu.Lock()
	p.cancel = sync.OnceFunc(func() {
		close(done)
		beats.Wait()
	})
	p.mu.Unlock()
}

func (p *progress) stop() {
	p.mu.Lock()
	cancel := p.cancel
	p.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

// still says that a promise is being tried, and for how long: in place on a terminal, else a line once it has been for a while.
func (p *progress) still(name string, spent time.Duration) {
	const width = 80 // leaves room for the numbers on a narrow terminal
	switch {
	case p.live:
		name = textfmt.Truncate(name, width)
		p.mu.Lock()
		defer p.mu.Unlock()
		_, _ = fmt.Fprintf(p.out, "\r\x1b[K… [%d/%d] %s %s", p.number+1, p.total, name, spent.Round(time.Second))
	case spent > 0:
		p.print("%s\n", fold(fmt.Sprintf("… %s: %s so far", name, spent.Round(time.Second))))
	}
}

func (p *progress) print(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.live {
		format = "\r\x1b[K" + format
	}
	_, _ = fmt.Fprintf(p.out, format, args...) // nobody to tell if nobody can be told
}

func (p *progress) end(s ginkgo.SpecReport) {
	p.stop()
	if s.State.Is(types.SpecStateSkipped) && s.Failure.Message == "" {
		return // not chosen
	}
	p.mu.Lock()
	p.number++
	p.mu.Unlock()
	mark, rest := "✓", ""
	spec := report.New(runName, types.Report{SpecReports: types.SpecReports{s}}).Specs[0]
	message := strings.TrimSpace(spec.Message)
	switch spec.State {
	case report.Failed:
		mark, rest = "✗", indent(message)
		if spec.Inconclusive {
			mark = "?"
			rest = indent("inconclusive: " + message)
		}
	case report.Skipped:
		mark, rest = "–", indent("skipped: "+message)
	case report.Passed:
	}
	name := s.FullText()
	if suite := report.SuiteOf(&s); suite != "" {
		name = suite + ": " + name
	}
	line := fmt.Sprintf("%s [%d/%d] %s (%s)", mark, p.number, p.total, name, s.RunTime.Round(10*time.Millisecond))
	p.print("%s\n%s", fold(line), rest)
}

// indent shortens a message to what a terminal can bear; the report has all of it.
func indent(message string) string {
	lines := strings.Split(message, "\n")
	const most = 12
	if len(lines) > most {
		lines = append(lines[:most], fmt.Sprintf("… %d more lines in the report", len(lines)-most))
	}
	for i, line := range lines {
		lines[i] = fold(margin + line)
	}
	return strings.Join(lines, "\n") + "\n"
}

// What is printed of a promise is at most lineWidth wide, and all below its first line is set in by margin.
const (
	lineWidth = 100
	margin    = "      "
)

// fold wraps a line that is too wide. A word that is too wide by itself stays whole, so that it can be copied.
func fold(line string) string {
	if textfmt.Width(line) <= lineWidth {
		return line
	}
	text, indented := strings.CutPrefix(line, margin)
	if indented {
		return textfmt.Wrap(text, margin, margin, lineWidth)
	}
	return textfmt.Wrap(text, "", margin, lineWidth)
}
