package textfmt

import "testing"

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
