package report_test

import (
	"testing"

	"github.com/chromedp/chromedp"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/browsertest"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func TestASearchFieldHidesTheRowsWithoutItsText(t *testing.T) {
	g := NewWithT(t)
	page := report.Page{Title: "users", Sections: []report.Section{{
		Search: &report.Search{Label: "Find", Note: "rows are hidden"},
		Tables: []report.Table{{Columns: []string{"user", "topic"}, Rows: [][]string{{"Alice", "orders"}, {"bob", "<script>x</script>"}}}},
	}}}
	b := browsertest.Start(t)
	b.Open(save(t, &page), 400)
	g.Expect(chromedp.Do(b.Context(), chromedp.SendKeys(chromedp.CSS("input"), "aLI"))).To(Succeed())
	g.Expect(eval[string](b, "document.body.innerText")).To(And(ContainSubstring("orders"), Not(ContainSubstring("bob"))))
}
