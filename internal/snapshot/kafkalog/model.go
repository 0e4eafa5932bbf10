// Package kafkalog reads Kafka's authorizer, request and server logs as a stream, and counts what clients did.
//
// [Read] expands its arguments to files (inputs.go), takes each line out of its wrappers (line.go) and its layout (layout.go), and
// gives the message to the parser of its logger (authorizer.go, request.go, logins.go). At the end it works out which checks came
// from requests for all topics (listing.go), and what the logs of each node cover (coverage.go).
//
// Clients choose much of a log's text. A line that can be read in two ways is counted in [Log.NotUnderstood] and adds nothing.
package kafkalog

import (
	"cmp"
	"net/netip"

	"github.com/brokerlab/brokerlab/internal/snapshot"
)

// Names in Kafka's logs.
const (
	AuthorizerLogger = "kafka.authorizer.logger"
	RequestLogger    = "kafka.request.logger"
	AnyTopic         = "hardcode" // InitProducerId asks whether a client may write to any topic; with ZooKeeper, Topic:UNKNOWN:NONE

	authorizerMark = "Principal = "
	requestMark    = "Completed request:"
)

// The limits of [Read].
const (
	MaxLine        = 16 << 20  // bytes; a Metadata response has about 120 per partition
	MaxUses        = 200_000   // each [Series], resource name and topic ID, and the addresses, topics and so on of each application
	MaxConnections = 500_000   // more are no error, but the counts are then upper bounds
	maxPages       = 1_000_000 // so at least this many distinct checks fit
	maxDenials     = 200_000   // distinct ones, each of which is explained
)

// Log is the content of any number of log files.
type Log struct {
	snapshot.Coverage // its times are unset, because Coverage would treat them as absolute instants

	From          string   `json:"from,omitempty"` // From and Until span all entries, in the format of Seen.Last
	Until         string   `json:"until,omitempty"`
	Files         []File   `json:"files"`
	Sources       []Source `json:"sources"`
	Skipped       []string `json:"skipped,omitempty"`  // the files of a directory or pattern that are not logs
	NotUnderstood int      `json:"notUnderstood"`      // lines that looked like entries
	Examples      []string `json:"examples,omitempty"` // the first of those, as "file:line: cause"

	Series       []*Series     `json:"-"` // from authorizer logs, in the order of their first lines
	Applications []Application `json:"-"` // from request logs, in the same order
	FailedLogins []FailedLogin `json:"-"` // from server logs, the most frequent first

	names   []string // resource names, by ID
	nameIDs map[string]int
	listers map[Caller]bool
}

// File is one input.
type File struct {
	Name       string `json:"name"`
	Node       int32  `json:"nodeId"` // from NODE=FILE, or -1
	Lines      int    `json:"lines"`
	Allowed    int    `json:"allowed"` // entries of the authorizer log; there are none above the level DEBUG
	Denied     int    `json:"denied"`
	Requests   int    `json:"requests"`   // entries of the request log
	Deprecated int    `json:"deprecated"` // requests that Kafka marks as deprecated; at the level INFO it logs no others

	isFound     bool    // the file was found in a directory or through a pattern
	maySkip     bool    // skip the file if it is not a log, because its argument matched other files too
	linesBefore int     // the number of lines in earlier files
	periods     Periods // the times covered by allowed entries
}

// Entries returns the number of entries of the authorizer and request logs.
func (f File) Entries() int { return f.Allowed + f.Denied + f.Requests }

// Seen says how often and when something was logged.
type Seen struct {
	Count int
	Last  string // RFC 3339 in UTC; without the Z, a broker's local time; "" if the lines have no time
	File  string // of the first line
	Line  int
}

func (s *Seen) add(other Seen) {
	s.Count += other.Count
	s.Last = max(s.Last, other.Last)
	s.File = cmp.Or(s.File, other.File)
	s.Line = cmp.Or(s.Line, other.Line)
}

// Application is the requests of one client ID, principal and software. Its sorted lists include what the broker refused.
type Application struct {
	Seen

	ClientID, Principal       string
	Software, SoftwareVersion string // "" if the client sent none
	Forwarded                 bool   // known only from a controller's log, which has no address, listener or software
	Addresses                 []netip.Addr
	Listeners                 []string
	Connections               int                 // too high if the logs have more than [MaxConnections]
	Topics                    map[string]TopicUse // by name, or by ID if no response in the logs gives the name
	Groups                    []string
	TransactionalIDs          []string
	Versions                  map[int16][]int16 // by API key
}

// TopicUse is a set of flags.
type TopicUse uint8

// The ways in which requests use a topic.
const (
	Produced   TopicUse = 1 << iota // Produce
	Consumed                        // Fetch, ShareFetch and offset commits
	Described                       // Metadata, ListOffsets and other requests that change nothing
	Managed                         // created, deleted or altered
	Unresolved                      // the topic is known by its ID only
)

// Total is the sum of the counts of all files.
func (l *Log) Total() (total File) {
	for _, f := range l.Files {
		total.Lines += f.Lines
		total.Allowed += f.Allowed
		total.Denied += f.Denied
		total.Requests += f.Requests
		total.Deprecated += f.Deprecated
	}
	return total
}
