package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// outage is how a watch prints a sample that no broker answered.
type outage struct {
	format   Format
	document func(queryErr error) any
}

// Outlast makes Run go on while no broker responds, once a sample has succeeded. document returns the JSON of such a sample.
func (w *Watcher) Outlast(format Format, document func(queryErr error) any) {
	w.outage = &outage{format, document}
}

// FailedSample is the JSON document of a sample that no broker answered. It has no counts, because they are unknown.
func FailedSample(queryErr error) any {
	return struct {
		Time   time.Time   `json:"time"`
		Error  string      `json:"error"`
		Errors []JSONError `json:"errors"`
	}{time.Now().UTC(), queryErr.Error(), JSONErrors(queryErr)}
}

// showOutage prints a sample that no broker answered. The first of a series is also reported on standard error.
func (w *Watcher) showOutage(queryErr error, first bool) error {
	var causes []string
	for line := range strings.SplitSeq(queryErr.Error(), "\n") {
		causes = append(causes, textfmt.Printable(line))
	}
	cause := strings.Join(causes, "; ")
	if first {
		if _, err := fmt.Fprintf(w.Env.Stderr, "brokerlab: no broker responds: %s\n", cause); err != nil {
			return err
		}
	}
	switch {
	case w.outage.format == FormatJSON:
		return PrintJSONLine(w.Env.Stdout, w.outage.document(queryErr))
	case IsTerminal(w.Env.Stdout):
		return w.draw(time.Now().UTC().Format(time.RFC3339)+"  no broker responds; still trying\n\n"+textfmt.Fold(cause, textfmt.HelpWidth), nil)
	}
	return nil
}
