package browsertest

import (
	_ "embed"
	"encoding/json"
	"fmt"
)

//go:embed text.js
var textScript string

// CheckNoOverlap fails the test if a text of the page lies under another text, or runs out of its table cell.
// Text inside a closed details element is not checked.
func (b *Browser) CheckNoOverlap(page string) {
	b.t.Helper()
	b.report(page, b.overlaps())
}

// CheckDistinct fails the test if the page lacks one of the names, or cuts two of them so that they look the same.
// Text that a reader can scroll to counts as shown. A tooltip does not.
func (b *Browser) CheckDistinct(page string, names ...string) {
	b.t.Helper()
	b.report(page, b.lookalikes(names))
}

func (b *Browser) overlaps() []string {
	b.t.Helper()
	return Eval[[]string](b, textScript+".overlaps()")
}

func (b *Browser) lookalikes(names []string) []string {
	b.t.Helper()
	list, err := json.Marshal(names)
	if err != nil {
		b.t.Fatal(err)
	}
	return Eval[[]string](b, fmt.Sprintf("%s.lookalikes(%s)", textScript, list))
}

func (b *Browser) report(page string, problems []string) {
	b.t.Helper()
	const maxShown = 5
	for _, problem := range problems[:min(len(problems), maxShown)] {
		b.t.Errorf("%s, %d pixels wide: %s (problems: %d)", page, Eval[int](b, "innerWidth"), problem, len(problems))
	}
}
