package inspect

import (
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/internal/webui"
)

func (q *tableQuery) groupTable() (*webui.Table, error) {
	name, err := q.grouping()
	if err != nil {
		return nil, err
	}
	rows := q.open()
	open := make([]member, len(rows))
	for i, s := range rows {
		open[i] = memberOf(new(listedOf(&s.row().Connection)), s.row().ClientID)
	}
	h, _ := q.history()
	count := q.tallied(h.cutRecently)
	cells := []uiCell[group]{
		textCell(q.groupTitle(), "group", func(g *group) string { return textfmt.ShownName(g.name) }),
		numberCell("Connections", "connections", func(g *group) string { return strconv.Itoa(g.connections) }),
	}
	if count.known {
		cells = append(cells,
			numberCell("Opened/min", "opened", func(g *group) string { return count.number(g.opened) }),
			numberCell("Closed/min", "closed", func(g *group) string { return count.number(g.closed) }),
			numberCell("Median lifetime", "lifetime", (*group).shownMedian),
			numberCell("Refused/min", "refused", func(g *group) string { return tallied{q.seesRefusals(g.name), count.lower}.number(g.refused) }))
	}
	return sortedTable(q, "group", groups(name, open, h), groupColumns(), cells, func(g *group) webui.Row { return q.groupRow(g.name) })
}

func (q *tableQuery) closedGroupTable() (*webui.Table, error) {
	name, err := q.grouping()
	if err != nil {
		return nil, err
	}
	h, _ := q.history()
	count := q.tallied(h.cut)
	cells := []uiCell[closedGroup]{
		textCell(q.groupTitle(), "group", func(g *closedGroup) string { return textfmt.ShownName(g.name) }),
		numberCell("Closed", "closed", func(g *closedGroup) string { return count.number(g.closed) }),
		numberCell("Refused", "refused", func(g *closedGroup) string { return tallied{q.seesRefusals(g.name), count.lower}.number(g.refused) }),
		numberCell("Median lifetime", "lifetime", (*closedGroup).shownMedian),
		textCell("Last closed at", "closed-at", func(g *closedGroup) string { return textfmt.Time(g.last.ClosedAt) }),
		textCell("Top reason", "reason", func(g *closedGroup) string { return textfmt.Shown(g.topReason()) }),
	}
	return sortedTable(q, "group", closedGroups(name, h), closedGroupColumns(), cells, func(g *closedGroup) webui.Row { return q.groupRow(g.name) })
}

// tallied says how far the counts from the history can be trusted. cut: it lacks some of the entries that they need.
func (q *tableQuery) tallied(cut bool) tallied {
	without := slices.ContainsFunc(q.brokers, func(b *observe.Broker) bool { return b.Closed == nil })
	return tallied{known: q.fields == observe.BrokerFields, lower: cut || without}
}

func (q *tableQuery) groupTitle() string {
	if q.groupBy == groupClientID {
		return "Client ID"
	}
	return strings.ToUpper(q.groupBy[:1]) + q.groupBy[1:]
}

// groupRow links a group to its connections, if a filter selects exactly those.
func (q *tableQuery) groupRow(name string) webui.Row {
	row := webui.Row{Stale: !slices.ContainsFunc(q.brokers, func(b *observe.Broker) bool { return b.Err == nil })}
	if name == "" || protocol.Truncate(name+" ") != name+" " { // it may have been truncated
		return row
	}
	switch q.groupBy {
	case groupPrincipal, groupListener, groupReason:
		row.Filter = url.Values{q.groupBy: {name}}
	case groupAddress:
		row.Filter = url.Values{"client-address": {name}}
	case groupSubnet:
		prefix, _, _ := strings.Cut(name, " ")
		if _, err := netip.ParsePrefix(prefix); err == nil && q.clientAddress == "" {
			row.Filter = url.Values{"client-address": {prefix}}
		}
	}
	return row
}
