package inspect

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/history"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// runGroups is --group-by, with or without --closed.
func (o *connectionsOptions) runGroups(ctx context.Context, env cli.Env) error {
	arranger, err := o.query.Arranger(view.ListKeys, o.Subnets)
	if err != nil {
		return err
	}
	var open []*observe.Row
	var closed []*protocol.DescribeClosedConnectionsResponse
	var failed error
	if o.query.Closed {
		closed, failed = o.readClosed(ctx, env)
	} else {
		open, closed, failed = o.source(env).OpenAndClosed(ctx, o.query.DescribeFilter, o.query.ClosedFilter(), o.query.GroupsBy(history.ByClientID))
	}
	rows, err := arranger.Arrange(view.Matches{Open: open, Closed: history.Of(closed...), Partial: len(o.Processes) > 0 || failed != nil})
	if err != nil {
		return err
	}
	return cli.PrintResponses(env, failed, func() error {
		if o.format == cli.FormatJSON {
			return cli.PrintJSON(env.Stdout, o.groupDocument(rows, closed, failed))
		}
		_, names := o.query.GroupColumns()
		err := o.printGroupTable(env.Stdout, o.groupRows(names, rows.Groups), cli.IsTerminal(env.Stdout))
		if o.query.Closed {
			noteIncompleteHistories(env, closed, "the counts are")
		} else if slices.ContainsFunc(closed, observe.DroppedRecently) {
			noteIncompleteHistories(env, closed, "the rates are")
		}
		noteTruncated(env, len(rows.Groups), rows.Total, "groups")
		return err
	})
}

func (o *connectionsOptions) groupRows(names string, groups []*history.Group) [][]string {
	const roomForName = 33
	rows := view.Groups(&o.query).Pick(names).Table(groups)
	if i := slices.Index(rows[0], "MEDIAN-LIFETIME"); i >= 0 && slices.ContainsFunc(groups, func(g *history.Group) bool { return len(g.Name) > roomForName }) {
		rows[0][i] = "LIFETIME" // leaves room for any IPv6 address
	}
	return rows
}

// printGroupTable writes a table whose first columns are the keys of --group-by. Only for a terminal does it cut names.
func (o *connectionsOptions) printGroupTable(w io.Writer, rows [][]string, terminal bool) error {
	l := textfmt.Layout{Least: 16}
	for i, key := range o.query.Keys() {
		switch header := rows[0]; {
		case !terminal:
		case key == history.ByAddress:
			l.Movable = [][]string{header[len(header)-1:]}
		case key == history.ByClientID:
			l.CutMiddle = header[i : i+1]
		default:
			l.CutEnd = append(l.CutEnd, header[i])
		}
	}
	return l.Print(w, rows)
}

// jsonGroupName names a group. With several keys, Group joins their values with ", ", and Keys has each.
type jsonGroupName struct {
	Group *string            `json:"group"`
	Keys  map[string]*string `json:"keys,omitempty"`
}

func (o *connectionsOptions) groupName(name string) jsonGroupName {
	keys, byKey := o.query.Keys(), map[string]*string{}
	values := history.Values(name, keys)
	for i := 0; len(keys) > 1 && i < len(keys); i++ {
		byKey[keys[i]] = orNull(values[i])
	}
	return jsonGroupName{orNull(strings.Join(values, ", ")), byKey}
}

// JSONGroups is the document of --group-by with --format json.
type JSONGroups = jsonGroups[jsonGroup]

type jsonGroups[T any] struct {
	GroupBy string `json:"groupBy"`
	// Exactness applies to the counts of opened, closed and refused connections. It is "exact", "lower bound" or
	// "unavailable".
	Exactness string             `json:"exactness"`
	Groups    []T                `json:"groups"`
	Total     *int               `json:"total,omitempty"`  // the number of groups before --limit, if it left some out
	Brokers   []jsonCloseHistory `json:"brokers,omitzero"` // the state of each broker's history; set only with --closed
	Errors    []cli.JSONError    `json:"errors"`
	Snapshots *snapshot.Cluster  `json:"snapshots,omitempty"`
}

type jsonGroup struct {
	jsonGroupName

	// the number of open connections; null for a recording, which sets Opens instead
	Connections *int   `json:"connections"`
	Opens       *int64 `json:"opens,omitempty"`
	// the change in the number of connections, when two snapshots are compared
	Growth           *int64 `json:"growth,omitempty"`
	OpenedLastMinute *int64 `json:"openedLastMinute"`
	ClosedLastMinute *int64 `json:"closedLastMinute"`
	// null if unknown, or if refused connections cannot be attributed to this group
	RefusedLastMinute *int64 `json:"refusedLastMinute"`
	// the median lifetime of the connections that closed in the last minute
	MedianLifetimeMs *int64 `json:"medianLifetimeMs"`
}

type jsonClosedGroup struct {
	jsonGroupName

	Closed           int64          `json:"closed"`
	Refused          *int64         `json:"refused"` // null: refusals cannot be attributed to this group
	Reasons          map[string]int `json:"reasons"`
	MedianLifetimeMs *int64         `json:"medianLifetimeMs"`
	LastClosedAt     *string        `json:"lastClosedAt"`
}

func (o *connectionsOptions) groupDocument(rows *view.Rows, closed []*protocol.DescribeClosedConnectionsResponse, failed error) any {
	shown := rows.Groups
	median := func(g *history.Group) *int64 {
		if d := g.Median(); d != nil {
			return new(d.Milliseconds())
		}
		return nil
	}
	exactness, total, errs := rows.Exactness.Exactness(), totalIfTruncated(len(shown), rows.Total), cli.JSONErrors(failed)
	if o.query.Closed {
		return jsonGroups[jsonClosedGroup]{o.query.GroupBy, exactness, mapSlice(shown, func(g *history.Group) jsonClosedGroup {
			return jsonClosedGroup{o.groupName(g.Name), g.Closed.N, g.Refused.JSON(), g.Reasons, median(g), textfmt.Timestamp(g.Last.End.At)}
		}), total, mapSlice(closed, historyToJSON), errs, nil}
	}
	return JSONGroups{o.query.GroupBy, exactness, mapSlice(shown, func(g *history.Group) jsonGroup {
		return jsonGroup{
			o.groupName(g.Name), ptrIf(!g.Opens.Known, g.Connections), g.Opens.JSON(), g.Change.JSON(), g.Opened.JSON(), g.Closed.JSON(), g.Refused.JSON(), median(g),
		}
	}), total, nil, errs, o.query.Saved}
}
