package cli

import (
	"io"
	"regexp"
)

var betweenBreaks = regexp.MustCompile(`[^\n\t]+`)

// ShownLines is [Shown] for a text that keeps its line breaks and tabs.
func ShownLines(text string) string { return betweenBreaks.ReplaceAllStringFunc(text, Shown) }

// Escaping returns w, or for a terminal a writer that applies [ShownLines] to each write. Scripts get the bytes unchanged.
func Escaping(w io.Writer) io.Writer {
	if IsTerminal(w) {
		return escaper{w}
	}
	return w
}

type escaper struct{ w io.Writer }

func (e escaper) Write(text []byte) (int, error) {
	if _, err := io.WriteString(e.w, ShownLines(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}
