package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// Logs are the values of --log.
type Logs []string

// AddLogs adds the repeatable flag --log. kind says which logs the command reads.
func AddLogs(c *cobra.Command, l *Logs, kind string) {
	c.Flags().StringArrayVar((*[]string)(l), "log", nil, "Kafka's "+kind+" log: a `FILE`, a directory, a quoted pattern or - for stdin, "+
		"optionally after NODE= with a node ID; may be compressed (repeatable)")
}

// RefuseAmong returns an error if one of a command's arguments is a log, as after the shell has expanded a pattern.
func (l Logs) RefuseAmong(args []string) error {
	for _, arg := range args {
		if kafkalog.IsLog(arg, l) {
			return NotRun(fmt.Errorf("%s is a log, which belongs after --log. For several files, give their directory or quote the pattern: "+
				"--log 'kafka-authorizer.log*'", textfmt.Printable(arg)))
		}
	}
	return nil
}

// Read reads the logs with progress, and warns about lines that it did not understand. Its errors have [StatusNotRun].
func (l Logs) Read(ctx context.Context, env Env) (*kafkalog.Log, error) {
	return l.read(ctx, env, kafkalog.Options{})
}

// ReadDenials is [Logs.Read] for a command that needs no log at DEBUG.
func (l Logs) ReadDenials(ctx context.Context, env Env) (*kafkalog.Log, error) {
	return l.read(ctx, env, kafkalog.Options{NeedsOnlyDenials: true})
}

func (l Logs) read(ctx context.Context, env Env, o kafkalog.Options) (*kafkalog.Log, error) {
	progress := NewProgress(env.Stderr)
	o.Progress = progress.Set
	log, err := kafkalog.Read(ctx, l, env.Stdin, o)
	progress.Stop()
	if err != nil {
		return nil, NotRun(err)
	}
	if log.NotUnderstood > 0 {
		Noting(env.Stderr)("warning: left out " + textfmt.Plural(log.NotUnderstood, "log line") + ", starting with:\n  " + strings.Join(log.Examples, "\n  "))
	}
	if len(log.Skipped) > 0 {
		Noting(env.Stderr)("skipped, because they are not logs: " + textfmt.Printable(strings.Join(log.Skipped, ", ")))
	}
	return log, nil
}

// PrintFailedLogins prints each cause with its remedy and its most frequent addresses.
func PrintFailedLogins(out io.Writer, failures []kafkalog.FailedLogin) {
	const most = 20 // causes, and addresses of each
	const allRows = " (connections clients --log --format json has all)\n"
	var causes []string
	byCause := map[string][]kafkalog.FailedLogin{}
	for _, f := range failures {
		if byCause[f.Cause] == nil {
			causes = append(causes, f.Cause)
		}
		byCause[f.Cause] = append(byCause[f.Cause], f)
	}
	for _, cause := range causes[:min(len(causes), most)] {
		rows := byCause[cause]
		label := "failed login    "
		if rows[0].Limit != "" {
			label = "refused         "
		}
		fmt.Fprint(out, textfmt.Hanging(label, textfmt.Printable(cause)))
		for _, f := range rows[:min(len(rows), most)] {
			fmt.Fprint(out, textfmt.Hanging("  from          ", failureText(f)))
		}
		if len(rows) > most {
			fmt.Fprintf(out, "  from          %d more"+allRows, len(rows)-most)
		}
		fmt.Fprintln(out, textfmt.Hanging("  remedy        ", rows[0].Remedy))
	}
	if len(causes) > most {
		fmt.Fprint(out, textfmt.Plural(len(causes)-most, "more cause"), allRows)
	}
}

func failureText(f kafkalog.FailedLogin) string {
	text := "unknown addresses"
	if f.Address.IsValid() {
		text = textfmt.Printable(f.Address.String())
	}
	if f.Port > 0 {
		text += fmt.Sprint(" to port ", f.Port)
	}
	text += ", " + textfmt.Plural(f.Count, "time")
	if f.Last != "" {
		text += ", last at " + f.Last
	}
	return text
}
