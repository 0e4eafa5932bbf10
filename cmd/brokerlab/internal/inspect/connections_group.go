package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// What --group-by takes.
const (
	groupPrincipal = "principal"
	groupSubnet    = "subnet"
	groupSoftware  = "software"
	groupListener  = "listener"
	groupAddress   = "address"
	groupClientID  = "client-id"
	groupReason    = "reason" // with --closed
	groupCause     = "cause"  // with --closed
)

// group is the connections that have one thing in common.
type group struct {
	name                    string
	connections             int
	opened, closed, refused int
	lifetimes               []time.Duration // of the closed ones
}

// addEnded counts a closed or refused connection.
func (g *group) addEnded(e *ended) {
	if e.refused() {
		g.refused++
		return
	}
	g.closed++
	g.lifetimes = append(g.lifetimes, e.lifetime())
}

// median is the lifetime of the closed; ok is false when none was.
func (g *group) median() (d time.Duration, ok bool) {
	if len(g.lifetimes) == 0 {
		return 0, false
	}
	sorted := slices.Sorted(slices.Values(g.lifetimes))
	return sorted[len(sorted)/2], true
}

func (g *group) shownMedian() string {
	if d, ok := g.median(); ok {
		return textfmt.Age(d)
	}
	return textfmt.Unknown
}

// addGrouping gives c the flags --group-by and --subnet-prefix.
func addGrouping(c *cobra.Command, o *connectionsOptions, groupBy string) {
	f := c.Flags()
	f.StringVar(&o.groupBy, "group-by", groupBy, "count connections per `KEY`: principal, subnet, address, client-id, software or listener")
	f.StringVar(&o.subnetPrefix, "subnet-prefix", "", "prefix `lengths` for --group-by subnet, as IPv4[,IPv6]\n"+
		"(default: the lab's subnets for a broker in a lab, otherwise 24,64)")
}

// grouping reads --group-by and --subnet-prefix into the function that names a connection's group.
func (o *connectionsOptions) grouping() (func(*member) string, error) {
	switch o.groupBy {
	case groupPrincipal:
		return func(r *member) string { return r.Principal }, nil
	case groupSoftware:
		return func(r *member) string {
			if r.SoftwareName == "" || r.SoftwareVersion == "" {
				return r.SoftwareName
			}
			return r.SoftwareName + "/" + r.SoftwareVersion
		}, nil
	case groupListener:
		return func(r *member) string { return r.ListenerName }, nil
	case groupAddress:
		return func(r *member) string { return textfmt.ShortAddress(r.ClientAddress) }, nil
	case groupClientID:
		return func(r *member) string { return r.clientID }, nil
	case groupSubnet:
		return o.subnetGrouping()
	case groupReason, groupCause:
		if !o.closed {
			return nil, fmt.Errorf("--group-by %s needs connections list --closed", o.groupBy)
		}
		if o.groupBy == groupReason {
			return func(r *member) string { return r.reason }, nil
		}
		return func(r *member) string { return r.cause }, nil
	}
	return nil, fmt.Errorf("--group-by: invalid key %q: use principal, subnet, address, client-id, software or listener, "+
		"or with --closed reason or cause", o.groupBy)
}

// seesRefusals reports whether refusals can be attributed to a group. A refused socket has no principal, client ID or software.
func (o *connectionsOptions) seesRefusals(name string) bool {
	if o.principal != "" || o.software != "" {
		return false
	}
	return name == "" || o.groupBy != groupPrincipal && o.groupBy != groupClientID && o.groupBy != groupSoftware
}

func (o *connectionsOptions) subnetGrouping() (func(*member) string, error) {
	bits := [2]int{cli.PrefixBits4, cli.PrefixBits6}
	if o.subnetPrefix == "" {
		known := o.lab.subnets
		if o.lab.name == "" {
			known = target.SubnetsAt(o.Servers)
		}
		return func(r *member) string { return target.SubnetIn(r.ClientAddress, known, bits) }, nil
	}
	parts := strings.Split(o.subnetPrefix, ",")
	if len(parts) > len(bits) {
		return nil, fmt.Errorf("--subnet-prefix: too many values in %q: give one prefix length for IPv4 and one for IPv6", o.subnetPrefix)
	}
	for i, part := range parts {
		most := [2]int{32, 128}[i]
		n, err := strconv.Atoi(strings.TrimPrefix(strings.TrimSpace(part), "/"))
		if err != nil || n < 0 || n > most {
			return nil, fmt.Errorf("--subnet-prefix: invalid prefix length %q: use 0 to %d", part, most)
		}
		bits[i] = n
	}
	return func(r *member) string { return target.SubnetOf(r.ClientAddress, bits) }, nil
}

// groups counts by name the open connections, and those that were opened, closed and refused within groupWindow. The largest
// group comes first.
func groups(name func(*member) string, open []member, h *history) []group {
	found := map[string]*group{}
	of := func(r *member) *group {
		n := name(r)
		if found[n] == nil {
			found[n] = &group{name: n}
		}
		return found[n]
	}
	for i := range h.rows {
		e := &h.rows[i]
		if !e.recent(e.ClosedAt) {
			continue
		}
		g := of(e.member())
		g.addEnded(e)
		if !e.refused() && e.recent(e.ConnectedSince) {
			g.opened++
		}
	}
	for i := range open {
		m := &open[i]
		if h.has(m) {
			continue
		}
		g := of(m)
		g.connections++
		if age, known := h.age(m); known && age <= groupWindow {
			g.opened++
		}
	}
	all := make([]group, 0, len(found))
	for _, g := range found {
		all = append(all, *g)
	}
	slices.SortFunc(all, func(a, b group) int {
		return cmp.Or(cmp.Compare(b.connections, a.connections), cmp.Compare(b.opened+b.refused, a.opened+a.refused), cmp.Compare(a.name, b.name))
	})
	return all
}

func groupColumns() []column[group] {
	return []column[group]{
		by("group", func(g *group) string { return g.name }),
		by("connections", func(g *group) int { return g.connections }),
		by("opened", func(g *group) int { return g.opened }),
		by("closed", func(g *group) int { return g.closed }),
		by("refused", func(g *group) int { return g.refused }),
		by("lifetime", func(g *group) time.Duration { d, _ := g.median(); return d }),
	}
}

func (o *connectionsOptions) runGroups(c *cobra.Command, env cli.Env) error {
	name, err := o.grouping()
	if err != nil {
		return cli.Usage(err.Error())
	}
	order, err := arrange(&o.orderOptions, groupColumns())
	if err != nil {
		return err
	}
	f := o.filter(c)
	open, closed, err := o.source(env).openAndClosed(c.Context(), f, closedFilter(f))
	if target.Nobody(err) {
		return err
	}
	h := historyOf(closed)
	all := groups(name, open, h)
	total := len(all)
	all = order(all)
	count := tallied{known: len(closed) > 0, lower: h.cutRecently || !h.covers(open) || o.kafka != nil || err != nil}
	return cli.Printed(env, err, func() error {
		if o.format == cli.FormatJSON {
			return cli.PrintJSON(env.Stdout, o.jsonGroups(all, count, cutTotal(len(all), total), err))
		}
		if err := o.printGroupTable(env.Stdout, o.groupRows(all, count)); err != nil {
			return err
		}
		if h.cutRecently {
			if err := noteDropped(env, closed, "the rates are"); err != nil {
				return err
			}
		}
		return noteCut(env, len(all), total, "groups")
	})
}

// openConnections asks for open connections by KIP-1329's request, or by brokerlab's own where a filter needs that.
func openConnections(ctx context.Context, cl *admin.Client, f admin.DescribeFilter) ([]admin.ClientConnection, error) {
	if f.Protocol == nil && f.Software == nil && (f.Address == nil || !strings.Contains(*f.Address, "/")) {
		rows, err := cl.ListClientConnections(ctx, admin.ListFilter{Principal: f.Principal, ClientAddress: f.Address, Listener: f.Listener, Nodes: f.Nodes})
		for _, failed := range admin.BrokerErrors(err) {
			if errors.Is(failed, admin.ErrNotOffered) {
				failed.Err = fmt.Errorf("%w; if the broker sets list.client.connections.api.key, pass that number with --api-key", failed.Err)
			}
		}
		return rows, err
	}
	f.PageSize = widePage
	described, err := cl.DescribeConnections(ctx, f)
	rows := make([]admin.ClientConnection, len(described))
	for i := range described {
		rows[i] = listedOf(&described[i])
	}
	return rows, err
}

// openMembers lists the open connections, with their client IDs if asked.
func openMembers(ctx context.Context, cl *admin.Client, f admin.DescribeFilter, clientIDs bool) ([]member, error) {
	if clientIDs {
		f.PageSize = widePage
		described, err := cl.DescribeConnections(ctx, f)
		return describedMembers(described), err
	}
	listed, err := openConnections(ctx, cl, f)
	rows := make([]member, len(listed))
	for i := range listed {
		rows[i] = memberOf(&listed[i], nil)
	}
	return rows, err
}

func describedMembers(described []admin.Connection) []member {
	rows := make([]member, len(described))
	for i := range described {
		rows[i] = memberOf(new(listedOf(&described[i])), described[i].ClientID)
	}
	return rows
}

// closedBeside lists the closed connections of the brokers that an earlier error does not name, and adds to that error.
func closedBeside(ctx context.Context, cl *admin.Client, f admin.ClosedFilter, earlier error) (
	closed []*protocol.DescribeClosedConnectionsResponse, err error,
) {
	err = target.Beside(ctx, cl, f.Nodes, earlier, func(nodes []int32) (failed error) {
		f.Nodes = nodes
		closed, failed = cl.DescribeClosedConnections(ctx, f)
		return failed
	})
	return closed, err
}

// tallied is how far numbers of openings and closings may be trusted.
type tallied struct{ known, lower bool }

func (c tallied) number(n int) string {
	switch {
	case !c.known:
		return textfmt.Unknown
	case c.lower:
		return "≥" + strconv.Itoa(n)
	}
	return strconv.Itoa(n)
}

func (c tallied) exactness() string {
	switch {
	case !c.known:
		return "unavailable"
	case c.lower:
		return "lower bound"
	}
	return "exact"
}

func (o *connectionsOptions) groupRows(all []group, count tallied) [][]string {
	const lifetime, roomForName = 4, 33
	rows := [][]string{{strings.ToUpper(o.groupBy), "CONNECTIONS", "OPENED/MIN", "CLOSED/MIN", "MEDIAN-LIFETIME", "REFUSED/MIN"}}
	for i := range all {
		g := &all[i]
		if len(g.name) > roomForName {
			rows[0][lifetime] = "LIFETIME" // leaves room for any IPv6 address
		}
		refusals := tallied{count.known && o.seesRefusals(g.name), count.lower}
		rows = append(rows, []string{
			textfmt.ShownName(g.name), strconv.Itoa(g.connections), count.number(g.opened), count.number(g.closed), g.shownMedian(), refusals.number(g.refused),
		})
	}
	return rows
}

// JSONGroups is the document of --group-by with --format json.
type JSONGroups struct {
	GroupBy   string          `json:"groupBy"`
	Exactness string          `json:"exactness"` // of the opened, closed and refused: exact, lower bound or unavailable
	Groups    []jsonGroup     `json:"groups"`
	Total     *int            `json:"total,omitempty"` // groups before --limit
	Errors    []cli.JSONError `json:"errors"`
}

type jsonGroup struct {
	Group             *string `json:"group"`
	Connections       int     `json:"connections"`
	OpenedLastMinute  *int    `json:"openedLastMinute"`
	ClosedLastMinute  *int    `json:"closedLastMinute"`
	RefusedLastMinute *int    `json:"refusedLastMinute"` // also null if refusals cannot be attributed to this group
	MedianLifetimeMs  *int64  `json:"medianLifetimeMs"`  // of those that closed in the last minute
}

func (o *connectionsOptions) jsonGroups(all []group, count tallied, total *int, err error) JSONGroups {
	doc := JSONGroups{GroupBy: o.groupBy, Exactness: count.exactness(), Groups: make([]jsonGroup, len(all)), Total: total, Errors: cli.JSONErrors(err)}
	for i := range all {
		g := &all[i]
		row := jsonGroup{Group: orNull(g.name), Connections: g.connections}
		if count.known {
			row.OpenedLastMinute, row.ClosedLastMinute = &g.opened, &g.closed
		}
		if count.known && o.seesRefusals(g.name) {
			row.RefusedLastMinute = &g.refused
		}
		if d, ok := g.median(); ok {
			row.MedianLifetimeMs = new(d.Milliseconds())
		}
		doc.Groups[i] = row
	}
	return doc
}
