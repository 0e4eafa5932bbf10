package audit

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Cell is what a principal may do to a resource from some addresses.
type Cell struct {
	Principal string // [SomebodyElse] for all that no rule about the resource names
	Resource  Resource
	Ranges    []Range
	Witness   netip.Addr // one address of the ranges
	Allowed   []acl.Operation
	// Before44 is what Kafka before 4.4 allows from the same addresses. It is set only with [MatrixOptions.Before44], and only
	// where it differs from Allowed.
	Before44 []Grant
}

// Grant is the operations that are allowed from some addresses.
type Grant struct {
	Ranges  []Range
	Allowed []acl.Operation
}

// Want selects what a matrix is about; zero fields select all.
type Want struct {
	Principal string // one, whether or not rules name it
	Type      acl.ResourceType
	Name      string // with Type: one resource, whether or not rules name it
}

// MatrixOptions are the settings of [MatrixWith] and [Summarize].
type MatrixOptions struct {
	Want

	Before44 bool               // also evaluate the ACLs as Kafka before 4.4 does
	Progress func(done, of int) // if not nil, is called with the number of resources done
}

// progressStep is the number of resources between two reports of progress.
const progressStep = 16

// Matrix lists what is allowed from where: for each principal and resource the addresses in groups that may do the same. Groups
// that may do nothing are listed for principals that rules name.
func Matrix(p *Policy, want Want) ([]Cell, error) { return MatrixWith(p, MatrixOptions{Want: want}) }

// MatrixWith is [Matrix] with options.
func MatrixWith(p *Policy, o MatrixOptions) ([]Cell, error) {
	e := newEvaluator(p, o)
	resources := e.resources()
	if o.Principal == "" && e.pairs(resources) > mostRows {
		return nil, ErrTooMany
	}
	supers := slices.Sorted(maps.Keys(p.SuperUsers))
	var cells []Cell
	for i, r := range resources {
		e.progress(i, len(resources))
		patterns := e.book.covering(r.Type, r.Name)
		principals := []string{o.Principal}
		if o.Principal == "" {
			principals = slices.Compact(slices.Sorted(slices.Values(append(e.book.principals(patterns), supers...))))
		}
		for _, who := range principals {
			answers, err := e.answers(r, patterns, who)
			if err != nil || len(cells) > mostRows {
				return nil, ErrTooMany
			}
			cells = appendCells(cells, r, who, answers, o.Principal != "" || len(patterns) > 0 && who != SomebodyElse)
		}
	}
	return cells, nil
}

// appendCells groups addresses that may do the same; nothing says whether those that may do nothing count.
func appendCells(cells []Cell, r Resource, who string, answers []answer, nothing bool) []Cell {
	for _, same := range groupBy(answers, answer.now) {
		differs := slices.ContainsFunc(same, answer.differs)
		if same[0].allowed == 0 && !nothing && !differs {
			continue
		}
		c := Cell{Principal: who, Resource: r, Ranges: rangesOf(same), Witness: same[0].client, Allowed: operations(r.Type, same[0].allowed)}
		if differs {
			c.Before44 = grants(r.Type, same, answer.earlier)
		}
		cells = append(cells, c)
	}
	return cells
}
