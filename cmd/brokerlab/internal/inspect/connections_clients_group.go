package inspect

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// clientGroup is the sum of the clients that have one thing in common.
type clientGroup struct {
	trend

	name                           string
	clients, actual, bound, excess int
}

// clientGroups adds up clients by name, the greatest excess first.
func clientGroups(name func(*member) string, s *clientSurvey) []clientGroup {
	var all []clientGroup
	at, trendOf := map[string]int{}, trends(name, s.open, s.history)
	for i := range s.rows {
		r := &s.rows[i]
		n := name(r.sample)
		if _, ok := at[n]; !ok {
			at[n], all = len(all), append(all, clientGroup{name: n, trend: *trendOf[n]})
		}
		g := &all[at[n]]
		g.clients, g.actual, g.bound, g.excess = g.clients+1, g.actual+r.actual, g.bound+r.bound, g.excess+r.excess()
	}
	slices.SortFunc(all, func(a, b clientGroup) int {
		return cmp.Or(cmp.Compare(b.excess, a.excess), cmp.Compare(b.actual, a.actual), cmp.Compare(a.name, b.name))
	})
	return all
}

func clientGroupColumns() []column[clientGroup] {
	return []column[clientGroup]{
		by("group", func(g *clientGroup) string { return g.name }),
		by("clients", func(g *clientGroup) int { return g.clients }),
		by("actual", func(g *clientGroup) int { return g.actual }),
		by("bound", func(g *clientGroup) int { return g.bound }),
		by("excess", func(g *clientGroup) int { return g.excess }),
		by("first-seen", func(g *clientGroup) int64 { return g.firstSeen }),
		by("growth", func(g *clientGroup) int { return g.growth }),
	}
}

// JSONClientGroups is the document of connections clients --group-by with --format json.
type JSONClientGroups struct {
	JSONTrendExactness

	GroupBy string            `json:"groupBy"`
	Brokers int               `json:"brokers"`
	Groups  []jsonClientGroup `json:"groups"`
	Total   *int              `json:"total,omitempty"` // groups before --limit
	Sum     JSONClientSum     `json:"sum"`
	Errors  []cli.JSONError   `json:"errors"`
}

type jsonClientGroup struct {
	JSONClientSum
	jsonTrend

	Group *string `json:"group"`
}

func (o *connectionsOptions) printClientGroups(env cli.Env, all []clientGroup, total int, s *clientSurvey) error {
	if o.format == cli.FormatJSON {
		doc := JSONClientGroups{
			JSONTrendExactness: s.bounds.exactness(), GroupBy: o.groupBy, Brokers: s.brokers, Groups: make([]jsonClientGroup, len(all)),
			Total: cutTotal(len(all), total), Sum: s.sum, Errors: cli.JSONErrors(s.failed),
		}
		for i := range all {
			g := &all[i]
			doc.Groups[i] = jsonClientGroup{JSONClientSum{g.clients, g.actual, g.bound, g.excess}, s.bounds.json(&g.trend), orNull(g.name)}
		}
		return cli.PrintJSON(env.Stdout, doc)
	}
	table := [][]string{{strings.ToUpper(o.groupBy), "CLIENTS", "ACTUAL", "BOUND", "EXCESS", "FIRST-SEEN", "GROWTH/MIN"}}
	for i := range all {
		g := &all[i]
		row := []string{textfmt.ShownName(g.name), strconv.Itoa(g.clients), strconv.Itoa(g.actual), strconv.Itoa(g.bound), strconv.Itoa(g.excess)}
		table = append(table, append(row, s.bounds.cells(&g.trend)...))
	}
	if err := o.printGroupTable(env.Stdout, table); err != nil {
		return err
	}
	if err := s.printSum(env); err != nil {
		return err
	}
	return noteCut(env, len(all), total, "groups")
}
