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
