package view

import (
	"cmp"
	"slices"

	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/history"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// Matches holds the connections that match the filters of a query.
type Matches struct {
	Open    []*Row
	Closed  *history.History // may be nil
	Partial bool             // a selected broker has no history in Closed
}

// Rows is the result of a query, sorted and limited. A query with --group-by has Groups, and any other Connections.
type Rows struct {
	Connections []*Row
	Groups      []*history.Group
	Exactness   observe.Count // as in [history.Groups]
	Total       int           // the number of connections or groups before --limit
}

// Arranger turns matching connections into the rows of a query, for `connections list` and for the web page alike.
type Arranger struct {
	query            *Query
	grouping         *history.Grouping // nil without --group-by
	orderGroups      func([]*history.Group) []*history.Group
	orderConnections func([]*Row) []*Row
}

// Arranger checks how the query groups, sorts and limits. openKeys names the columns that open connections of a running
// cluster or of a saved list can be sorted by. An error is a [target.UsageError].
func (q *Query) Arranger(openKeys string, subnets func() []target.Subnet) (*Arranger, error) {
	a := &Arranger{query: q}
	var err error
	switch {
	case q.GroupBy != "":
		if a.grouping, err = q.Grouping(subnets); err != nil {
			return nil, err
		}
		keys, _ := q.GroupColumns()
		a.orderGroups, err = Groups(q).Pick(keys).Order(q)
	case q.Closed:
		a.orderConnections, err = Connections().Pick(ClosedKeys).Order(q)
	case q.Saved != nil && q.Saved.Recording:
		a.orderConnections, err = Connections().Pick(RecordedKeys).Order(q)
	default:
		a.orderConnections, err = Connections().Pick(openKeys).Order(q)
	}
	return a, err
}

// Arrange returns the rows of the query. It may reorder and overwrite the slices of m. An error is a [target.UsageError].
func (a *Arranger) Arrange(m Matches) (*Rows, error) {
	closed := cmp.Or(m.Closed, history.Of())
	switch {
	case a.grouping != nil && a.query.Closed:
		return a.groups(a.grouping.Closed(closed, m.Partial)), nil
	case a.grouping != nil:
		return a.groups(a.grouping.Open(m.Open, closed, m.Partial)), nil
	case a.query.Closed:
		return a.connections(closed.Rows), nil
	}
	if err := a.query.RefuseCounters(m.Open); err != nil {
		return nil, err
	}
	return a.connections(slices.DeleteFunc(m.Open, (*Row).Earlier)), nil // an earlier saved list is only for comparison
}

func (a *Arranger) groups(all *history.Groups) *Rows {
	return &Rows{Total: len(all.All), Groups: a.orderGroups(all.All), Exactness: all.Exactness}
}

func (a *Arranger) connections(all []*Row) *Rows {
	return &Rows{Total: len(all), Connections: a.orderConnections(all)}
}
