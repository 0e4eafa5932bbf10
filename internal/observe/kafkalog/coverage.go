package kafkalog

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Source describes the logs of one node. These are the files that were given with its node ID or, without an ID, one
// file and its rotated predecessors.
type Source struct {
	Name string `json:"name"`   // a name such as "node 1", or the file's path without its rotation suffix
	Node int32  `json:"nodeId"` // the node ID, or -1 if it is unknown
	// Level is the inferred level of the authorizer's logger. It is "DEBUG" if the logs have allowed checks, "INFO" if
	// they have only denials, and "" if they have neither.
	Level    string  `json:"level"`
	Periods  Periods `json:"periods"` // the periods in which allowed checks were logged, split at long gaps
	Requests int     `json:"requests"`
	// IsOfClient is set if the files are a client's logs, and not a node's.
	IsOfClient bool `json:"-"`

	files []string // the names of the files, without rotation suffixes
	paths []string // the files as they were given
}

// Title names the source for people. Unlike Name, it is never a file that was not read. It is safe for a terminal.
func (s *Source) Title() string {
	isRead := slices.ContainsFunc(s.paths, func(path string) bool { return filepath.Clean(path) == s.Name })
	if s.Node >= 0 || isRead || len(s.paths) == 0 {
		return textfmt.Printable(s.Name)
	}
	title := textfmt.Printable(s.paths[0])
	if others := len(s.paths) - 1; others > 0 {
		title += " (with " + textfmt.Plural(others, "more file") + ")"
	}
	return title
}

// LacksDecisions reports whether a node has no allowed entries. A request log alone may be of a node that another source covers.
func (s *Source) LacksDecisions() bool {
	isRequestLog := s.Level == "" && s.Requests > 0 && s.mayBePartOfNode(authorizerFile)
	return s.Level != Debug && !isRequestLog
}

// LacksRequests is [Source.LacksDecisions] for the request log.
func (s *Source) LacksRequests() bool {
	isAuthorizerLog := s.Level != "" && s.mayBePartOfNode(requestFile)
	return s.Requests == 0 && !isAuthorizerLog
}

func (s *Source) mayBePartOfNode(other string) bool {
	return s.Node < 0 && !slices.Contains(s.files, other)
}

// The levels of a [Source].
const (
	Debug = "DEBUG"
	Info  = "INFO"
)

// sourcesOf groups files by their node.
func sourcesOf(files []File) (sources []Source) {
	paths := map[string]bool{}
	bySource := map[string][]File{}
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
		bySource[name] = append(bySource[name], *f)
	}
	for i := range sources {
		sources[i].IsOfClient = clientLog(bySource[sources[i].Name]) != ""
	}
	return sources
}

// sourceName counts Kafka's other logs beside kafka-authorizer.log to the same node. paths are those of the files without an ID.
func (f File) sourceName(paths map[string]bool) string {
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
	s.Periods = append(s.Periods, f.periods...).Joined()
	s.files = append(s.files, filepath.Base(unrotated(f.Name)))
	s.paths = append(s.paths, f.Name)
	if f.Allowed > 0 {
		s.Level = Debug
	} else if f.Denied > 0 {
		s.Level = cmp.Or(s.Level, Info)
	}
}

// String says at which level and when the node logged. It is safe for a terminal.
func (s *Source) String() string {
	name := s.Title()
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
