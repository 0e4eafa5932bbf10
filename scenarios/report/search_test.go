package report_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

func TestASearchFieldHidesTheRowsWithoutItsText(t *testing.T) {
	g := NewWithT(t)
	page := report.Page{Title: "users", Sections: []report.Section{{
		Search: &report.Search{Label: "Find", Note: "rows are hidden"},
		Tables: []report.Table{{Columns: []string{"user", "topic"}, Rows: [][]string{{"Alice", "orders"}, {"bob", "<script>x</script>"}}}},
	}}}
	html, err := page.HTML()
	g.Expect(err).NotTo(HaveOccurred())
	path := filepath.Join(t.TempDir(), "page.html")
	g.Expect(os.WriteFile(path, html, 0o600)).To(Succeed())
	ctx := browser(t)
	visible := func() (string, error) { return chromedp.Run(ctx, chromedp.Evaluate[string]("document.body.innerText")) }

	g.Expect(chromedp.Do(ctx, chromedp.Navigate("file://"+path))).To(Succeed())
	g.Expect(visible()).To(And(ContainSubstring("Alice"), ContainSubstring("<script>x"), Not(ContainSubstring("rows are hidden"))))
	g.Expect(chromedp.Do(ctx, chromedp.SendKeys(chromedp.CSS("input"), "aLI"))).To(Succeed())
	g.Expect(visible()).To(And(ContainSubstring("orders"), Not(ContainSubstring("bob")), ContainSubstring("rows are hidden")))
	g.Expect(chromedp.Do(ctx, chromedp.SendKeys(chromedp.CSS("input"), "\b\b\b"))).To(Succeed())
	g.Expect(visible()).To(And(ContainSubstring("bob"), Not(ContainSubstring("rows are hidden"))))
}
