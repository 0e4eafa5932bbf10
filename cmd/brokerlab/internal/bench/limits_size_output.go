//go:build linux

package bench

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
)

// namedSize is the result for one broker. Only a broker of --target has a name.
type namedSize struct {
	Name string `json:"name,omitempty"`
	*connbench.Size
}

func (o *limitsSizeOptions) print(env cli.Env, sizes []namedSize) error {
	if o.format == cli.FormatJSON && !o.comparing {
		return cli.PrintJSON(env.Stdout, sizes[0])
	}
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, map[string][]namedSize{"runs": sizes})
	}
	var text strings.Builder
	for i, z := range sizes {
		if i > 0 {
			text.WriteString("\n")
		}
		z.print(&text)
	}
	if o.comparing {
		text.WriteString("\n")
		textfmt.Columns(&text, sizeComparison(sizes), 0)
	}
	_, err := io.WriteString(env.Stdout, text.String())
	return err
}

// print ends with the config lines, unless there is no proposal or it failed its verification.
func (z namedSize) print(text *strings.Builder) {
	text.WriteString(textfmt.Hanging("target: ", z.target()))
	if len(z.Target.JVMOptions) > 0 {
		text.WriteString(textfmt.Hanging("jvm: ", z.jvmOptions()))
	}
	for _, rows := range [][][]string{z.costRows(), z.boundRows(), z.phaseRows()} {
		if len(rows) > 1 {
			text.WriteString("\n")
			textfmt.Columns(text, rows, 0)
		}
	}
	text.WriteString("\n")
	for _, line := range z.Reasoning {
		text.WriteString(textfmt.Hanging("- ", line))
	}
	for _, line := range z.Unknown {
		text.WriteString(textfmt.Hanging("not measured: ", textfmt.Printable(line)))
	}
	if z.Proposal == 0 {
		reason, log, _ := strings.Cut(z.NoProposal+"\n", "\n")
		text.WriteString(log + textfmt.Hanging("no proposal: ", reason))
		return
	}
	text.WriteString("\n" + textfmt.Hanging("ceiling: ", z.ceiling()))
	text.WriteString(textfmt.Hanging("proposal: ", z.proposal()))
	if z.Caution != "" {
		text.WriteString(textfmt.Hanging("caution: ", z.Caution))
	}
	if v := z.Verification; v != nil {
		for _, line := range v.Log {
			text.WriteString("log: " + line + "\n")
		}
		text.WriteString(textfmt.Hanging("verification "+string(v.Outcome)+": ", v.Text))
	}
	if !z.disproved() {
		text.WriteString("\n" + strings.Join(z.configLines(), "\n") + "\n")
	}
}

func (z namedSize) disproved() bool {
	return z.Verification != nil && z.Verification.Outcome == connbench.VerifyFailed
}

func (z namedSize) inconclusive() bool {
	return z.Proposal == 0 || z.Verification != nil && z.Verification.Outcome == connbench.VerifyInconclusive
}

// configLines returns the proposed configs as lines of server.properties. The connection limit is the last.
func (z namedSize) configLines() []string {
	var lines []string
	for _, key := range slices.Sorted(maps.Keys(z.Configs)) {
		if key != z.Key {
			lines = append(lines, key+"="+z.Configs[key])
		}
	}
	return append(lines, z.Key+"="+z.Configs[z.Key])
}

func (z namedSize) proposal() string {
	return fmt.Sprintf("%s connections, limited by %s, for %s", countText(z.Proposal), z.LimitedBy, z.Load)
}

func (z namedSize) jvmOptions() string {
	return textfmt.Printable(strings.Join(z.Target.JVMOptions, " "))
}

func (z namedSize) target() string {
	if len(z.Target.Servers) == 0 { // it did not start
		return z.Name
	}
	parts := []string{z.Name, z.Target.Protocol + " at " + strings.Join(z.Target.Servers, ", "), z.Target.Processes()}
	if z.Target.MaxHeap > 0 {
		parts = append(parts, "heap "+connbench.FormatSize(float64(z.Target.MaxHeap)))
	}
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}

func (z namedSize) ceiling() string {
	if z.Ceiling == 0 {
		return "not known"
	}
	return fmt.Sprintf("about %s idle connections; what runs out first: %s", countText(z.Ceiling), z.RunsOut)
}

// costRows show the live heap of a JVM, and the resident memory of another broker.
func (z namedSize) costRows() [][]string {
	if len(z.Kinds) == 0 {
		return nil
	}
	rows := [][]string{{"WHAT", "RESIDENT BYTES"}, {"the idle broker", countText(int(z.Base.Resident))}}
	if z.Base.Heap != nil {
		rows = [][]string{{"WHAT", "LIVE HEAP BYTES"}, {"the idle broker", countText(int(*z.Base.Heap))}}
	}
	for _, k := range z.Kinds {
		if k.Heap != nil {
			k.Bytes = *k.Heap
		}
		if k.Kind == "active" { // it sends no records
			k.Kind = "sends Metadata"
		}
		rows = append(rows, []string{"a connection, " + k.Kind, countText(int(k.Bytes))})
	}
	return rows
}

func (z namedSize) boundRows() [][]string {
	rows := [][]string{{"BOUND", "CEILING", "WITH RESERVE", "WHY"}}
	for _, b := range z.Bounds {
		rows = append(rows, []string{b.Name, knownCount(b.Ceiling), countText(b.Connections), b.Why})
	}
	return rows
}

func (z namedSize) phaseRows() [][]string {
	if z.Verification == nil {
		return nil
	}
	rows := [][]string{{"VERIFICATION", "CLIENTS", "ADMITTED", "SERVED", "SECONDS"}}
	for _, p := range z.Verification.Phases {
		rows = append(rows, []string{
			p.Name, countText(p.Clients), countText(p.Admitted), countText(p.Served), fmt.Sprintf("%.1f", p.Seconds),
		})
	}
	return rows
}

func sizeComparison(sizes []namedSize) [][]string {
	rows := [][]string{{"TARGET", "CEILING", "RUNS OUT", "PROPOSAL"}}
	for _, z := range sizes {
		proposal := knownCount(z.Proposal)
		if z.Verification != nil {
			proposal += " (" + string(z.Verification.Outcome) + ")"
		}
		rows = append(rows, []string{z.Name, knownCount(z.Ceiling), z.RunsOut, proposal})
	}
	return rows
}

func countText(n int) string { return humanize.Comma(int64(n)) }

func knownCount(n int) string {
	if n == 0 {
		return textfmt.Unknown
	}
	return countText(n)
}
