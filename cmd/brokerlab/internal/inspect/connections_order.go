package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// orderOptions are the flags --sort and --limit.
type orderOptions struct {
	sort  []string
	limit int
}

// addOrder gives c the flags --sort and --limit.
func addOrder(c *cobra.Command, o *orderOptions, limit int) {
	f := c.Flags()
	f.StringSliceVar(&o.sort, "sort", nil, "sort by a comma-separated list of `COLUMN[:desc]`")
	f.IntVar(&o.limit, "limit", limit, "print only the first `N` rows, after sorting; 0 for all")
}

// column is something that rows can be sorted by.
type column[T any] struct {
	name    string
	compare func(a, b *T) int
}

// by is a column whose key is compared by itself.
func by[T any, K cmp.Ordered](name string, key func(*T) K) column[T] {
	return column[T]{name, func(a, b *T) int { return cmp.Compare(key(a), key(b)) }}
}

// byAddress compares addresses as such: 10.0.0.9 is before 10.0.0.10.
func byAddress[T any](name string, key func(*T) string) column[T] {
	return column[T]{name, func(a, b *T) int {
		x, errX := netip.ParseAddr(key(a))
		y, errY := netip.ParseAddr(key(b))
		if errX != nil || errY != nil {
			return cmp.Compare(key(a), key(b))
		}
		return x.Compare(y)
	}}
}

// listColumns are what connections of every kind can be sorted by; of gives a row in the shape of KIP-1329.
func listColumns[T any](of func(*T) admin.ClientConnection) []column[T] {
	return []column[T]{
		by("node", func(r *T) int32 { return of(r).NodeID }),
		by("connection-id", func(r *T) string { return of(r).ConnectionID }),
		by("principal", func(r *T) string { return of(r).Principal }),
		byAddress("client-address", func(r *T) string { return of(r).ClientAddress }),
		by("port", func(r *T) int32 { return of(r).ClientPort }),
		by("listener", func(r *T) string { return of(r).ListenerName }),
		by("protocol", func(r *T) string { return of(r).SecurityProtocol }),
		by("software", func(r *T) string { return view.Software(of(r).SoftwareName, of(r).SoftwareVersion) }),
		by("connected-since", func(r *T) int64 { return of(r).ConnectedSince }),
	}
}

// arranger puts rows in order and leaves the first of them.
type arranger[T any] func(rows []T) []T

// arrange reads --sort and --limit for rows that have these columns; what is wrong is said before a broker is asked.
func arrange[T any](o *orderOptions, columns []column[T]) (arranger[T], error) {
	if o.limit < 0 {
		return nil, cli.Usage(fmt.Sprintf("--limit must be at least 0, not %d", o.limit))
	}
	keys := make([]func(a, b *T) int, len(o.sort))
	problems := make([]error, len(o.sort))
	for i, text := range o.sort {
		keys[i], problems[i] = sortKey(text, columns)
	}
	if err := errors.Join(problems...); err != nil {
		return nil, &cli.ExitError{Code: 2, Err: err}
	}
	return func(rows []T) []T {
		slices.SortStableFunc(rows, func(a, b T) int {
			for _, compare := range keys {
				if n := compare(&a, &b); n != 0 {
					return n
				}
			}
			return 0
		})
		if o.limit > 0 && len(rows) > o.limit {
			rows = rows[:o.limit]
		}
		return rows
	}, nil
}

// sortKey reads one COLUMN[:desc].
func sortKey[T any](text string, columns []column[T]) (func(a, b *T) int, error) {
	name, direction := splitSortKey(text)
	i := slices.IndexFunc(columns, func(c column[T]) bool { return c.name == name })
	if i < 0 {
		return nil, fmt.Errorf("--sort: unknown column %q: use one of %s", name, names(columns))
	}
	compare := columns[i].compare
	switch direction {
	case "", "asc":
		return compare, nil
	case "desc":
		return func(a, b *T) int { return compare(b, a) }, nil
	}
	return nil, fmt.Errorf("--sort: invalid direction %q for %s: use asc or desc", direction, name)
}

func splitSortKey(text string) (name, direction string) {
	name, direction, _ = strings.Cut(strings.ToLower(strings.TrimSpace(text)), ":")
	return name, direction
}

func names[T any](columns []column[T]) string {
	all := make([]string, len(columns))
	for i := range columns {
		all[i] = columns[i].name
	}
	return strings.Join(all, ", ")
}

// noteCut says on standard error that a table is not all.
func noteCut(env cli.Env, shown, total int, what string) error {
	if shown == total {
		return nil
	}
	_, err := fmt.Fprintf(env.Stderr, "brokerlab: %d of %d %s are shown (--limit)\n", shown, total, what)
	return err
}

// cutTotal is how many rows there were before --limit, for JSON; nil when all are there.
func cutTotal(shown, total int) *int {
	if shown == total {
		return nil
	}
	return &total
}
