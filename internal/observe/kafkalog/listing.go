package kafkalog

import (
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Some requests can name their topics or ask for all. Kafka refuses a named topic without DESCRIBE, but only leaves it out of a
// list. The authorizer logs both alike. This file tells them apart, by the request log or by the offsets topic: no ordinary client
// names that topic, so its count is the count of the client's requests for all topics.

// Scope says how requests came to a topic.
type Scope uint8

// The scopes.
const (
	UnknownScope Scope = iota
	Named              // the request log shows that the client names the topic
	Listed             // requests for all topics account for every entry
)

const offsetsTopic = "__consumer_offsets"

// burstGap is the most seconds between the entries of one request.
const burstGap = 10

func (c cell) scope() Scope {
	switch {
	case c.named&c.bit() != 0:
		return Named
	case c.listed&c.bit() != 0:
		return Listed
	}
	return UnknownScope
}

// burst is a client's latest entries for Metadata that are close in time. Counts over the whole log would miss that the client
// named a topic which did not exist all the time.
type burst struct {
	latest int64 // seconds
	lists  int   // entries of the offsets topic
	pages  []*page
}

func (d *Decision) describesTopic() bool {
	return d.Type == acl.Topic && d.Operation == acl.Describe && !d.Trace
}

// burstOf returns the burst that a series shares with the client's others, or nil if it needs none.
func (r *reader) burstOf(d *Decision) *burst {
	if d.Request != "Metadata" || !d.Allowed || !d.describesTopic() {
		return nil
	}
	if r.bursts[d.Caller()] == nil {
		r.bursts[d.Caller()] = &burst{}
	}
	return r.bursts[d.Caller()]
}

func (b *burst) add(c cell, topic string, at moment) {
	if max(at.seconds-b.latest, b.latest-at.seconds) > burstGap {
		b.end()
	}
	b.latest = at.seconds
	if topic == offsetsTopic {
		b.lists++
	}
	if c.inBurst == [pageSize]uint16{} {
		b.pages = append(b.pages, c.page)
	}
	c.inBurst[c.index] = min(c.inBurst[c.index], math.MaxUint16-1) + 1
}

func (b *burst) end() {
	for _, p := range b.pages {
		for i, count := range p.inBurst {
			if int(count) > b.lists {
				p.apart |= 1 << i
			}
		}
		clear(p.inBurst[:])
	}
	b.pages = b.pages[:0]
	b.lists = 0
}

// call is a client's use of one API.
type call struct {
	Caller

	request string
}

// listsIn returns how often the body of a request asks for all topics. OffsetFetch can do so for each of its groups.
func listsIn(api kmsg.Key, version int16, body string) int {
	switch {
	case api == kmsg.DescribeTopicPartitions, api == kmsg.Metadata && version == 0:
		return strings.Count(body, `"topics":[]`)
	case api == kmsg.Metadata, api == kmsg.OffsetFetch, api == kmsg.DescribeShareGroupOffsets:
		return strings.Count(body, `"topics":null`)
	}
	return 0
}

// ListsTopics reports whether the logs show that a client sent Metadata for all topics, or had the broker match a regular
// expression with them.
func (l *Log) ListsTopics(c Caller) bool { return l.listers[c] }

// findScopes sets the scope of each check of DESCRIBE on a topic.
func (r *reader) findScopes() {
	byCall := map[call][]*Series{}
	for _, s := range r.log.Series {
		if s.describesTopic() {
			c := call{s.Caller(), s.Request}
			byCall[c] = append(byCall[c], s)
		}
	}
	for _, b := range r.bursts {
		b.end()
	}
	r.markNamed()
	usesOffsets := r.usersOfOffsets()
	for c, all := range byCall {
		byOffsets := 0
		if id, known := r.log.nameIDs[offsetsTopic]; known && !usesOffsets[c.Principal] {
			byOffsets = countIn(all, id)
		}
		if c.request == "Metadata" && byOffsets+r.allTopicsRequests[c] > 0 {
			r.log.listers[c.Caller] = true
		}
		for _, s := range all {
			r.markListed(s, all, byOffsets)
		}
	}
}

func countIn(all []*Series, id int) (count int) {
	for _, s := range all {
		count += s.countOf(id)
	}
	return count
}

// markListed marks the topics of s that have no more entries, in all series of its call, than there were lists.
func (r *reader) markListed(s *Series, all []*Series, byOffsets int) {
	byRequests := 0
	if r.requestPeriods.Cover(s.Periods, burstGap) {
		byRequests = r.allTopicsRequests[call{s.Caller(), s.Request}]
	}
	for id, c := range s.cells() {
		lists := byRequests
		if c.apart&c.bit() == 0 {
			lists = max(lists, byOffsets)
		}
		if countIn(all, id) <= lists {
			c.listed |= c.bit()
		}
	}
}

// markNamed marks the topics that the applications of the request log name.
func (r *reader) markNamed() {
	byCaller := map[Caller][]*Series{}
	for _, s := range r.log.Series {
		if s.describesTopic() {
			c := Caller{s.Principal, s.Client.WithZone("")}
			byCaller[c] = append(byCaller[c], s)
		}
	}
	for i := range r.log.Applications {
		a := &r.log.Applications[i]
		for _, address := range a.Addresses {
			for _, s := range byCaller[Caller{a.Principal, address}] {
				s.markNamed(a.Topics)
			}
		}
	}
}

func (s *Series) markNamed(topics map[string]TopicUse) {
	for topic := range topics {
		id, known := s.log.nameIDs[topic]
		if p := s.pages[id/pageSize]; known && p != nil {
			p.named |= 1 << (id % pageSize)
		}
	}
}

// usersOfOffsets returns the principals that do name the offsets topic, as a lag monitor does.
func (r *reader) usersOfOffsets() map[string]bool {
	users := map[string]bool{}
	for _, s := range r.log.Series {
		mayBeList := s.burst != nil || s.Trace
		if s.Type == acl.Topic && !mayBeList && s.Has(offsetsTopic) {
			users[s.Principal] = true
		}
	}
	return users
}
