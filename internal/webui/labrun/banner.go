//go:build linux

package labrun

import (
	"context"
	_ "embed" // for the template
	"fmt"
	"html/template"
	"slices"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/labfeed"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// mostPoints is how many points a group's line has before every second one is dropped.
const mostPoints = 4000

//go:embed banner.gohtml
var bannerTemplate string

// banner shows what the run is doing: its steps, and the client groups of a scenario. Safe for concurrent use.
type banner struct {
	mu     sync.Mutex // guards what follows
	latest *update
	lines  []report.Series // of the latest scenario's groups
}

// add takes the next update.
func (b *banner) add(u *update) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case u.Lab == "" && !u.Ended:
		u.Scenario = nil // the note may already name the next one
	case u.Lab != "" && b.latest != nil && u.Lab != b.latest.Lab:
		b.lines = nil
	}
	if b.latest = u; u.Scenario == nil {
		return
	}
	if len(b.lines) > 0 && b.lines[0].Points[len(b.lines[0].Points)-1].At == u.Scenario.At {
		return
	}
	b.lines = labfeed.Record(b.lines, u.Scenario.At, u.Scenario.Groups)
	for i := range b.lines {
		if points := b.lines[i].Points; len(points) > mostPoints {
			for k := range mostPoints/2 + 1 {
				points[k] = points[2*k]
			}
			b.lines[i].Points = points[:mostPoints/2+1]
		}
	}
}

// Render implements [webui.Section].
func (b *banner) Render(context.Context, *observe.Sample) (template.HTML, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	t, err := template.New("").Funcs(template.FuncMap{"micros": report.Micros, "chart": b.chart, "steps": b.steps}).Parse(bannerTemplate)
	var html strings.Builder
	if err == nil {
		err = t.Execute(&html, b.latest)
	}
	if err != nil {
		return "", fmt.Errorf("render the run: %w", err)
	}
	return template.HTML(html.String()), nil //nolint:gosec // html/template has escaped it
}

func (b *banner) chart() (template.HTML, error) {
	s := b.latest.Scenario
	t := report.Timeline{Name: "Clients by group", Groups: b.lines, Steps: slices.Clone(s.Ended)}
	if n := len(s.Ended); b.running() {
		if t.Steps = append(t.Steps, report.Step{Number: n + 1, Name: s.Planned[0]}); n > 0 {
			t.Steps[n].At = s.Ended[n-1].Until
		}
	}
	return t.Chart()
}

// running reports whether the first planned step of the scenario is under way.
func (b *banner) running() bool {
	s := b.latest.Scenario
	return len(s.Planned) > 0 && b.latest.Lab != "" && !slices.ContainsFunc(s.Ended, func(s report.Step) bool { return s.Failed })
}

// step is a line in the list of steps.
type step struct {
	Number            int
	Name, Class, Mark string
}

func (b *banner) steps() (all []step) {
	add := func(name, class, mark string) { all = append(all, step{len(all) + 1, name, class, mark}) }
	s := b.latest.Scenario
	if s == nil {
		for i, name := range b.latest.Steps {
			add(name, "", "")
			if i == len(b.latest.Steps)-1 {
				all[i].Class, all[i].Mark = "running", "▸"
			}
		}
		return all
	}
	for _, ended := range s.Ended {
		switch {
		case ended.Inconclusive:
			add(ended.Name, "skipped", "?")
		case ended.Failed:
			add(ended.Name, "failed", "✗")
		default:
			add(ended.Name, "passed", "✓")
		}
	}
	for i, name := range s.Planned {
		if i == 0 && b.running() {
			add(name, "running", "▸")
		} else {
			add(name, "soft", "")
		}
	}
	return all
}
