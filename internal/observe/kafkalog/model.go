// Package kafkalog reads Kafka's authorizer, request and server logs as a stream, and counts what clients did.
//
// [Read] expands its arguments to files (inputs.go). It strips each line of wrappers, such as a container runtime's
// (line.go), and of its log layout (layout.go). It then passes the message to the parser for its logger (authorizer.go,
// request.go, logins.go). At the end it determines which checks came from requests for all topics (listing.go), and
// which periods the logs of each node cover (coverage.go).
//
// Clients control much of a log's text, so a line can be ambiguous. Such a line is counted in [Log.NotUnderstood] and
// otherwise ignored.
package kafkalog

import (
	"cmp"
	"net/netip"

	"github.com/brokerlab/brokerlab/internal/kafka/requestlog"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
)

// Names in Kafka's logs.
const (
	AuthorizerLogger = "kafka.authorizer.logger"
	RequestLogger    = requestlog.Logger
	AnyTopic         = "hardcode" // InitProducerId asks whether a client may write to any topic; with ZooKeeper, Topic:UNKNOWN:NONE

	authorizerMark = "Principal = "
	requestMark    = requestlog.Mark
)

// The limits of [Read].
const (
	MaxLine        = 16 << 20  // bytes; a Metadata response has about 120 per partition
	MaxUses        = 200_000   // each [Series], resource name and topic ID, and the addresses, topics and so on of each application
	MaxConnections = 500_000   // more are no error, but the counts are then upper bounds
	maxPages       = 1_000_000 // so at least this many distinct checks fit
	maxDenials     = 200_000   // distinct ones, each of which is explained
)

// Log holds the parsed content of any number of log files.
type Log struct {
	snapshot.Coverage // its times stay unset, because Coverage would take the logs' local times for absolute instants

	From    string   `json:"from,omitempty"` // From and Until span all entries, in the format of Seen.Last
	Until   string   `json:"until,omitempty"`
	Files   []File   `json:"files"`
	Sources []Source `json:"sources"`
	// the files in a directory, or matching a pattern, that are not logs
	Skipped []string `json:"skipped,omitempty"`
	// the number of lines that looked like entries but could not be parsed
	NotUnderstood int `json:"notUnderstood"`
	// the first few lines that were not understood, as "file:line: cause"
	Examples []string `json:"examples,omitempty"`

	Series       []*Series     `json:"-"` // from authorizer logs, in the order of their first lines
	Applications []Application `json:"-"` // from request logs, in the order of their first lines
	FailedLogins []FailedLogin `json:"-"` // from server logs, the most frequent first

	names   []string // resource names, by ID
	nameIDs map[string]int
	listers map[Caller]bool
}

// File describes one input file and counts its entries.
type File struct {
	Name     string `json:"name"`
	Node     int32  `json:"nodeId"` // the node ID from an argument NODE=FILE, or -1
	Lines    int    `json:"lines"`
	Allowed  int    `json:"allowed"` // allowed checks in the authorizer log, which Kafka logs only at DEBUG or TRACE
	Denied   int    `json:"denied"`
	Requests int    `json:"requests"` // entries of the request log
	// requests that Kafka marks as deprecated, which are the only ones that it logs at INFO
	Deprecated int `json:"deprecated"`

	isFound     bool    // the file was found in a directory or through a pattern
	maySkip     bool    // skip the file if it is not a log, because its argument matched other files too
	linesBefore int     // the number of lines in earlier files
	periods     Periods // the periods in which allowed checks were logged
	writers     writers // of the lines before the first entry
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
