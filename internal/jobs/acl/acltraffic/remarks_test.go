package acltraffic_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/acltraffic"
)

func TestRemarksThatDifferOnlyInThePrincipalShareALine(t *testing.T) {
	for name, c := range map[string]struct {
		principals int
		example    string // WHO stands for the principal
		lines      int
	}{
		"without an example":   {2000, "", 1},
		"with the same one":    {6, "orders", 1},
		"with an ACL of each":  {6, "ALLOW WHO from *: ALTER on CLUSTER", 1},
		"with a topic of each": {6, "WHO.orders", 6},
		"of few principals":    {5, "orders", 5},
	} {
		t.Run(name, func(t *testing.T) {
			remarks := acltraffic.Remarks{}
			var principals []string
			for i := range c.principals {
				principals = append(principals, fmt.Sprintf("User:app%04d", i))
				remarks.Add(principals[i], strings.ReplaceAll(c.example, "WHO", principals[i]), "a cause")
			}
			lines := remarks.GroupedLines()
			if len(lines) != c.lines {
				t.Errorf("GroupedLines() has %d lines, want %d", len(lines), c.lines)
			}
			text := strings.Join(lines, "\n")
			if i := slices.IndexFunc(principals, func(p string) bool { return !strings.Contains(text, p) }); i >= 0 {
				t.Errorf("GroupedLines() does not name %s", principals[i])
			}
		})
	}
}

func TestRemarksThatNobodySharesKeepTheirLines(t *testing.T) {
	remarks := acltraffic.Remarks{}
	remarks.Add("", "", "a cause")
	remarks.Add("User:z", "payments", "a cause")
	want := remarks.Lines()
	for i := range 6 {
		remarks.Add(fmt.Sprint("User:app", i), "", "a cause")
	}
	if got := remarks.GroupedLines(); len(got) != 3 || got[0] != want[0] || got[2] != want[1] {
		t.Errorf("GroupedLines() = %q, want %q around one shared line", got, want)
	}
}
