package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/observe/view"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/internal/webui"
)

// tableQuery is a query of the page, read as the flags of connections list and applied to a sample.
type tableQuery struct {
	connectionsOptions

	brokers []*observe.Broker // those selected whose connections are known
	fields  observe.Fields    // the most that one of them has
	matches func(*kafkalist.Row) bool
	notes   []string
}

// sampled is a connection of a sample.
type sampled struct {
	of *observe.Broker
	i  int
}

func (s sampled) row() *kafkalist.Row { return &s.of.Connections[s.i] }

// SampleTable implements [webui.Source.Table] for any sample.
func SampleTable(sample *observe.Sample, query url.Values) (*webui.Table, error) {
	return tableOf(sample, query, nil)
}

func tableOf(sample *observe.Sample, query url.Values, subnets []target.Subnet) (*webui.Table, error) {
	if !slices.ContainsFunc(sample.Brokers, func(b *observe.Broker) bool { return b.Fields != observe.NotListed }) {
		return nil, nil //nolint:nilnil // no table; each broker says why
	}
	q := &tableQuery{}
	q.lab.name, q.lab.subnets, q.wide = "sampled", subnets, true // any name keeps grouping from looking for a lab
	if err := q.parse(sample, query); err != nil {
		return nil, err
	}
	build := q.openTable
	switch {
	case q.closed && q.groupBy != "":
		build = q.closedGroupTable
	case q.closed:
		build = q.closedTable
	case q.groupBy != "":
		build = q.groupTable
	}
	t, err := build()
	if err == nil {
		t.Notes = q.notes
	}
	return t, err
}

func (q *tableQuery) parse(sample *observe.Sample, query url.Values) error {
	c := &cobra.Command{}
	addListFilters(c, &q.connectionsOptions)
	addOwnFilters(c, &q.connectionsOptions, "")
	addOrder(c, &q.orderOptions, 0)
	addGrouping(c, &q.connectionsOptions, "")
	c.Flags().BoolVar(&q.closed, "closed", false, "")
	c.Flags().StringVar(&q.reason, "reason", "", "")
	for _, key := range slices.Sorted(maps.Keys(query)) {
		if c.Flags().Lookup(key) == nil {
			return fmt.Errorf("unknown filter %q: use a flag of brokerlab connections list", key)
		}
		for _, value := range query[key] {
			if key == "node" {
				continue // it takes names too
			}
			if err := c.Flags().Set(key, value); err != nil {
				return err
			}
		}
	}
	if err := errors.Join(q.validate(c), q.selectBrokers(sample, query["node"])); err != nil {
		return err
	}
	if err := q.refuseUnknown(c); err != nil {
		return err
	}
	var err error
	q.matches, err = kafkalist.Matcher(q.filter(c))
	return err
}

func (q *tableQuery) selectBrokers(sample *observe.Sample, lists []string) error {
	nodes := strings.FieldsFunc(strings.Join(lists, ","), func(r rune) bool { return r == ',' })
	is := func(b *observe.Broker, node string) bool { return node == b.Node() || node == strconv.Itoa(int(b.ID)) }
	for _, node := range nodes {
		if !slices.ContainsFunc(sample.Brokers, func(b *observe.Broker) bool { return is(b, node) }) {
			return fmt.Errorf("--node: the page has no broker %q", node)
		}
	}
	for _, b := range sample.Brokers {
		switch {
		case len(nodes) > 0 && !slices.ContainsFunc(nodes, func(node string) bool { return is(b, node) }):
			continue
		case b.Fields == observe.NotListed:
			q.notes = append(q.notes, "The connections of "+b.Name+" are unknown and not included.")
			continue
		case b.Err != nil:
			q.notes = append(q.notes, fmt.Sprintf("%s is stale: this includes its connections as of %s.", b.Name, textfmt.Time(b.Time.UnixMilli())))
		}
		q.brokers, q.fields = append(q.brokers, b), max(q.fields, b.Fields)
	}
	if len(q.brokers) == 0 {
		return errors.New(strings.Join(q.notes, " "))
	}
	return nil
}

// refuseUnknown refuses what the sample cannot answer, which would otherwise match nothing.
func (q *tableQuery) refuseUnknown(c *cobra.Command) error {
	if q.fields < observe.BrokerFields {
		q.kafka = &kafkaSource{agent: q.fields == observe.AgentFields, lab: q.any(func(r *kafkalist.Row) bool { return r.ConnectedSince != 0 })}
		refuse := q.refuseUnknownFields
		if q.fields == observe.RunFields {
			refuse = q.refuseUnknownInRun
		}
		if err := refuse(c); err != nil {
			return err
		}
	}
	for _, key := range q.sort {
		name, _ := splitSortKey(key)
		if q.kafka == nil && (name == "rtt" || name == "tcp-state") {
			return fmt.Errorf("--sort %s: the page does not sample the kernel's details of each connection: use connections list --wide", key)
		}
		if sortsByCounter(key) && q.any(func(r *kafkalist.Row) bool { return !r.HasCounters() }) {
			return errors.New("--sort: " + kafkalist.WhyNoCounters)
		}
	}
	if q.listener == "" || q.closed {
		return nil
	}
	check := brokerCheck{listener: &q.listener, strict: true}
	for _, b := range q.brokers {
		for i := range b.Listeners {
			check.others = append(check.others, b.Listeners[i].Name)
		}
	}
	return check.checkListener(nil)
}

// refuseUnknownInRun refuses what neither the socket table nor the lab's listeners tell.
func (q *tableQuery) refuseUnknownInRun(c *cobra.Command) error {
	var unknown []string
	check := func(flag, field string) {
		if field != groupListener && field != "protocol" && q.kafka.whyUnknown(field) != "" {
			unknown = append(unknown, flag)
		}
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		if f.Name != "closed" || q.closed {
			check("--"+f.Name, f.Name)
		}
	})
	check("--group-by "+q.groupBy, q.groupBy)
	for _, key := range q.sort {
		name, _ := splitSortKey(key)
		check("--sort "+key, name)
	}
	if len(unknown) == 0 {
		return nil
	}
	return fmt.Errorf("%s: unknown, because the page of a run does not connect to the brokers: use client-address, listener or protocol",
		strings.Join(unknown, ", "))
}

// any reports whether a connection passes the test, whatever the filters are.
func (q *tableQuery) any(test func(*kafkalist.Row) bool) bool {
	for _, b := range q.brokers {
		for i := range b.Connections {
			if test(&b.Connections[i]) {
				return true
			}
		}
	}
	return false
}

func (q *tableQuery) open() (rows []sampled) {
	for _, b := range q.brokers {
		for i := range b.Connections {
			if q.matches(&b.Connections[i]) {
				rows = append(rows, sampled{b, i})
			}
		}
	}
	return rows
}

// uiCell is a column of the page's table.
type uiCell[T any] struct {
	webui.Column

	text func(*T) string
}

func textCell[T any](title, sort string, text func(*T) string) uiCell[T] {
	return uiCell[T]{webui.Column{Title: title, Sort: sort}, text}
}

func numberCell[T any](title, sort string, text func(*T) string) uiCell[T] {
	return uiCell[T]{webui.Column{Title: title, Sort: sort, Number: true}, text}
}

// sortedTable sorts rows as --sort does. Only the rows of the page that is shown are formatted.
func sortedTable[T any](q *tableQuery, unit string, rows []T, order []column[T], cells []uiCell[T], links func(*T) webui.Row) (*webui.Table, error) {
	arranged, err := arrange(&q.orderOptions, order)
	if err != nil {
		return nil, err
	}
	total := len(rows)
	if rows = arranged(rows); len(rows) < total {
		q.notes = append(q.notes, fmt.Sprintf("%d of %d are shown (limit).", len(rows), total))
	}
	t := &webui.Table{Unit: unit, Total: len(rows), Omitted: total - len(rows), Row: func(i int) webui.Row {
		row := links(&rows[i])
		for _, c := range cells {
			row.Cells = append(row.Cells, c.text(&rows[i]))
		}
		return row
	}}
	for _, c := range cells {
		t.Columns = append(t.Columns, c.Column)
	}
	return t, nil
}

func (q *tableQuery) openTable() (*webui.Table, error) {
	var order []column[sampled]
	for _, c := range kafkaColumns() {
		var x, y kafkaRow // reused: the comparison makes its arguments escape
		order = append(order, column[sampled]{c.name, func(a, b *sampled) int {
			x.Row, y.Row = *a.row(), *b.row()
			return c.compare(&x, &y)
		}})
	}
	return sortedTable(q, "connection", q.open(), order, q.openCells(), func(s *sampled) webui.Row {
		r := s.row()
		detail := detailQuery(s.of, r.ConnectionID, r.ClientAddress, r.ClientPort)
		return webui.Row{Detail: detail, Stale: s.of.Err != nil, Own: slices.Contains(s.of.Own, s.i)}
	})
}

func (q *tableQuery) openCells() []uiCell[sampled] {
	var cells []uiCell[sampled]
	add := func(shown bool, kind func(string, string, func(*sampled) string) uiCell[sampled], title, sort string, text func(*kafkalist.Row) string) {
		if shown {
			cells = append(cells, kind(title, sort, func(s *sampled) string { return text(s.row()) }))
		}
	}
	if len(q.brokers) > 1 {
		cells = append(cells, textCell("Node", "node", func(s *sampled) string { return s.of.Node() }))
	}
	type row = kafkalist.Row
	text, number, named, own := textCell[sampled], numberCell[sampled], q.fields >= observe.AgentFields, q.fields == observe.BrokerFields
	add(true, text, "Client address", "client-address", func(r *row) string { return textfmt.Shown(textfmt.ShortAddress(r.ClientAddress)) })
	add(true, number, "Port", "port", func(r *row) string { return strconv.Itoa(int(r.ClientPort)) })
	add(!named, text, "Local address", "local-address", func(r *row) string { return textfmt.ShortAddress(r.LocalAddress) })
	add(!named, number, "Local port", "local-port", func(r *row) string { return strconv.Itoa(int(r.LocalPort)) })
	add(named, text, "Principal", "principal", func(r *row) string { return textfmt.Shown(r.Principal) })
	add(q.fields >= observe.RunFields, text, "Listener", "listener", func(r *row) string { return textfmt.Shown(r.ListenerName) })
	add(q.fields >= observe.RunFields, text, "Protocol", "protocol", func(r *row) string { return textfmt.Shown(r.SecurityProtocol) })
	add(named, text, "Software", "software", func(r *row) string { return view.Software(r.SoftwareName, r.SoftwareVersion) })
	add(own, text, "Client ID", "client-id", func(r *row) string { return shownClientID(r.ClientID) })
	add(named, text, "State", "state", func(r *row) string { return textfmt.Shown(r.State) })
	add(own || q.kafka.lab, text, "Connected since", "connected-since", func(r *row) string { return textfmt.Time(r.ConnectedSince) })
	for i, name := range []string{"Idle", "In", "Out"} {
		add(true, number, name, strings.ToLower(name), func(r *row) string { return countersOf(r)[i] })
	}
	add(!own, number, "RTT", "rtt", func(r *row) string { return countersOf(r)[3] })
	return cells
}

// countersOf returns the idle time, the bytes in and out, and the RTT.
func countersOf(r *kafkalist.Row) [4]string {
	if r.Kernel == nil {
		idle := textfmt.Age(time.Duration(r.IdleMillis) * time.Millisecond)
		return [4]string{idle, textfmt.Bytes(uint64(max(r.BytesIn, 0))), textfmt.Bytes(uint64(max(r.BytesOut, 0))), textfmt.Unknown}
	}
	idle, in, out, rtt := (&kafkaRow{Row: *r}).counters()
	return [4]string{idle, in, out, rtt}
}

func shownClientID(id *string) string {
	if id == nil {
		return textfmt.Unknown
	}
	return textfmt.ShownName(*id)
}

// history returns the closed connections that match, and the broker of each.
func (q *tableQuery) history() (*history, map[*protocol.DescribeClosedConnectionsResponseConnection]*observe.Broker) {
	var answers []*protocol.DescribeClosedConnectionsResponse
	of := map[*protocol.DescribeClosedConnectionsResponseConnection]*observe.Broker{}
	for _, b := range q.brokers {
		if b.Closed == nil {
			q.notes = append(q.notes, b.Name+" keeps no history of closed and refused connections.")
			continue
		}
		answers = append(answers, b.Closed)
		for i := range b.Closed.Connections {
			of[&b.Closed.Connections[i]] = b
		}
		if q.closed && b.Closed.CompleteSince != 0 {
			q.notes = append(q.notes, fmt.Sprintf("The history of %s is complete since %s.", b.Name, textfmt.Time(b.Closed.CompleteSince)))
		}
	}
	h := historyOf(answers)
	h.rows = slices.DeleteFunc(h.rows, func(e ended) bool {
		row := rowOf(&admin.Connection{DescribeConnectionsResponseConnection: protocol.DescribeConnectionsResponseConnection{
			Principal: e.Principal, ClientAddress: e.ClientAddress, ListenerName: e.ListenerName, SecurityProtocol: e.SecurityProtocol,
			SoftwareName: e.SoftwareName,
		}})
		return !q.matches(&row) || q.reason != "" && !strings.EqualFold(q.reason, e.Reason)
	})
	return h, of
}

func (q *tableQuery) closedTable() (*webui.Table, error) {
	h, of := q.history()
	broker := func(e *ended) *observe.Broker { return of[e.DescribeClosedConnectionsResponseConnection] }
	slices.SortStableFunc(h.rows, func(a, b ended) int {
		return cmp.Or(cmp.Compare(b.ClosedAt, a.ClosedAt), cmp.Compare(b.Sequence, a.Sequence))
	})
	cells := []uiCell[ended]{
		textCell("Node", "node", func(e *ended) string { return broker(e).Node() }),
		textCell("Client address", "client-address", func(e *ended) string { return textfmt.Shown(textfmt.ShortAddress(e.ClientAddress)) }),
		numberCell("Port", "port", func(e *ended) string { return strconv.Itoa(int(e.ClientPort)) }),
		textCell("Reason", "reason", func(e *ended) string { return textfmt.Shown(e.Reason) }),
		textCell("Principal", "principal", func(e *ended) string { return textfmt.Shown(e.Principal) }),
		textCell("Listener", "listener", func(e *ended) string { return textfmt.Shown(e.ListenerName) }),
		textCell("Software", "software", func(e *ended) string { return view.Software(e.SoftwareName, e.SoftwareVersion) }),
		textCell("Closed at", "closed-at", func(e *ended) string { return textfmt.Time(e.ClosedAt) }),
		numberCell("Lasted", "lasted", func(e *ended) string { return textfmt.Age(e.lifetime()) }),
	}
	if len(q.brokers) == 1 {
		cells = cells[1:]
	}
	return sortedTable(q, "closed connection", h.rows, closedColumns(), cells, func(e *ended) webui.Row {
		return webui.Row{Detail: detailQuery(broker(e), e.ConnectionID, e.ClientAddress, e.ClientPort), Stale: broker(e).Err != nil}
	})
}
