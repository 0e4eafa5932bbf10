package inspect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// closedGroup is a group over the whole history.
type closedGroup struct {
	group

	last    ended // closed most recently
	reasons map[string]int
}

// topReason is the most frequent close reason.
func (g *closedGroup) topReason() string {
	return slices.MaxFunc(slices.Sorted(maps.Keys(g.reasons)), func(a, b string) int { return cmp.Compare(g.reasons[a], g.reasons[b]) })
}

// closedGroups counts the history by name, the largest group first.
func closedGroups(name func(*member) string, h *history) []closedGroup {
	var all []closedGroup
	at := map[string]int{}
	for _, e := range h.rows {
		n := name(e.member())
		if _, ok := at[n]; !ok {
			at[n], all = len(all), append(all, closedGroup{group: group{name: n}, last: e, reasons: map[string]int{}})
		}
		g := &all[at[n]]
		g.addEnded(&e)
		g.reasons[e.Reason]++
		if e.ago() < g.last.ago() {
			g.last = e
		}
	}
	slices.SortFunc(all, func(a, b closedGroup) int {
		return cmp.Or(cmp.Compare(b.closed+b.refused, a.closed+a.refused), cmp.Compare(a.name, b.name))
	})
	return all
}

func closedGroupColumns() []column[closedGroup] {
	return []column[closedGroup]{
		by("group", func(g *closedGroup) string { return g.name }),
		by("closed", func(g *closedGroup) int { return g.closed }),
		by("refused", func(g *closedGroup) int { return g.refused }),
		by("lifetime", func(g *closedGroup) time.Duration { d, _ := g.median(); return d }),
		by("closed-at", func(g *closedGroup) int64 { return g.last.ClosedAt }),
		by("reason", (*closedGroup).topReason),
	}
}

// runClosedGroups is --closed with --group-by.
func (o *connectionsOptions) runClosedGroups(c *cobra.Command, env cli.Env, f admin.ClosedFilter) error {
	name, err := o.grouping()
	if err != nil {
		return cli.Usage(err.Error())
	}
	order, err := arrange(&o.orderOptions, closedGroupColumns())
	if err != nil {
		return err
	}
	return o.WithCluster(c.Context(), env, func(ctx context.Context, cl *admin.Client) error {
		answers, err := cl.DescribeClosedConnections(ctx, f)
		h := historyOf(answers)
		all := closedGroups(name, h)
		total := len(all)
		all = order(all)
		count := tallied{known: len(answers) > 0, lower: h.cut || err != nil}
		return cli.Printed(env, err, func() error {
			if o.format == cli.FormatJSON {
				return cli.PrintJSON(env.Stdout, JSONClosedGroups{
					GroupBy: o.groupBy, Exactness: count.exactness(), Groups: o.jsonClosedGroups(all), Total: cutTotal(len(all), total),
					Brokers: jsonOfHistories(answers), Errors: cli.JSONErrors(err),
				})
			}
			if err := o.printClosedGroups(env, all, count); err != nil {
				return err
			}
			if err := noteDropped(env, answers, "the counts are"); err != nil {
				return err
			}
			return noteCut(env, len(all), total, "groups")
		})
	})
}

func (o *connectionsOptions) printClosedGroups(env cli.Env, all []closedGroup, count tallied) error {
	rows := [][]string{{strings.ToUpper(o.groupBy), "CLOSED", "REFUSED", "LIFETIME", "LAST", "TOP-REASON"}}
	for i := range all {
		g := &all[i]
		refusals := tallied{o.seesRefusals(g.name), count.lower}
		rows = append(rows, []string{
			textfmt.ShownName(g.name), count.number(g.closed), refusals.number(g.refused), g.shownMedian(), textfmt.Age(g.last.ago()), textfmt.Shown(g.topReason()),
		})
	}
	return o.printGroupTable(env.Stdout, rows)
}

// JSONClosedGroups is the document of --closed --group-by with --format json.
type JSONClosedGroups struct {
	GroupBy   string            `json:"groupBy"`
	Exactness string            `json:"exactness"` // of all counts: exact, lower bound or unavailable
	Groups    []jsonClosedGroup `json:"groups"`
	Total     *int              `json:"total,omitempty"` // groups before --limit
	Brokers   []jsonRemembered  `json:"brokers"`
	Errors    []cli.JSONError   `json:"errors"`
}

type jsonClosedGroup struct {
	Group            *string        `json:"group"`
	Closed           int            `json:"closed"`
	Refused          *int           `json:"refused"` // null: refusals cannot be attributed to this group
	Reasons          map[string]int `json:"reasons"`
	MedianLifetimeMs *int64         `json:"medianLifetimeMs"`
	LastClosedAt     *string        `json:"lastClosedAt"`
}

func (o *connectionsOptions) jsonClosedGroups(all []closedGroup) []jsonClosedGroup {
	rows := make([]jsonClosedGroup, len(all))
	for i := range all {
		g := &all[i]
		rows[i] = jsonClosedGroup{Group: orNull(g.name), Closed: g.closed, Reasons: g.reasons, LastClosedAt: textfmt.Timestamp(g.last.ClosedAt)}
		if o.seesRefusals(g.name) {
			rows[i].Refused = &g.refused
		}
		if d, ok := g.median(); ok {
			rows[i].MedianLifetimeMs = new(d.Milliseconds())
		}
	}
	return rows
}
