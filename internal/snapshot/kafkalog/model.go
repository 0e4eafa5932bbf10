// Package kafkalog reads Kafka's authorizer and request logs as a stream, and counts what clients did.
//
// Clients choose much of a log's text. A line that can be read in two ways is counted in [Log.NotUnderstood] and adds nothing.
package kafkalog

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/snapshot"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// Names in Kafka's logs, and the limits of [Read].
const (
	AuthorizerLogger            = "kafka.authorizer.logger"
	RequestLogger               = "kafka.request.logger"
	authorizerMark, requestMark = "Principal = ", "Completed request:"
	AnyTopic                    = "hardcode" // InitProducerId asks whether a client may write to any topic; with ZooKeeper, Topic:UNKNOWN:NONE
	MaxLine                     = 16 << 20   // bytes; a Metadata response has about 120 per partition
	MaxUses                     = 200_000    // topic IDs, and addresses, topics and so on of each application; a distinct check counts as two
	MaxConnections              = 500_000    // more are no error, but the counts are then upper bounds
)

// Log is the content of any number of log files.
type Log struct {
	snapshot.Coverage // without times, which it takes for instants

	From          string   `json:"from,omitempty"` // in the form of Seen.Last
	Until         string   `json:"until,omitempty"`
	Files         []File   `json:"files"`
	NotUnderstood int      `json:"notUnderstood"`      // lines that looked like entries
	Examples      []string `json:"examples,omitempty"` // the first of those, as "file:line: cause"

	Checks       []Check       `json:"-"` // from authorizer logs, in the order of their first lines
	Applications []Application `json:"-"` // from request logs, in the same order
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
}

// Seen says how often and when something was logged.
type Seen struct {
	Count int
	Last  string // RFC 3339 in UTC; without the Z, a broker's local time; "" if the lines have no time
	File  string // of the first line
	Line  int
}

// Check is one distinct decision of the authorizer.
type Check struct {
	acl.Query
	Seen

	Request string // the API's name, as in Produce; "" in a denial of SimpleAclAuthorizer
	Allowed bool
	Trace   bool // logged at TRACE: Kafka only filtered a response, or had another check to fall back on

	Rule     string // what decided: SuperUser, DefaultAllow, DefaultDeny or MatchingAcl; "" from the ZooKeeper authorizer
	Wildcard bool   // the MatchingAcl is about all resources of its type
}

func (s *Seen) add(other Seen) {
	*s = Seen{Count: s.Count + other.Count, Last: max(s.Last, other.Last), File: cmp.Or(s.File, other.File), Line: cmp.Or(s.Line, other.Line)}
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

// Summary says what a result rests on, in one line without a full stop.
func (l *Log) Summary() string {
	span := "no times"
	if l.From != "" {
		span = strings.NewReplacer("T", " ", "Z", " UTC").Replace(l.From + " to " + l.Until)
	}
	t, ids := l.Total(), []string{}
	for _, n := range l.Nodes {
		ids = append(ids, fmt.Sprint("node ", n.ID))
	}
	return fmt.Sprintf("%s, %s, %s: %d read as entries, %d not understood",
		span, cmp.Or(strings.Join(ids, ", "), "nodes not named"), textfmt.Plural(t.Lines, "line"), t.Allowed+t.Denied+t.Requests, l.NotUnderstood)
}
