package textfmt

import "testing"

func TestShellQuoteQuotesWhatAnyShellWouldExpand(t *testing.T) {
	for text, want := range map[string]string{"": "''", "a=b": "a=b", "=ls": "'=ls'", "~": "'~'", "it's": `'it'\''s'`} {
		if got := ShellQuote(text); got != want {
			t.Errorf("ShellQuote(%q) = %s, want %s", text, got, want)
		}
	}
}
