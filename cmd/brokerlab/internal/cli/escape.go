package cli

import (
	"io"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Escaping returns w, or for a terminal a writer that applies [ShownLines] to each write. Scripts get the bytes unchanged.
func Escaping(w io.Writer) io.Writer {
	if IsTerminal(w) {
		return escaper{w}
	}
	return w
}

type escaper struct{ w io.Writer }

func (e escaper) Write(text []byte) (int, error) {
	if _, err := io.WriteString(e.w, textfmt.ShownLines(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}
