package harness

import (
	"fmt"
	"slices"
	"testing"
)

// Limit is how near the clients of a scenario came to a limit.
type Limit struct {
	Limit, Source, Address, Node string
	SetTo, MostSeen              *int
	WindowSeconds, Step          int
	Groups                       []string
}

func (l *Limit) String() string {
	text := l.Limit
	if l.SetTo != nil {
		text += fmt.Sprint("=", *l.SetTo)
	}
	if l.MostSeen == nil {
		return text + ": not measured"
	}
	text += fmt.Sprintf(": %d in step %d", *l.MostSeen, l.Step)
	if l.Address != "" {
		text += fmt.Sprint(" from ", l.Address, " ", l.Groups)
	}
	return text
}

// Limits are the limits of one scenario.
type Limits []*Limit

// Of returns the first row of a limit, which must have been measured.
func (all Limits) Of(t *testing.T, key string) *Limit {
	t.Helper()
	i := slices.IndexFunc(all, func(l *Limit) bool { return l.Limit == key })
	if i < 0 || all[i].MostSeen == nil {
		t.Fatalf("limits = %s, want a count for %s", all, key)
	}
	return all[i]
}
