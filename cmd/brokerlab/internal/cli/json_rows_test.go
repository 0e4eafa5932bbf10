package cli

import (
	"bytes"
	"errors"
	"testing"
)

func TestRowsArePrintedAsInAWholeDocument(t *testing.T) {
	type document struct {
		Rows  []any    `json:"rows"`
		Other []string `json:"other"`
	}
	convert := func(i int) any { return []any{map[string]any{"a": []int{}, "b": i}, "[],\n\u009b<", i, []int{}}[i%4] }
	for _, n := range []int{0, 1, 2, 3, 4, 20_000} {
		rows, whole := make([]int, n), document{make([]any, n), []string{}}
		for i := range n {
			rows[i], whole.Rows[i] = i, convert(i)
		}
		var got, want bytes.Buffer
		err := errors.Join(PrintJSONRows(&got, document{[]any{}, []string{}}, rows, convert), PrintJSON(&want, whole))
		if err != nil || got.String() != want.String() {
			t.Errorf("%d rows = %.300q, %v, want %.300q", n, &got, err, &want)
		}
		got.Reset()
		want.Reset()
		err = errors.Join(PrintJSONRows(&got, []any{}, rows, convert), PrintJSON(&want, whole.Rows))
		if err != nil || got.String() != want.String() {
			t.Errorf("an array of %d rows = %.300q, %v, want %.300q", n, &got, err, &want)
		}
	}
}
