package admin

import (
	"cmp"
	"iter"
	"slices"
	"strings"
)

// sortedByID yields the rows in the order of their IDs, each with its position in that order. Rows with equal IDs keep their order.
// It sorts small keys and leaves the rows in place: moving them would take most of a listing's time.
func sortedByID[T any](rows []T, id func(*T) string) iter.Seq2[int, *T] {
	type key struct {
		id  string
		row int
	}
	keys := make([]key, len(rows))
	for i := range rows {
		keys[i] = key{id(&rows[i]), i}
	}
	slices.SortFunc(keys, func(a, b key) int {
		if order := strings.Compare(a.id, b.id); order != 0 {
			return order
		}
		return cmp.Compare(a.row, b.row)
	})
	return func(yield func(int, *T) bool) {
		for i, k := range keys {
			if !yield(i, &rows[k.row]) {
				return
			}
		}
	}
}
