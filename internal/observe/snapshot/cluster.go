package snapshot

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// Cluster holds the saved connections of each node: its latest connection list or, for recordings, all of its
// recordings.
type Cluster struct {
	Coverage // the combined coverage of all files

	// the rows come from recordings, so they count opened connections instead of listing open ones
	Recording bool `json:"recording"`
	// one line per node: its file, the file's time, and any earlier file that it is compared with
	Notes      []string `json:"notes"`
	Incomplete []string `json:"incomplete"`

	Brokers int `json:"-"`
	// sorted by node; also has the rows of at most one earlier list per node, with Growth -1
	Rows   []*kafkalist.Row `json:"-"`
	Fields kafkalist.Fields `json:"-"` // the most complete set of fields that any of the used documents has
	Least  kafkalist.Fields `json:"-"` // the fields that all of the used documents have
}

// Cluster selects the documents of each node. Those without a time count as the oldest, in the order of the files.
func (s *Snapshot) Cluster() (*Cluster, error) {
	byNode, rows := map[string][]*document{}, map[*document]map[string][]*kafkalist.Row{}
	for _, d := range slices.SortedStableFunc(slices.Values(s.documents), func(a, b *document) int { return a.coverage.Until.Compare(b.coverage.Until) }) {
		if d.recording && !s.Recorded {
			return nil, fmt.Errorf("%s is a recording, which counts opens, and another file lists connections at one time: give them separately", d.name)
		}
		rows[d] = s.rowsByNode(d)
		for node := range rows[d] {
			byNode[node] = append(byNode[node], d)
		}
	}
	c := &Cluster{Coverage: s.Coverage, Recording: s.Recorded, Brokers: len(byNode), Notes: []string{}, Incomplete: append([]string{}, s.Incomplete...)}
	c.Least = kafkalist.BrokerFields
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		if err := checkOverlap(node, byNode[node]); err != nil {
			return nil, err
		}
		earlier, last := byNode[node][:len(byNode[node])-1], byNode[node][len(byNode[node])-1]
		note, growth := node+": "+last.describe(), map[*document]int64{last: 0}
		switch i := slices.IndexFunc(earlier, last.follows); {
		case last.recording:
			for _, d := range earlier {
				note, growth[d] = note+" and "+d.describe(), 0
			}
		case i >= 0:
			growth[last], growth[earlier[i]] = 1, -1
			note += fmt.Sprintf("; growth in %s since %s", textfmt.Age(last.coverage.Until.Sub(earlier[i].coverage.Until)), earlier[i].name)
		case len(earlier) > 0:
			note += "; earlier files are not used: growth needs two complete lists with the same fields and different times"
		}
		for _, d := range slices.DeleteFunc(byNode[node], func(d *document) bool { _, used := growth[d]; return !used }) {
			for _, r := range rows[d][node] {
				r.Growth, c.Rows = growth[d], append(c.Rows, r)
			}
			c.Fields, c.Least = max(c.Fields, d.fields), min(c.Least, d.fields)
		}
		c.Notes = append(c.Notes, note)
	}
	slices.SortStableFunc(c.Rows, func(a, b *kafkalist.Row) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return c, nil
}

// checkOverlap refuses recordings of a node that cover the same time, because their sum would count each open of that time
// twice. The documents are sorted by their end.
func checkOverlap(node string, documents []*document) error {
	for i := 1; i < len(documents); i++ {
		before, d := documents[i-1], documents[i]
		if d.recording && d.coverage.From.Before(before.coverage.Until) {
			return fmt.Errorf("%s and %s both record %s at %s, so their opens cannot be added up: give one of them",
				before.name, d.name, node, textfmt.Time(before.coverage.Until.UnixMilli()))
		}
	}
	return nil
}

// rowsByNode has an entry for each node that the document covers, even without connections.
func (s *Snapshot) rowsByNode(d *document) map[string][]*kafkalist.Row {
	all := map[string][]*kafkalist.Row{}
	for _, n := range d.coverage.Nodes {
		all[Broker{NodeID: n.ID}.String()] = nil
	}
	for i := range d.rows {
		r, b := d.rows[i].fullRow, s.Brokers[d.rows[i].Broker]
		r.NodeID, all[b.String()] = b.NodeID, append(all[b.String()], r)
	}
	return all
}

// follows reports whether the difference from an earlier list is growth.
func (d *document) follows(earlier *document) bool {
	at := earlier.coverage.Until
	return !at.IsZero() && at.Before(d.coverage.Until) && d.fields == earlier.fields && len(d.incomplete())+len(earlier.incomplete()) == 0
}

// describe says what the document's rows stand for, and which fields they lack.
func (d *document) describe() string {
	from, until := textfmt.Time(d.coverage.From.UnixMilli()), textfmt.Time(d.coverage.Until.UnixMilli())
	if d.coverage.Until.IsZero() {
		from, until = "an unknown time", "an unknown time"
	}
	lacks := map[kafkalist.Fields]string{kafkalist.SocketFields: ", without principals and software", kafkalist.AgentFields: ", without client IDs"}[d.fields]
	if d.recording {
		return fmt.Sprintf("opens from %s to %s (%s%s)", from, until, d.name, lacks)
	}
	return fmt.Sprintf("connections at %s (%s%s)", until, d.name, lacks)
}
