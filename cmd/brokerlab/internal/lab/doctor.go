//go:build linux

package lab

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/lab/doctor"
	"github.com/brokerlab/brokerlab/internal/observe/kernel"
)

// NewDoctor returns the command brokerlab doctor.
func NewDoctor(env cli.Env) *cobra.Command {
	var f cli.Format
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check which kernel features are available",
		Long: `Check each kernel feature that brokerlab can use. For a missing one, show what needs it and how to enable it.

Features are tested by using them, not by kernel version: BPF programs, sockets, a TUN device and a lab with one broker are
created and removed again. A missing feature affects only what needs it. Without privileges, for example, connections are
counted from the socket table and labelled as lower bounds. To turn off features other than links, ipv6 and lab, list them
in the environment variable ` + kernel.EnvOff + `, separated by commas.

Java, Maven and jcmd are listed too. Only Apache Kafka needs them, so they do not change the exit status.

Exit status: 0 if every feature works, 3 if one is missing.`,
		Example: `  brokerlab doctor
  brokerlab doctor --format json
  ` + kernel.EnvOff + `=seeding brokerlab doctor`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runDoctor(c.Context(), env, f) },
	}
	cli.AddFormat(c, &f)
	return c
}

// Finding is the state of one kernel feature or tool in a [Diagnosis].
type Finding struct {
	Feature string `json:"feature"`
	Works   bool   `json:"works"`
	For     string `json:"for"`
	Missing string `json:"missing,omitempty"` // a description of what does not work
	Get     string `json:"get,omitempty"`     // advice on how to get the feature
}

// Diagnosis is the result of brokerlab doctor, and its output with --format json.
type Diagnosis struct {
	// Accounting is how connections are counted on this machine: "full", "sock_diag" or "unavailable".
	Accounting string    `json:"accounting"`
	Features   []Finding `json:"features"`
	Tools      []Finding `json:"tools"` // tools that only Apache Kafka needs
}

func (d Diagnosis) works(f kernel.Feature) bool {
	return slices.ContainsFunc(d.Features, func(one Finding) bool { return one.Feature == string(f) && one.Works })
}

func runDoctor(ctx context.Context, env cli.Env, f cli.Format) error {
	off, err := kernel.FromEnv()
	if err != nil {
		return cli.NotRun(err)
	}
	interrupt.Catch() // it builds a lab
	d := diagnose(doctor.Features(ctx, off), doctor.Tools(ctx))
	if ctx.Err() != nil {
		return cli.NotRun(context.Cause(ctx))
	}
	if f == cli.FormatJSON {
		err = cli.PrintJSON(env.Stdout, d)
	} else {
		err = printDiagnosis(env.Stdout, d)
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(d.Features, func(one Finding) bool { return !one.Works }) {
		return &cli.ExitError{Code: cli.StatusDegraded}
	}
	return nil
}

func findingsOf(statuses []kernel.Status) []Finding {
	var findings []Finding
	for _, s := range statuses {
		one := Finding{Feature: string(s.Feature), Works: s.Err == nil, For: s.Purpose, Get: s.Remedy}
		if s.Err != nil {
			one.Missing = s.Err.Error()
		}
		findings = append(findings, one)
	}
	return findings
}

func diagnose(features, tools []kernel.Status) Diagnosis {
	d := Diagnosis{Features: findingsOf(features), Tools: findingsOf(tools)}
	switch {
	case d.works(kernel.Accounting) && d.works(kernel.Cgroup2):
		d.Accounting = "full"
	case d.works(kernel.SockDiag):
		d.Accounting = "sock_diag"
	default:
		d.Accounting = "unavailable"
	}
	return d
}

// purposeColumnWidth is the width of the FOR column in doctor's table. It is chosen so that a line fits a terminal.
const purposeColumnWidth = 75

func printDiagnosis(w io.Writer, d Diagnosis) error {
	var text strings.Builder
	findings := slices.Concat(d.Features, d.Tools)
	rows := [][]string{{"FEATURE", "STATE", "FOR"}}
	for _, f := range findings {
		state := "works"
		if !f.Works {
			state = "missing"
		}
		for i, line := range strings.Split(textfmt.Fold(f.For, purposeColumnWidth), "\n") {
			if i > 0 {
				f.Feature, state = "", ""
			}
			rows = append(rows, []string{f.Feature, state, line})
		}
	}
	textfmt.Columns(&text, rows, 0)
	for _, f := range findings {
		if !f.Works {
			fmt.Fprintf(&text, "\n%s\n  %s\n",
				textfmt.Fold(f.Feature+": "+f.Missing, textfmt.HelpWidth), strings.ReplaceAll(textfmt.Fold(f.Get, textfmt.HelpWidth-2), "\n", "\n  "))
		}
	}
	fmt.Fprintf(&text, "\nConnections are counted here by: %s\n", accountingDescriptions()[d.Accounting])
	switch {
	case d.works(kernel.Accounting) && !d.works(kernel.Cgroup2):
		text.WriteString("Brokers and labs that are started here are still counted exactly, by BPF programs.\n")
	case d.works(kernel.Accounting) && !d.works(kernel.Seeding):
		text.WriteString("Connections that were open before counting began are taken from the socket table, as lower bounds.\n")
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// accountingDescriptions returns a description for each kernel accounting mode.
func accountingDescriptions() map[string]string {
	return map[string]string{
		broker.KernelModeFull:     "BPF programs, exactly",
		broker.KernelModeSockDiag: "polling the socket table, as lower bounds",
		"unavailable":             "nothing",
	}
}
