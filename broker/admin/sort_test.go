package admin

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestRowsAreInTheOrderOfAStableSortByID(t *testing.T) {
	t.Parallel()
	type row struct {
		id string
		n  int
	}
	rng := rand.New(rand.NewPCG(1, 2))
	endings := []string{"", "", "\x00", "\x00\x00\x00\x00\x00a", "\xff"}
	for _, size := range []int{0, 1, 2, 3, 50, 10_000} {
		rows := make([]row, size)
		for i := range rows {
			id := fmt.Sprintf("10.0.0.1:%d-10.1.0.%d:%d", 9092+rng.IntN(2), rng.IntN(20), rng.IntN(20))
			rows[i] = row{id[:len(id)-rng.IntN(2)*rng.IntN(len(id)+1)] + endings[rng.IntN(len(endings))], i}
		}
		got := slices.Clone(rows)
		sortByID(got, func(r *row) string { return r.id })
		slices.SortStableFunc(rows, func(a, b row) int { return strings.Compare(a.id, b.id) })
		if !slices.Equal(got, rows) {
			t.Errorf("sortByID() of %d rows = %v, want %v", size, got, rows)
		}
	}
}
