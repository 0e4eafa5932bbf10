package textfmt

import (
	"strings"
	"testing"
)

func TestWideCharactersTakeTwoColumns(t *testing.T) {
	if got, want := Pad("注文", 6), "注文  "; got != want {
		t.Errorf("Pad = %q, want %q", got, want)
	}
	if got, want := Truncate("注文サービス", 6), "注文…"; got != want {
		t.Errorf("Truncate = %q, want %q", got, want)
	}
}

func TestWrapIndentsFollowingLinesAndKeepsLongWords(t *testing.T) {
	got := Wrap("one two three /a/very/long/path\n\nend", "- ", "  ", 10)
	if want := "- one two\n  three\n  /a/very/long/path\n\n  end"; got != want {
		t.Errorf("Wrap = %q, want %q", got, want)
	}
}

func TestNearestSuggestsTheFirstWordWithTheFewestEdits(t *testing.T) {
	known := []string{"notes", "nodes", "modes", "SSL"}
	for word, want := range map[string]string{"nodes": "nodes", "node": "nodes", "noxes": "notes", "nodesää": "nodes", "nodes123": "", "ssl": ""} {
		if got := Nearest(word, known, 2); got != want {
			t.Errorf("Nearest(%q) = %q, want %q", word, got, want)
		}
	}
	if got := NearestFold("sSl", known, 0); got != "SSL" {
		t.Errorf("NearestFold(sSl) = %q, want SSL", got)
	}
}

func TestHangingKeepsAllOfALongText(t *testing.T) {
	for _, unit := range []string{"x", "注", "\u0301"} {
		text := strings.Repeat(unit, 2500)
		got := Hanging("", text)
		if first, _, _ := strings.Cut(got, "\n"); strings.ReplaceAll(got, "\n", "") != text || Width(first) > TableWidth {
			t.Errorf("Hanging of 2500 × %q = %q, want the same text in lines of a table's width", unit, got)
		}
	}
}

func BenchmarkHanging20000Names(b *testing.B) {
	text := strings.Repeat("company.domain.events.topic-000000, ", 20_000)
	for b.Loop() {
		Hanging("  describes     ", text)
	}
}
