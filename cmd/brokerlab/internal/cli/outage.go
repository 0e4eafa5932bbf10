package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// outage is how a watch prints a sample that no broker answered.
type outage struct {
	format   Format
	document func(queryErr error) any
}

// Outlast makes Run keep sampling through an outage, in which no broker responds, provided that an earlier sample got a
// response. With the JSON format, Run prints the result of failedSampleJSON for each sample of the outage.
func (w *Watcher) Outlast(format Format, failedSampleJSON func(queryErr error) any) {
	w.outage = &outage{format, failedSampleJSON}
}

// FailedSample returns the JSON document for a sample to which no broker responded. It has the time and the errors, but
// no counts, because they are unknown.
func FailedSample(queryErr error) any {
	return struct {
		Time   time.Time   `json:"time"`
		Error  string      `json:"error"`
		Errors []JSONError `json:"errors"`
	}{time.Now().UTC(), queryErr.Error(), JSONErrors(queryErr)}
}

// showOutage shows a sample to which no broker responded, as a JSON line or on the terminal screen. Text output that is
// not a terminal gets nothing. If startsOutage is set, it also reports the cause on standard error.
func (w *Watcher) showOutage(queryErr error, startsOutage bool) error {
	var causes []string
	for line := range strings.SplitSeq(queryErr.Error(), "\n") {
		causes = append(causes, textfmt.Printable(line))
	}
	cause := strings.Join(causes, "; ")
	if startsOutage {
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
