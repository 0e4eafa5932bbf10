package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"
)

func FuzzJSONIsIndentedAsByTheStandardLibrary(f *testing.F) {
	for _, seed := range []string{`1`, `"a\\"`, `{}`, `[[], {}, [{}], null]`, `{"a\"{": [1, {"b:": "],\\\""}], "é": {"c": -1.5e3}}`, "\"\u009b<\""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var got, want bytes.Buffer
		standard := json.NewEncoder(JSONWriter{&want})
		standard.SetIndent("", "  ")
		failed := standard.Encode(json.RawMessage(text))
		if err := PrintJSON(&got, json.RawMessage(text)); (err == nil) != (failed == nil) || got.String() != want.String() {
			t.Errorf("PrintJSON(%q) = %q, %v, want %q, %v", text, &got, err, &want, failed)
		}
	})
}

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
	}
}
