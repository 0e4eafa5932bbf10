package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

func newConnectionsClients(env cli.Env) *cobra.Command {
	var o connectionsOptions
	c := &cobra.Command{
		Use:   "clients (--bootstrap-server host:port | --lab LAB)",
		Short: "Compare each client's connection count with the expected maximum",
		Long: `Compare each client's connection count over all brokers (ACTUAL) with the expected maximum for its software (BOUND). The
largest EXCESS comes first.

A client is identified by principal, address, client ID and software. Clients that share all four are one row and show
up as excess, so give each its own client.id.

With N brokers, the bound for Java and librdkafka clients (including confluent-kafka-*) is N, plus one bootstrap
connection, plus one to the coordinator for a consumer. For franz-go it is 2N instead of N, because records use separate
connections. Other software gets Java's bound, marked with ~. A replaced connection counts until the broker has closed
it.

The line below a client has its software, its role and its connections per broker. Members of consumer groups are
consumers, and all other clients count as producers. If the groups cannot be described, which needs DESCRIBE on them,
the role is "-" and every client gets a consumer's bound.

GROWTH/MIN is the number of the client's connections now, minus that number 60 s ago. Connections that opened and closed
in between do not count. FIRST-SEEN is the start of its oldest known connection. Both are computed from the open
connections and each broker's last 4,096 closed ones, and start again when a broker restarts. If a broker has dropped
closed connections, they are bounds (≤ and ≥).

--group-by adds up clients. Use it with address to find an application that leaks whole clients, each with a new ID.

--sort takes client-id, principal, address, software, role, actual, bound, excess, first-seen and growth. With
--group-by, group and clients replace the first five.

` + labHelp + `

Needs DESCRIBE on the cluster. Exit status: 0 if every broker responded, 1 if not or if a filter is invalid.
Errors of single brokers go to standard error, and the results of the others are still printed.`,
		Example: `  brokerlab connections clients --bootstrap-server localhost:9092
  brokerlab connections clients --bootstrap-server localhost:9092 --principal User:alice --limit 20
  brokerlab connections clients --bootstrap-server localhost:9092 --sort growth:desc --format json
  brokerlab connections clients --bootstrap-server localhost:9092 --group-by address`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return o.runClients(c, env) },
	}
	cli.AddBootstrap(c, &o.BootstrapOptions)
	addListFilters(c, &o)
	addOwnFilters(c, &o, "")
	addOrder(c, &o.orderOptions, 0)
	addGrouping(c, &o, "")
	c.Flags().Lookup("group-by").Usage = "add up clients per `KEY`: principal, subnet, address or client-id"
	cli.AddFormat(c, &o.format)
	o.lab.add(c, &o.BootstrapOptions)
	return c
}

// The roles of clients.
const (
	RoleConsumer = "consumer"
	roleProducer = "producer"
)

// clientName is what the connections of one client have in common.
type clientName struct {
	principal, address, id, software string
}

func clientNameOf(m *member) clientName {
	return clientName{m.Principal, m.ClientAddress, m.clientID, m.SoftwareName}
}

// clientRow is a client, and how many connections it has and should have.
type clientRow struct {
	clientName
	trend

	sample  *member // one of its connections
	role    string  // "" where groups could not be asked
	actual  int
	byNode  map[int32]int
	bound   int
	assumed bool // the bound is that of another software
}

func (r *clientRow) excess() int { return max(0, r.actual-r.bound) }

// boundOf is how many connections one client makes at most to so many brokers, and whether its software is known.
func boundOf(software, role string, brokers int) (bound int, assumed bool) {
	name := strings.ToLower(software)
	bound = brokers + 1
	switch {
	case name == "kgo" || strings.Contains(name, "franz"):
		bound = 2*brokers + 1
	case strings.Contains(name, "java"), strings.Contains(name, "librdkafka"), strings.HasPrefix(name, "confluent-kafka"):
	default:
		assumed = true
	}
	if role != roleProducer {
		bound++
	}
	return bound, assumed
}

// clientRows counts connections by client, the greatest excess first. consumers are nil where groups could not be asked.
func clientRows(open []member, h *history, brokers int, consumers map[[2]string]bool) []clientRow {
	found, trendOf := map[clientName]*clientRow{}, trends(clientNameOf, open, h)
	for i := range open {
		c := &open[i]
		name := clientNameOf(c)
		r := found[name]
		if r == nil {
			r = &clientRow{clientName: name, trend: *trendOf[name], sample: c, byNode: map[int32]int{}}
			found[name] = r
		}
		r.actual++
		r.byNode[c.NodeID]++
	}
	var rows []clientRow
	for name, r := range found {
		switch {
		case consumers == nil:
		case consumers[[2]string{name.id, name.address}]:
			r.role = RoleConsumer
		default:
			r.role = roleProducer
		}
		r.bound, r.assumed = boundOf(name.software, r.role, brokers)
		rows = append(rows, *r)
	}
	slices.SortFunc(rows, func(a, b clientRow) int {
		return cmp.Or(cmp.Compare(b.excess(), a.excess()), cmp.Compare(b.actual, a.actual), cmp.Compare(a.id, b.id),
			cmp.Compare(a.principal, b.principal), cmp.Compare(a.address, b.address), cmp.Compare(a.software, b.software))
	})
	return rows
}

func clientColumns() []column[clientRow] {
	return []column[clientRow]{
		by("client-id", func(r *clientRow) string { return r.id }),
		by("principal", func(r *clientRow) string { return r.principal }),
		byAddress("address", func(r *clientRow) string { return r.address }),
		by("software", func(r *clientRow) string { return r.software }),
		by("role", func(r *clientRow) string { return r.role }),
		by("actual", func(r *clientRow) int { return r.actual }),
		by("bound", func(r *clientRow) int { return r.bound }),
		by("excess", (*clientRow).excess),
		by("first-seen", func(r *clientRow) int64 { return r.firstSeen }),
		by("growth", func(r *clientRow) int { return r.growth }),
	}
}

func (o *connectionsOptions) runClients(c *cobra.Command, env cli.Env) error {
	o.wide = true // every filter is one of this command
	if err := o.validate(c); err != nil {
		return err
	}
	show, err := o.clientPrinter(env)
	if err != nil {
		return err
	}
	s, err := o.surveyClients(c, env)
	if err != nil {
		return err
	}
	return cli.Printed(env, s.failed, func() error {
		if s.noRoles != nil {
			if _, err := fmt.Fprintf(env.Stderr, "brokerlab: client roles are unknown: %v\n", s.noRoles); err != nil {
				return err
			}
		}
		return show(s)
	})
}

// clientPrinter reads --group-by, --sort and --limit into the function that prints the result.
func (o *connectionsOptions) clientPrinter(env cli.Env) (func(*clientSurvey) error, error) {
	if o.groupBy == "" {
		order, err := arrange(&o.orderOptions, clientColumns())
		return func(s *clientSurvey) error { return o.printClients(env, order(s.rows), s) }, err
	}
	if o.groupBy == groupListener || o.groupBy == groupSoftware { // one client can be in several such groups
		return nil, cli.Usage("--group-by " + o.groupBy + " works only with connections list: use principal, subnet, address or client-id")
	}
	name, err := o.grouping()
	if err != nil {
		return nil, cli.Usage(err.Error())
	}
	order, err := arrange(&o.orderOptions, clientGroupColumns())
	return func(s *clientSurvey) error {
		all := clientGroups(name, s)
		return o.printClientGroups(env, order(all), len(all), s)
	}, err
}

// clientSurvey is the clients of a cluster, with the data that they were computed from.
type clientSurvey struct {
	rows    []clientRow
	sum     JSONClientSum
	brokers int
	open    []member
	history *history
	bounds  trendBounds
	failed  error // of single brokers
	noRoles error // why groups could not be described
}

// surveyClients queries the brokers. It fails only if there is nothing to show.
func (o *connectionsOptions) surveyClients(c *cobra.Command, env cli.Env) (*clientSurvey, error) {
	cl, err := o.Open(env)
	if err != nil {
		return nil, err
	}
	defer cl.Kgo.Close()
	f, s := o.filter(c), new(clientSurvey)
	f.PageSize = widePage
	var conns []admin.Connection
	var closed []*protocol.DescribeClosedConnectionsResponse
	s.failed = cl.Call(c.Context(), func(ctx context.Context) (err error) {
		if conns, err = cl.Admin.DescribeConnections(ctx, f); !target.Nobody(err) {
			closed, err = closedBeside(ctx, cl.Admin, closedFilter(f), err)
		}
		return err
	})
	if target.Nobody(s.failed) {
		return nil, s.failed
	}
	conns = slices.DeleteFunc(conns, func(c admin.Connection) bool {
		return cl.Own.Has(c.ClientPort) && c.SoftwareName == target.SoftwareName
	})
	var consumers map[[2]string]bool
	s.noRoles = cl.Call(c.Context(), func(ctx context.Context) (failed error) {
		adm := kadm.NewClient(cl.Kgo)
		all, failed := adm.ListBrokers(ctx) // a client connects to all of them, whichever are asked here
		if failed != nil {
			return failed
		}
		s.brokers = len(all)
		consumers, failed = membersOf(ctx, adm)
		return failed
	})
	if s.brokers == 0 {
		return nil, cmp.Or(errors.Join(s.noRoles, s.failed), errors.New("the cluster's metadata lists no broker"))
	}
	s.open, s.history = describedMembers(conns), historyOf(closed)
	s.bounds = boundsOf(s.open, s.history)
	s.rows = clientRows(s.open, s.history, s.brokers, consumers)
	s.sum = sumOf(s.rows)
	return s, nil
}

// membersOf are the members of all consumer groups, by client id and address.
func membersOf(ctx context.Context, adm *kadm.Client) (map[[2]string]bool, error) {
	listed, err := adm.ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	found := map[[2]string]bool{}
	add := func(id, host string) { found[[2]string{protocol.Truncate(id), strings.TrimPrefix(host, "/")}] = true }
	var classic, consumer []string
	for name, g := range listed {
		if strings.EqualFold(g.GroupType, "consumer") {
			consumer = append(consumer, name)
		} else {
			classic = append(classic, name)
		}
	}
	var problems []error
	if len(classic) > 0 {
		all, err := adm.DescribeGroups(ctx, classic...)
		problems = append(problems, err)
		for name := range all {
			members := all[name].Members
			for i := range members {
				add(members[i].ClientID, members[i].ClientHost)
			}
		}
	}
	if len(consumer) > 0 {
		all, err := adm.DescribeConsumerGroups(ctx, consumer...)
		problems = append(problems, err)
		for name := range all {
			members := all[name].Members
			for i := range members {
				add(members[i].ClientID, members[i].ClientHost)
			}
		}
	}
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	return found, nil
}

// JSONPerClient is the document of connections clients with --format json.
type JSONPerClient struct {
	JSONTrendExactness

	Brokers int               `json:"brokers"`
	Clients []jsonClientCount `json:"clients"`
	Sum     JSONClientSum     `json:"sum"` // of all clients, before --limit
	Errors  []cli.JSONError   `json:"errors"`
}

// JSONClientSum is the total of connections clients --format json.
type JSONClientSum struct {
	Clients int `json:"clients"`
	Actual  int `json:"actual"`
	Bound   int `json:"bound"`
	Excess  int `json:"excess"`
}

type jsonClientCount struct {
	jsonTrend

	ClientID      *string       `json:"clientId"`
	Principal     *string       `json:"principal"`
	ClientAddress string        `json:"clientAddress"`
	SoftwareName  *string       `json:"softwareName"`
	Role          *string       `json:"role"` // null: not known
	Actual        int           `json:"actual"`
	ByNode        map[int32]int `json:"byNode"`
	Bound         int           `json:"bound"`
	Assumed       bool          `json:"assumed"` // the bound is that of Java's clients, for want of a better
	Excess        int           `json:"excess"`
}

func sumOf(rows []clientRow) JSONClientSum {
	sum := JSONClientSum{Clients: len(rows)}
	for i := range rows {
		r := &rows[i]
		sum.Actual, sum.Bound, sum.Excess = sum.Actual+r.actual, sum.Bound+r.bound, sum.Excess+r.excess()
	}
	return sum
}

func (o *connectionsOptions) printClients(env cli.Env, rows []clientRow, s *clientSurvey) error {
	if o.format == cli.FormatJSON {
		doc := JSONPerClient{
			JSONTrendExactness: s.bounds.exactness(), Brokers: s.brokers, Clients: make([]jsonClientCount, len(rows)), Sum: s.sum, Errors: cli.JSONErrors(s.failed),
		}
		for i := range rows {
			r := &rows[i]
			doc.Clients[i] = jsonClientCount{
				ClientID: orNull(r.id), Principal: orNull(r.principal), ClientAddress: r.address, SoftwareName: orNull(r.software), Role: orNull(r.role),
				Actual: r.actual, ByNode: r.byNode, Bound: r.bound, Assumed: r.assumed, Excess: r.excess(), jsonTrend: s.bounds.json(&r.trend),
			}
		}
		return cli.PrintJSON(env.Stdout, doc)
	}
	table := [][]string{{"CLIENT-ID", "PRINCIPAL", "ADDRESS", "ACTUAL", "BOUND", "EXCESS", "FIRST-SEEN", "GROWTH/MIN"}}
	for i := range rows {
		r := &rows[i]
		bound := strconv.Itoa(r.bound)
		if r.assumed {
			bound = "~" + bound
		}
		row := []string{textfmt.ShownName(r.id), textfmt.Shown(r.principal), textfmt.Shown(textfmt.ShortAddress(r.address)), strconv.Itoa(r.actual), bound, strconv.Itoa(r.excess())}
		table = append(table, append(row, s.bounds.cells(&r.trend)...))
	}
	l := textfmt.Layout{
		CutMiddle: []string{"CLIENT-ID"}, CutEnd: []string{"PRINCIPAL"}, Least: 16, Movable: [][]string{{"FIRST-SEEN"}, {"PRINCIPAL"}},
		Below: func(i int) string { return rows[i].details() },
	}
	if err := l.Print(env.Stdout, table); err != nil {
		return err
	}
	if err := s.printSum(env); err != nil {
		return err
	}
	return noteCut(env, len(rows), s.sum.Clients, "clients")
}

// details is the line below a client's row.
func (r *clientRow) details() string {
	var nodes []string
	for _, node := range slices.Sorted(maps.Keys(r.byNode)) {
		nodes = append(nodes, fmt.Sprintf("%d:%d", node, r.byNode[node]))
	}
	return textfmt.Hanging("  ", "software "+textfmt.Shown(r.software)+"  role "+textfmt.Shown(r.role)+"  by node "+strings.Join(nodes, " "))
}

func (s *clientSurvey) printSum(env cli.Env) error {
	_, err := fmt.Fprintf(env.Stdout, "%s on %s: %d actual, %d expected at most, %d in excess\n",
		textfmt.Plural(s.sum.Clients, "client"), textfmt.Plural(s.brokers, "broker"), s.sum.Actual, s.sum.Bound, s.sum.Excess)
	if err == nil && s.bounds.known && s.bounds.earlier {
		_, err = fmt.Fprintln(env.Stderr, "brokerlab: a broker has dropped closed connections, so values with ≥ or ≤ are bounds")
	}
	return err
}
