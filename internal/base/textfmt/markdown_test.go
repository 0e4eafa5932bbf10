package textfmt

import (
	"strings"
	"testing"
)

func TestMarkdownKeepsUsersTextInert(t *testing.T) {
	for text, want := range map[string]string{
		`It isn't "new" (since 4.4).`:    `It isn't "new" (since 4.4).`,
		"ask @team, see #12 or GH-12.":   "ask `@team`, see `#12` or `GH-12`.",
		"www.example.com [a](b) :smile:": "`www.example.com` `[a](b)` `:smile`:",
		"<img src=x> *a* $b$":            "`<img` `src=x>` `*a*` `$b$`",
		"a\n# b":                         "`a\\n#` b",
		"a`b a\\|b":                      "<code>a&#96;b</code> <code>a&#92;&#124;b</code>",
	} {
		if got := MarkdownText(text); got != want {
			t.Errorf("MarkdownText(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestMarkdownTableIsCutToRowsAndBytes(t *testing.T) {
	rows := [][]string{{"Principal", "Why"}, {"User:a b", "see @b"}, {"", "none"}, {"c", strings.Repeat("long ", 500)}}
	const start = "| Principal | Why |\n|---|---|\n| `User:a b` | see `@b` |\n"
	if got, want := MarkdownTable(rows, 1, 1000, 0), start+"\n2 more not shown.\n\n"; got != want {
		t.Errorf("one row = %q, want %q", got, want)
	}
	if got, want := MarkdownTable(rows, 9, 200, 0), start+"|  | none |\n\n1 more not shown.\n\n"; got != want {
		t.Errorf("200 bytes = %q, want %q", got, want)
	}
	if got := MarkdownTable(rows, 3, 1000, 0); strings.Contains(got, "more") || !strings.Contains(got, "…") {
		t.Errorf("three rows = %q, want all rows and a shortened cell", got)
	}
}
