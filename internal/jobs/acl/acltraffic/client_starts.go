package acltraffic

import (
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// Unstarted is a client that was already running when the logs began. At its start, an application may create topics, read its
// state or write its status, and never do so again. One start of a principal counts for all its addresses.
type Unstarted struct {
	kafkalog.Caller

	evidence   string
	isProducer bool
}

// Unstarted returns the clients whose start the logs lack.
func (t *Traffic) Unstarted() []Unstarted { return t.unstarted }

// Why names the evidence and the remedy.
func (u Unstarted) Why() string {
	return "the logs lack its start (" + u.evidence + "): restart it while the nodes log"
}

// MayUse reports whether the missing start could have shown a use of a permission. A producer's start may create topics
// and read their configs, but it sends no records and deletes none.
func (u Unstarted) MayUse(op acl.Operation, t acl.ResourceType) bool {
	isLaterWork := t == acl.Topic && (op == acl.Write || op == acl.Delete || op == acl.Describe)
	return !u.isProducer || !isLaterWork
}

// activity is one API of a principal, for one group or, with "", for any resource.
type activity struct{ principal, request, group string }

// timeline has the position of each activity's first line.
type timeline map[activity]int

func timelineOf(allowed []*kafkalog.Series) timeline {
	t := timeline{}
	for _, s := range allowed {
		for c := range s.Checks() {
			if c.Type != acl.TransactionalID || c.Request != "FindCoordinator" { // that would be a producer's
				t.add(activity{s.Principal, s.Request, ""}, c.Position)
			}
			if c.Type != acl.Group {
				break
			}
			t.add(activity{s.Principal, s.Request, stem(c.Name)}, c.Position)
		}
	}
	return t
}

func (t timeline) add(a activity, position int) {
	if t[a] == 0 || position < t[a] {
		t[a] = position
	}
}

func (t timeline) hasAny(principal string, requests ...string) bool {
	for _, request := range requests {
		if t[activity{principal, request, ""}] > 0 {
			return true
		}
	}
	return false
}

func unstartedOf(allowed []*kafkalog.Series) (all []Unstarted) {
	t := timelineOf(allowed)
	for _, s := range allowed {
		if evidence := t.missingStart(s); evidence != "" {
			all = append(all, Unstarted{Caller: s.Caller(), evidence: evidence, isProducer: s.Request == "Produce"})
		}
	}
	return all
}

// missingStart says which request should precede those of a series and is not in the logs, or returns "".
func (t timeline) missingStart(s *kafkalog.Series) string {
	isFetch := s.Request == "Fetch" && s.Type == acl.Topic
	switch {
	case isFetch && !t.hasAny(s.Principal, "FindCoordinator", "JoinGroup", "ListOffsets"):
		return "Fetch without FindCoordinator or ListOffsets"
	case s.Request == "Produce" && !t.hasAny(s.Principal, "Metadata", "InitProducerId"):
		return "Produce without Metadata"
	case s.Type != acl.Group || !strings.HasSuffix(s.Request, "Heartbeat"):
		return ""
	}
	for c := range s.Checks() {
		if !t.hasJoined(activity{s.Principal, s.Request, stem(c.Name)}) {
			return s.Request + " without finding and joining the group " + textfmt.Printable(c.Name)
		}
	}
	return ""
}

// hasJoined reports whether the logs have the start of a member that sends heartbeats. After the first of those, JoinGroup alone is
// a rebalance, and FindCoordinator alone a move of the coordinator.
func (t timeline) hasJoined(heartbeat activity) bool {
	found := t[activity{heartbeat.principal, "FindCoordinator", heartbeat.group}]
	joined := t[activity{heartbeat.principal, "JoinGroup", heartbeat.group}]
	if heartbeat.request != "Heartbeat" { // the newer protocols join with a heartbeat
		return found > 0
	}
	isFirst := func(position int) bool { return position > 0 && position < t[heartbeat] }
	hasBoth := found > 0 && joined > 0
	return hasBoth || isFirst(found) || isFirst(joined)
}
