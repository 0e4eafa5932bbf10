package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Coverage is what a snapshot, a recording or a log was taken from.
type Coverage struct {
	From      time.Time  `json:"from,omitzero"` // zero if it is unknown; equal to Until for one instant
	Until     time.Time  `json:"until,omitzero"`
	ClusterID string     `json:"clusterId,omitempty"` // "" if it is unknown
	Nodes     []Node     `json:"nodes"`               // those with a known ID, by ID
	Parts     []Coverage `json:"parts,omitempty"`     // of several documents, each of which covers its nodes only for its own time
}

// Node is a broker or a controller that an input covers. A log, or a process that was listed without --attach, does not
// say which of the two its node is.
type Node struct {
	ID         int32 `json:"nodeId"`
	Broker     bool  `json:"broker,omitempty"`
	Controller bool  `json:"controller,omitempty"`
}

// Add adds a node, or more roles to one that is there. It ignores a negative ID.
func (c *Coverage) Add(n Node) {
	i, found := slices.BinarySearchFunc(c.Nodes, n, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	if found {
		c.Nodes[i] = Node{n.ID, n.Broker || c.Nodes[i].Broker, n.Controller || c.Nodes[i].Controller}
	} else if n.ID >= 0 {
		c.Nodes = slices.Insert(c.Nodes, i, n)
	}
}

// takeCoverage joins what the documents cover, and what they say about their Kafka processes. It refuses documents of two clusters.
func (s *Snapshot) takeCoverage() error {
	c, source := &s.Coverage, ""
	for i, d := range s.documents {
		if i == 0 || d.coverage.From.Before(c.From) {
			c.From = d.coverage.From
		}
		if c.Until = slices.MaxFunc([]time.Time{c.Until, d.coverage.Until}, time.Time.Compare); c.From.IsZero() {
			c.Until = c.From
		}
		s.Recorded = (i == 0 || s.Recorded) && d.recording
		for _, p := range append([]process{{NodeID: -1, ClusterID: d.coverage.ClusterID}}, d.processes...) {
			if c.ClusterID == "" {
				c.ClusterID, source = p.ClusterID, d.name
			} else if p.ClusterID != "" && p.ClusterID != c.ClusterID {
				return fmt.Errorf("%s has brokers of the cluster %.50q, and %s of %.50q: a snapshot is of one cluster", source, c.ClusterID, d.name, p.ClusterID)
			}
			s.takeProcess(&p, d.recording)
		}
		for _, n := range d.coverage.Nodes {
			c.Add(n)
		}
		if len(s.documents) > 1 {
			c.Parts = append(c.Parts, d.coverage)
		}
	}
	return nil
}

// String says when and where the input was taken.
func (c *Coverage) String() string {
	var parts, nodes []string
	for i := range c.Parts {
		parts = append(parts, c.Parts[i].String())
	}
	for _, n := range c.Nodes {
		role := map[Node]string{{n.ID, true, false}: "broker", {n.ID, false, true}: "controller"}[n]
		nodes = append(nodes, fmt.Sprint(cmp.Or(role, "node"), " ", n.ID))
	}
	text := "an unknown time"
	if !c.From.IsZero() {
		times := []string{c.From.UTC().Format(time.DateTime), c.Until.UTC().Format(time.DateTime)}
		text = strings.Join(slices.Compact(times), " to ") + " UTC (" + textfmt.Age(time.Since(c.Until)) + " ago)"
	}
	return cmp.Or(strings.Join(parts, "; and "), text+", on "+cmp.Or(strings.Join(nodes, ", "), "unknown nodes"))
}
