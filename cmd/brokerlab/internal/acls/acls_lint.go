package acls

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/acl/audit"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/kafkatools"
	"github.com/brokerlab/brokerlab/internal/acltools/aclexplain"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// findingsPerKind is how many findings of one kind the text output shows without --all.
const findingsPerKind = 10

type aclsLintOptions struct {
	aclSource

	dualStack bool
	all       bool
	format    cli.Format
}

func newACLsLint(env cli.Env) *cobra.Command {
	var o aclsLintOptions
	c := &cobra.Command{
		Use:   "lint [FILE …]",
		Short: "Find ACLs that never match, have no effect or are misleading",
		Long: `Find ACLs that never match, have no effect or are misleading, and show what to write instead. The ACLs come from a
cluster or from files (- is standard input). It reports:

- hosts that never match: host names, globs, IPv6 addresses that Java prints differently, invalid ranges, and CIDR ranges on
Kafka before 4.4
- ranges that are not what they look like, and exact hosts that fold into fewer ranges
- principals that no client can have, by the listeners and mapping rules in --properties
- names that no topic can have or that look like globs, and operations that a resource does not have
- duplicates, ACLs without effect, and an ALLOW that a wider DENY hides
- ACLs for IPv4 only, with --dual-stack or if --properties has a listener on every address

The text output shows 10 findings of each kind; --all and --format json show all. The redundant DESCRIBE that kafka-acls.sh adds
for --producer and --consumer gets one remark, which is not a finding.

Exit status: 0 no findings, 1 findings, 2 the ACLs cannot be read.`,
		Example: withExampleFiles(`  brokerlab acls lint acls.txt || true
  brokerlab acls lint acls.txt --kafka-version 3.9.1 --format json || true`),
		RunE: func(c *cobra.Command, _ []string) error {
			return cli.DefaultStatus(cli.StatusNotRun, o.run(c.Context(), env))
		},
	}
	c.Flags().BoolVar(&o.dualStack, "dual-stack", false, "clients may connect over IPv6 as well as IPv4")
	c.Flags().BoolVar(&o.all, "all", false, "show every finding, not only the first 10 of each kind")
	addACLSource(c, &o.aclSource)
	cli.AddFormat(c, &o.format)
	return c
}

// jsonFinding is a finding of --format json.
type jsonFinding struct {
	Code    string            `json:"code"`
	File    string            `json:"file,omitempty"`
	Line    int               `json:"line,omitempty"` // of the file
	Rule    kafkatools.ACLRow `json:"rule"`
	Text    string            `json:"text"`
	Instead string            `json:"instead,omitempty"`
	Remark  bool              `json:"remark,omitempty"` // does not affect the exit status
}

func (o *aclsLintOptions) run(ctx context.Context, env cli.Env) error {
	s, err := o.load(ctx, env)
	if err != nil {
		return err
	}
	var result aclexplain.LintResult
	err = withProgress(ctx, env, "ACLs checked", func(tell func(done, of int)) error {
		result = aclexplain.Lint(s, o.dualStack, tell)
		return nil
	})
	if err != nil {
		return err
	}
	notes := env.Stdout
	if o.format == cli.FormatJSON {
		rows := make([]jsonFinding, len(result.Findings))
		for i, f := range result.Findings {
			e := s.Entries[f.Rule]
			rows[i] = jsonFinding{string(f.Code), e.File, e.Line, aclRowOf(e.Binding), f.Text, f.Instead, f.Code.IsRemark()}
		}
		notes, err = env.Stderr, cli.PrintJSON(env.Stdout, rows)
	} else {
		err = o.printFindings(env.Stdout, s, result)
	}
	if err == nil && result.VersionNote != "" {
		err = textfmt.PrintHanging(notes, "", result.VersionNote)
	}
	if err == nil && result.Count() > 0 {
		return cli.Failed(nil)
	}
	return err
}

func (o *aclsLintOptions) printFindings(w io.Writer, s *aclsource.Setup, result aclexplain.LintResult) error {
	var rows []textRow
	counts := map[audit.Code]int{}
	omitted, previous := 0, -1
	for _, f := range result.Findings {
		if f.Code.IsRemark() {
			continue
		}
		counts[f.Code]++
		if counts[f.Code] > findingsPerKind && !o.all {
			omitted++
			continue
		}
		if f.Rule != previous {
			rows = append(rows, textRow{"", s.Entries[f.Rule].Text()})
		}
		previous = f.Rule
		rows = append(rows, textRow{"    " + textfmt.Pad(string(f.Code), 16), textfmt.Shown(f.Text)})
		if f.Instead != "" {
			rows = append(rows, textRow{"    " + textfmt.Pad("instead", 16), textfmt.Shown(f.Instead)})
		}
	}
	for _, f := range result.Findings {
		if f.Code.IsRemark() {
			rows = append(rows, textRow{"", s.Entries[f.Rule].Text()}, textRow{"    " + textfmt.Pad("remark", 16), f.Text})
		}
	}
	rows = append(rows, textRow{"", fmt.Sprintf("Findings: %d in %s.", result.Count(), textfmt.Plural(len(s.ACLs), "ACL"))})
	if omitted > 0 {
		var kinds []string
		for _, code := range slices.Sorted(maps.Keys(counts)) {
			kinds = append(kinds, fmt.Sprintf("%d %s", counts[code], code))
		}
		rows = append(rows, textRow{"By kind: ", strings.Join(kinds, ", ") + "."},
			textRow{"", fmt.Sprintf("Only the first %d of each kind are shown: --all or --format json shows the other %d.", findingsPerKind, omitted)})
	}
	return printRows(w, rows)
}
