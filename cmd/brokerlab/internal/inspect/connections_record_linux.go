package inspect

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/recording"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// recordOptions are the flags of brokerlab connections record.
type recordOptions struct {
	connectionsOptions

	output           string
	length, interval time.Duration
}

func addConnectionsRecord(parent *cobra.Command, env cli.Env) {
	var o recordOptions
	c := &cobra.Command{
		Use:   "record (--pid PID | --lab LAB) --output FILE",
		Short: "Record who connects over time, including short connections",
		Long: `Record the connections of brokers on this machine until --for has passed or the command is interrupted. Commands that
read a snapshot also read the file. Needs root and eBPF, which counts every open by client address and listener.

Polls add the principal and software of the connections that they see; Apache Kafka needs --attach for that. The other opens
are unidentified, and acls diff does not pass if anyone loses a permission from their address.

The summary ranks the addresses by the connections that they opened during the recording. Those that were open at
its start have their own column, and are in the file too.

Exit status: 0 if the recording is complete, 1 if it is saved but incomplete, 2 if nothing is saved.`,
		Example: "  sudo brokerlab connections record --lab quickstart --for 3s --output recording.json",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return cli.DefaultStatus(cli.StatusNotRun, o.run(c.Context(), env))
		},
	}
	f := c.Flags()
	f.IntSliceVar(&o.PIDs, "pid", nil, "record the Apache Kafka process with this `ID`; repeatable")
	addAttach(c, &o.Selection)
	f.StringVar(&o.Lab, "lab", "", "record the brokers of this running `lab` (name or file)")
	f.StringSliceVar(&o.Nodes, "node", nil, "with --lab, record only the `node` with this name or ID; repeatable")
	f.DurationVar(&o.length, "for", 0, "stop after this `duration` (default: when interrupted)")
	f.DurationVar(&o.interval, "interval", 5*time.Second, "`duration` between polls, at least 1s")
	f.StringVar(&o.output, "output", "", "write the recording to this `file`")
	parent.AddCommand(c)
}

func (o *recordOptions) run(ctx context.Context, env cli.Env) error {
	switch {
	case (o.Lab == "") == (len(o.PIDs) == 0) || o.Lab == "" && len(o.Nodes) > 0 || o.output == "" || o.output == "-":
		return cli.Usage("give --output FILE, and either --pid PID or --lab LAB; --node needs --lab")
	case o.length < 0 || o.interval < time.Second:
		return cli.Usage(fmt.Sprintf("--for (%v) must not be negative, and --interval (%v) must be at least 1s", o.length, o.interval))
	}
	o.Kafka, o.PollInterval, o.Progress = target.KafkaProcesses, o.interval, cli.Showing(env.Stderr)
	defer o.Close()
	if err := errors.Join(cli.CheckOutputPath("--output", o.output), cli.CheckNotInput("--output", o.output, nil, o.Lab), o.Resolve(ctx)); err != nil {
		return err
	}
	source := o.source(env)
	if o.Servers != "" {
		cluster, err := o.Open(env)
		if err != nil {
			return err
		}
		defer cluster.Kgo.Close()
		source.Call = cluster.CallAdmin
	}
	interrupt.Catch()
	progress := cli.NewProgress(env.Stderr)
	r, err := recording.Record(ctx, source, cmp.Or(o.length, math.MaxInt64), o.interval, func(d time.Duration) { progress.Set("recorded for " + textfmt.Age(d)) })
	progress.Stop()
	if err != nil {
		return err
	}
	list := jsonList[any]{Connections: mapSlice(r.Rows, func(row *recording.Row) any { return row }), Errors: cli.JSONErrors(r.Gap), Coverage: r.Coverage, Recording: true}
	list.Processes = mapSlice(r.Kafka, jsonKafkaProcessOf)
	var content bytes.Buffer
	_ = cli.PrintJSON(&content, list) // plain values, into memory
	if err := cli.WriteOutput("--output", o.output, content.Bytes()); err != nil {
		return err
	}
	top := [][]string{{"ADDRESS", "NODE", "PORT", "NEW OPENS", "OPEN AT START", "PRINCIPAL"}}
	for _, row := range r.Rows[:min(len(r.Rows), 10)] {
		cells := strings.Fields(fmt.Sprint(row.ClientAddress, row.NodeID, row.LocalPort, row.NewOpens(),
			row.OpenAtStart))
		top = append(top, append(cells, textfmt.Printable(cmp.Or(row.Principal, "unidentified"))))
	}
	rows := textfmt.Plural(len(r.Rows), "row")
	source.Note(fmt.Sprintf("saved %s in %s; those with the most new opens:", rows, o.output))
	if _ = textfmt.PrintTable(env.Stderr, top, 5); r.Gap != nil { // the terminal may have hung up
		return cli.Failed(errors.New("the recording is saved, but incomplete"))
	}
	return nil
}
