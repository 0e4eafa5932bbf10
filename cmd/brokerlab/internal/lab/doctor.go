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
	"github.com/brokerlab/brokerlab/internal/kernel"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/netlab"
)

// NewDoctor returns the command brokerlab doctor.
func NewDoctor(env cli.Env) *cobra.Command {
	var f cli.Format
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check which kernel features are available",
		Long: `Check each kernel feature that brokerlab can use. For a missing one, show what needs it and how to enable it.

Features are tested by using them, not by kernel version: BPF programs, sockets, namespaces and a TUN device are created
and removed again. A missing feature affects only what needs it. Without privileges, for example, connections are counted
from the socket table and labelled as lower bounds. To turn off features other than links, list them in the environment
variable ` + kernel.EnvOff + `, separated by commas.

Exit status: 0 if everything works, 3 if something is missing.`,
		Example: `  brokerlab doctor
  brokerlab doctor --format json
  ` + kernel.EnvOff + `=seeding brokerlab doctor`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runDoctor(c.Context(), env, f) },
	}
	cli.AddFormat(c, &f)
	return c
}

// Finding is one feature in the JSON document.
type Finding struct {
	Feature string `json:"feature"`
	Works   bool   `json:"works"`
	For     string `json:"for"`
	Missing string `json:"missing,omitempty"` // what does not work
	Get     string `json:"get,omitempty"`     // how to get it
}

// Diagnosis is the JSON document.
type Diagnosis struct {
	Accounting string    `json:"accounting"` // how connections are counted here: full, sock_diag or unavailable
	Features   []Finding `json:"features"`
}

func (d Diagnosis) works(f kernel.Feature) bool {
	return slices.ContainsFunc(d.Features, func(one Finding) bool { return one.Feature == string(f) && one.Works })
}

func runDoctor(ctx context.Context, env cli.Env, f cli.Format) error {
	off, err := kernel.FromEnv()
	if err != nil {
		return cli.NotRun(err)
	}
	d, degraded := diagnose(append(kernel.Probe(ctx, off), probeLinks()))
	if f == cli.FormatJSON {
		err = cli.PrintJSON(env.Stdout, d)
	} else {
		err = printDiagnosis(env.Stdout, d)
	}
	if err != nil {
		return err
	}
	if degraded {
		return &cli.ExitError{Code: cli.StatusDegraded}
	}
	return nil
}

// probeLinks tries what a subnet with a link needs.
func probeLinks() kernel.Status {
	s := kernel.Status{Feature: "links", Serves: "delay, loss and idle timeouts on a lab's subnets", Err: netlab.ProbeLinks()}
	if s.Err != nil {
		s.Get = "run as root on a kernel with CONFIG_TUN (modprobe tun); in a container, add --device /dev/net/tun"
	}
	return s
}

func diagnose(statuses []kernel.Status) (d Diagnosis, degraded bool) {
	for _, s := range statuses {
		one := Finding{Feature: string(s.Feature), Works: s.Err == nil, For: s.Serves, Get: s.Get}
		if s.Err != nil {
			one.Missing, degraded = s.Err.Error(), true
		}
		d.Features = append(d.Features, one)
	}
	switch {
	case d.works(kernel.Accounting) && d.works(kernel.Cgroup2):
		d.Accounting = "full"
	case d.works(kernel.SockDiag):
		d.Accounting = "sock_diag"
	default:
		d.Accounting = "unavailable"
	}
	return d, degraded
}

// servesWidth is how wide the last column of the diagnosis is, so that a line fits a terminal.
const servesWidth = 75

func printDiagnosis(w io.Writer, d Diagnosis) error {
	var text strings.Builder
	rows := [][]string{{"FEATURE", "STATE", "FOR"}}
	for _, f := range d.Features {
		state := "works"
		if !f.Works {
			state = "missing"
		}
		for i, line := range strings.Split(textfmt.Fold(f.For, servesWidth), "\n") {
			if i > 0 {
				f.Feature, state = "", ""
			}
			rows = append(rows, []string{f.Feature, state, line})
		}
	}
	textfmt.Columns(&text, rows, 0)
	for _, f := range d.Features {
		if !f.Works {
			fmt.Fprintf(&text, "\n%s\n  %s\n",
				textfmt.Fold(f.Feature+": "+f.Missing, textfmt.HelpWidth), strings.ReplaceAll(textfmt.Fold(f.Get, textfmt.HelpWidth-2), "\n", "\n  "))
		}
	}
	fmt.Fprintf(&text, "\nConnections are counted here by: %s\n", countedBy()[d.Accounting])
	switch {
	case d.works(kernel.Accounting) && !d.works(kernel.Cgroup2):
		text.WriteString("Brokers and labs that are started here are still counted exactly, by BPF programs.\n")
	case d.works(kernel.Accounting) && !d.works(kernel.Seeding):
		text.WriteString("Connections that were open before counting began are taken from the socket table, as lower bounds.\n")
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// countedBy says in words what a mode of the kernel's count is.
func countedBy() map[string]string {
	return map[string]string{
		broker.KernelModeFull:     "BPF programs, exactly",
		broker.KernelModeSockDiag: "polling the socket table, as lower bounds",
		"unavailable":             "nothing",
	}
}
