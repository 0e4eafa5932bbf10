package kafkalog

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// longGap is the seconds without an allowed entry after which a node may have been above DEBUG. An idle client sends Metadata every
// five or ten minutes.
const longGap = 15 * 60

// Period is the time from one entry to another. It is zero for entries without times.
type Period struct {
	From  string `json:"from"` // in the form of Seen.Last
	Until string `json:"until"`

	from, until int64
}

func (p *Period) add(at moment) {
	if at.text == "" {
		return
	}
	if p.From == "" || at.seconds < p.from {
		p.From = at.text
		p.from = at.seconds
	}
	if p.Until == "" || at.seconds > p.until {
		p.Until = at.text
		p.until = at.seconds
	}
}

// Extend makes the period include another.
func (p *Period) Extend(other Period) {
	p.add(moment{other.From, other.from})
	p.add(moment{other.Until, other.until})
}

// Meets reports whether there is no long gap between two periods.
func (p *Period) Meets(other Period) bool {
	return other.from <= p.until+longGap && p.from <= other.until+longGap
}

// Contains reports whether another period is within this one, give or take some seconds.
func (p *Period) Contains(other Period, slack int64) bool {
	return p.from <= other.from+slack && other.until <= p.until+slack
}

func (p *Period) String() string {
	if p.From == "" {
		return "no times"
	}
	return strings.NewReplacer("T", " ", "Z", " UTC").Replace(p.From + " to " + p.Until)
}

// addAllowed counts an allowed entry.
func (f *File) addAllowed(at moment) {
	f.Allowed++
	if at.text == "" {
		return
	}
	if len(f.periods) == 0 || !f.periods[len(f.periods)-1].Meets(Period{from: at.seconds, until: at.seconds}) {
		if len(f.periods) == cap(f.periods) { // so that lines which are out of order take no more memory
			f.periods = joined(f.periods)
			f.periods = slices.Grow(f.periods, len(f.periods))
		}
		f.periods = append(f.periods, Period{})
	}
	f.periods[len(f.periods)-1].add(at)
}

// joined sorts periods, and joins those that meet.
func joined(periods []Period) []Period {
	slices.SortFunc(periods, func(a, b Period) int { return cmp.Compare(a.from, b.from) })
	all := []Period{}
	for _, p := range periods {
		if len(all) == 0 || !all[len(all)-1].Meets(p) {
			all = append(all, p)
		}
		all[len(all)-1].Extend(p)
	}
	return all
}

// Source is the logs of one node: the files with its ID, or else a file with those that were rotated from it.
type Source struct {
	Name     string   `json:"name"`    // "node ID", or the path without the marks of rotation
	Node     int32    `json:"nodeId"`  // or -1
	Level    string   `json:"level"`   // of the authorizer's logger: DEBUG with allowed entries, INFO with only denials, or ""
	Periods  []Period `json:"periods"` // of the allowed entries, split at long gaps
	Requests int      `json:"requests"`
}

// The levels of a [Source].
const (
	Debug = "DEBUG"
	Info  = "INFO"
)

// sourcesOf groups files by their node.
func sourcesOf(files []File) (sources []Source) {
	paths := map[string]bool{}
	for i := range files {
		paths[unrotated(files[i].Name)] = files[i].Node < 0
	}
	for i := range files {
		f := &files[i]
		name := f.sourceName(paths)
		at := slices.IndexFunc(sources, func(s Source) bool { return s.Name == name })
		if at < 0 {
			at = len(sources)
			sources = append(sources, Source{Name: name, Node: f.Node})
		}
		sources[at].add(f)
	}
	return sources
}

// sourceName counts Kafka's other logs beside kafka-authorizer.log to the same node. paths are those of the files without an ID.
func (f *File) sourceName(paths map[string]bool) string {
	if f.Node >= 0 {
		return fmt.Sprint("node ", f.Node)
	}
	path := unrotated(f.Name)
	authorizerLog := filepath.Join(filepath.Dir(path), authorizerFile)
	isOtherLog := isKafkaFile(path) && f.Allowed+f.Denied == 0
	mayBeController := filepath.Base(path) == "controller.log" && !f.isFound // users give that name to a controller's authorizer log
	if isOtherLog && paths[authorizerLog] && !mayBeController {
		return authorizerLog
	}
	return path
}

func (s *Source) add(f *File) {
	s.Requests += f.Requests
	s.Periods = joined(append(s.Periods, f.periods...))
	if f.Allowed > 0 {
		s.Level = Debug
	} else if f.Denied > 0 {
		s.Level = cmp.Or(s.Level, Info)
	}
}

// String says at which level and when the node logged. It is safe for a terminal.
func (s *Source) String() string {
	name := textfmt.Shown(s.Name)
	switch {
	case s.Level == Info:
		return "only denials in " + name
	case s.Level == "" && s.Requests > 0:
		return "only the request log in " + name
	case s.Level == "":
		return "no entries in " + name
	case len(s.Periods) == 0:
		return "no times, at DEBUG in " + name
	}
	periods := make([]string, len(s.Periods))
	for i := range s.Periods {
		periods[i] = s.Periods[i].String()
	}
	const most = 4
	if last := len(periods) - 1; last >= most {
		periods = slices.Replace(periods, most-1, last, textfmt.Plural(last-most+1, "more period"))
	}
	return strings.Join(periods, ", then after a gap ") + " at DEBUG in " + name
}

// Summary says what a result about any entries rests on, in one line without a full stop.
func (l *Log) Summary() string {
	var nodes []string
	for _, n := range l.Nodes {
		nodes = append(nodes, fmt.Sprint("node ", n.ID))
	}
	return fmt.Sprintf("%s, %s, %s", &Period{From: l.From, Until: l.Until}, cmp.Or(strings.Join(nodes, ", "), "nodes not named"), l.counts())
}

// Account says what a result about the authorizer's decisions rests on: each node, its level and its times.
func (l *Log) Account() string {
	var parts []string
	for i := range l.Sources {
		parts = append(parts, l.Sources[i].String())
	}
	return strings.Join(append(parts, l.counts()), "; ")
}

func (l *Log) counts() string {
	total := l.Total()
	return fmt.Sprintf("%s: %d read as entries, %d not understood", textfmt.Plural(total.Lines, "line"), total.Entries(), l.NotUnderstood)
}
