package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
)

// Format is the value of --format.
type Format string

// The values of --format.
const (
	FormatTable    Format = "table"
	FormatJSON     Format = "json"
	FormatMarkdown Format = "markdown" // only with [AddFormatWithMarkdown]
)

// String returns the format's name. Together with Set and Type, it implements pflag.Value.
func (f *Format) String() string { return string(*f) }

// Set parses the flag's value, which must be "table" or "json".
func (f *Format) Set(s string) error {
	if Format(s) == FormatTable || Format(s) == FormatJSON {
		*f = Format(s)
		return nil
	}
	return fmt.Errorf("invalid format %q: use table or json", s)
}

// Type returns the placeholder for the value in --help.
func (*Format) Type() string { return "table|json" }

// AddFormat gives c the flag --format.
func AddFormat(c *cobra.Command, f *Format) {
	*f = FormatTable
	c.Flags().Var(f, "format", "output format")
}

// AddFormatWithMarkdown gives c the flag --format, with markdown beside table and json.
func AddFormatWithMarkdown(c *cobra.Command, f *Format) {
	*f = FormatTable
	c.Flags().Var(markdownFormat{f}, "format", "output format")
}

type markdownFormat struct{ *Format }

func (markdownFormat) Type() string { return "table|json|markdown" }

func (f markdownFormat) Set(s string) error {
	if Format(s) == FormatMarkdown {
		*f.Format = FormatMarkdown
	} else if f.Format.Set(s) != nil {
		return fmt.Errorf("invalid format %q: use table, json or markdown", s)
	}
	return nil
}

// PrintJSON writes v indented, one document.
func PrintJSON(w io.Writer, v any) error { return newJSONEncoder(w, "").Encode(v) }

const jsonIndent = "  "

// newJSONEncoder returns an encoder that indents, and puts margin before each line but the first.
func newJSONEncoder(w io.Writer, margin string) *json.Encoder {
	encoder := json.NewEncoder(JSONWriter{w})
	encoder.SetIndent(margin, jsonIndent)
	return encoder
}

// PrintJSONLine writes v on one line.
func PrintJSONLine(w io.Writer, v any) error { return json.NewEncoder(JSONWriter{w}).Encode(v) }

// JSONWriter passes JSON on with what steers a terminal escaped. Each write must end between JSON values.
type JSONWriter struct{ W io.Writer }

func (j JSONWriter) Write(doc []byte) (int, error) {
	if _, err := j.W.Write(aclfile.EscapeJSON(doc)); err != nil {
		return 0, err
	}
	return len(doc), nil
}

// Refresh clears a terminal and goes to its upper left corner.
const Refresh = "\x1b[H\x1b[2J"

// IsTerminal reports whether w is a terminal. Only output to a terminal may use colours or be redrawn in place.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
