//go:build linux

package lab

import (
	"cmp"
	"context"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
)

func newLabList(env cli.Env) *cobra.Command {
	var f cli.Format
	c := &cobra.Command{
		Use:   "list",
		Short: "List the labs on this machine",
		Long: `List the labs on this machine, with their state, nodes, number of subnets and start time. lab inspect shows the details
of one lab.`,
		Example: "  sudo brokerlab lab list\n  sudo brokerlab lab list --format json",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return labList(c.Context(), env, f) },
	}
	cli.AddFormat(c, &f)
	return c
}

// jsonLab is one lab in the output of lab list --format json. Fields may be empty or null while the lab is being built
// or removed.
type jsonLab struct {
	Name    string   `json:"name"`
	State   string   `json:"state"` // building, up, failed or ownerless
	Nodes   []string `json:"nodes"`
	Subnets []string `json:"subnets"`
	Since   *string  `json:"since"`
	Folder  string   `json:"folder"`
	Error   string   `json:"error,omitempty"`
}

func labList(ctx context.Context, env cli.Env, f cli.Format) error {
	if err := netlab.Privileges(); err != nil {
		return err
	}
	all, err := inspectAll(ctx)
	if err != nil {
		return err
	}
	if f != cli.FormatJSON {
		return printLabs(env.Stdout, all)
	}
	labs := make([]jsonLab, len(all))
	for i, st := range all {
		labs[i] = jsonLab{Name: st.Name, State: st.State, Nodes: nodeNames(st), Subnets: []string{}, Folder: st.Folder, Error: st.Error}
		for j := range st.Subnets {
			labs[i].Subnets = append(labs[i].Subnets, st.Subnets[j].Name)
		}
		if !st.Since.IsZero() {
			labs[i].Since = textfmt.Timestamp(st.Since.UnixMilli())
		}
	}
	return cli.PrintJSON(env.Stdout, labs)
}

// inspectAll returns the status of every lab on this machine. A lab that cannot be opened is returned as ownerless,
// with the error.
func inspectAll(ctx context.Context) ([]*netlab.Status, error) {
	names, err := netlab.List(netlab.Options{})
	if err != nil {
		return nil, err
	}
	statuses := make([]*netlab.Status, 0, len(names))
	for _, name := range names {
		lab, err := netlab.Open(name, netlab.Options{})
		if err != nil { // the lab is being built or removed, or was killed at the very start of its build
			statuses = append(statuses, &netlab.Status{Name: name, State: netlab.LabOwnerless, Error: err.Error()})
			continue
		}
		st, err := target.Inspect(ctx, lab)
		if err != nil {
			return nil, err
		}
		statuses = append(statuses, st)
	}
	return statuses, nil
}

// printLabs prints a table with a row for each lab.
func printLabs(w io.Writer, statuses []*netlab.Status) error {
	if len(statuses) == 0 {
		_, err := io.WriteString(w, "No lab is up.\n")
		return err
	}
	rows := [][]string{{"LAB", "STATE", "NODES", "SUBNETS", "SINCE"}}
	const nodesColumn = 2 // the column that is truncated if the table is too wide
	for _, st := range statuses {
		since := textfmt.Unknown
		if !st.Since.IsZero() {
			since = st.Since.Format(time.DateTime)
		}
		rows = append(rows, []string{
			st.Name, st.State, cmp.Or(strings.Join(nodeNames(st), " "), textfmt.Unknown), strconv.Itoa(len(st.Subnets)), since,
		})
	}
	return textfmt.PrintTable(w, rows, nodesColumn)
}

func nodeNames(st *netlab.Status) []string {
	names := make([]string, len(st.Nodes))
	for i := range st.Nodes {
		names[i] = st.Nodes[i].Name
	}
	return names
}
