package browsertest

import (
	"net/url"
	"strings"
	"testing"
)

func TestHiddenTextIsFound(t *testing.T) {
	b := Start(t)
	names := Topics()
	const cell = `<table style="table-layout: fixed; width: 300px"><tr><td style="%s">NAME<td style="background: red"></table>`
	inCell := func(style string) string { return strings.Replace(cell, "%s", style, 1) }
	for _, c := range []struct {
		name, row        string
		overlap, similar bool
	}{
		{"wrapped", inCell("overflow-wrap: anywhere"), false, false},
		{"scrolled", `<div style="display: flex"><div style="width: 99px; overflow: auto">NAME</div>beside</div>`, false, false},
		{"under the next cell", inCell(""), true, true},
		{"under a text", `<div style="display: flex"><div style="width: 99px">NAME</div>beside</div>`, true, false},
		{"cut", inCell("overflow: hidden; text-overflow: ellipsis"), false, true},
		{"in closed details", `<details><summary>more</summary>NAME</details>`, false, true},
	} {
		page := strings.Replace(c.row, "NAME", names[0], 1) + strings.Replace(c.row, "NAME", names[1], 1)
		b.Open("data:text/html,"+url.PathEscape(page), Widths()[1])
		if got := b.overlaps(); (len(got) > 0) != c.overlap {
			t.Errorf("%s: overlaps = %q, want any: %t", c.name, got, c.overlap)
		}
		if got := b.lookalikes(names); (len(got) > 0) != c.similar {
			t.Errorf("%s: lookalikes = %q, want any: %t", c.name, got, c.similar)
		}
	}
}
