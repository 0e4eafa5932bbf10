package kafkalog

import (
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Decision is what an entry of the authorizer log says.
type Decision struct {
	acl.Query

	Request string // the API's name, as in Produce; "" in a denial of SimpleAclAuthorizer
	Allowed bool
	Trace   bool // Kafka logs it only at TRACE: it filtered a response, or had another check to fall back on

	Rule     string // what decided: SuperUser, DefaultAllow, DefaultDeny or MatchingAcl; "" from the ZooKeeper authorizer
	Wildcard bool   // the MatchingAcl is about all resources of its type
	AnyHost  bool   // the MatchingAcl has the host *
}

// Caller is a principal at an address.
type Caller struct {
	Principal string
	Client    netip.Addr
}

// Caller returns who sent the request.
func (d *Decision) Caller() Caller { return Caller{d.Principal, d.Client} }

// Check is one distinct decision of the authorizer.
type Check struct {
	Decision

	Scope    Scope
	Count    int
	Position int // of its first line among those of all files; see [Log.Place]
}

// Series holds the authorizer checks that differ only in the name of the resource. The Name of its own Decision is "".
//
// 500 clients that each request 10,000 topics cause five million distinct checks. A series therefore stores only a few
// numbers for each check, in pages of consecutive name IDs, and builds a [Check] on demand.
type Series struct {
	Decision

	Count   int // the number of log entries
	Periods Periods

	log   *Log
	pages map[int]*page // by name ID / pageSize
	burst *burst        // set only for a series of allowed DESCRIBE checks on topics in Metadata requests
}

const pageSize = 16

// page has the checks of pageSize names. Each mask has a bit for each name.
type page struct {
	count, position [pageSize]uint32
	inBurst         [pageSize]uint16 // the count in the current burst

	apart  uint16 // some burst has it more often than the offsets topic
	named  uint16 // see [Named]
	listed uint16 // see [Listed]
}

// cell is the place of one check.
type cell struct {
	*page

	index int
}

func (c cell) bit() uint16 { return 1 << c.index }

// Checks returns the checks of all series.
func (l *Log) Checks() iter.Seq[Check] {
	return func(yield func(Check) bool) {
		for _, s := range l.Series {
			for c := range s.Checks() {
				if !yield(c) {
					return
				}
			}
		}
	}
}

// Checks returns the checks in the order in which the logs first have their names.
func (s *Series) Checks() iter.Seq[Check] {
	return func(yield func(Check) bool) {
		for id, at := range s.cells() {
			c := Check{Decision: s.Decision, Scope: at.scope(), Count: int(at.count[at.index]), Position: int(at.position[at.index])}
			c.Name = s.log.names[id]
			if !yield(c) {
				return
			}
		}
	}
}

// cells returns the cells that are in use, with their name IDs.
func (s *Series) cells() iter.Seq2[int, cell] {
	return func(yield func(int, cell) bool) {
		for _, number := range slices.Sorted(maps.Keys(s.pages)) {
			p := s.pages[number]
			for i, count := range p.count {
				if count > 0 && !yield(number*pageSize+i, cell{p, i}) {
					return
				}
			}
		}
	}
}

// Has reports whether the series has a check of a name.
func (s *Series) Has(name string) bool {
	id, known := s.log.nameIDs[name]
	return known && s.countOf(id) > 0
}

// countOf returns the number of entries about a name ID.
func (s *Series) countOf(id int) int {
	if p := s.pages[id/pageSize]; p != nil {
		return int(p.count[id%pageSize])
	}
	return 0
}

// Place returns a position as FILE:LINE.
func (l *Log) Place(position int) string {
	next, _ := slices.BinarySearchFunc(l.Files, position, func(f File, position int) int { return f.linesBefore - position })
	f := &l.Files[next-1]
	return fmt.Sprintf("%s:%d", f.Name, position-f.linesBefore)
}

// seriesOf returns the series of a decision without a name.
func (r *reader) seriesOf(d Decision) *Series {
	if s := r.series[d]; s != nil {
		return s
	}
	d.Principal = r.keep(d.Principal)
	d.Request = strings.Clone(d.Request)
	s := &Series{Decision: d, log: r.log, pages: map[int]*page{}, burst: r.burstOf(&d)}
	r.series[d] = s
	r.log.Series = append(r.log.Series, s)
	return s
}

// addCheck counts the current line in a series.
func (r *reader) addCheck(s *Series, name string, at moment) {
	c := r.cellOf(s, name)
	if c.count[c.index] == 0 {
		c.position[c.index] = uint32(r.position())
		if !s.Allowed {
			r.denials++
			r.checkLimit(r.denials, maxDenials, "distinct denials")
		}
	}
	c.count[c.index]++
	s.Count++
	s.Periods = s.Periods.with(at)
	if s.burst != nil {
		s.burst.add(c, name, at)
	}
}

func (r *reader) cellOf(s *Series, name string) cell {
	id, known := r.log.nameIDs[name]
	if !known {
		id = len(r.log.names)
		name = r.keep(name)
		r.log.nameIDs[name] = id
		r.log.names = append(r.log.names, name)
	}
	p := s.pages[id/pageSize]
	if p == nil {
		p = &page{}
		s.pages[id/pageSize] = p
		r.pages++
		r.checkLimit(r.pages, maxPages, "distinct checks")
	}
	return cell{p, id % pageSize}
}

// HasPrincipal reports whether a check of a principal was logged.
func (l *Log) HasPrincipal(principal string) bool {
	return slices.ContainsFunc(l.Series, func(s *Series) bool { return s.Principal == principal })
}
