package acls

import (
	"fmt"
	"io"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclimpact"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclmigration"
)

// printScript prints the script of --script, or nothing if it is refused. Decisions that differ are no failure here:
// applying them is what the script is for.
func (o *aclsDiffOptions) printScript(env cli.Env, sides aclimpact.Sides, report *diffReport) error {
	migration, err := aclmigration.New(aclmigration.Comparison{
		Sides: sides, Changes: report.changes, DependsOnVersion: report.mayDependOnVersion(),
	})
	if err != nil {
		return fmt.Errorf("no script is printed:\n%s", textfmt.Wrap(err.Error(), "  ", "  ", textfmt.HelpWidth))
	}
	if _, err := io.WriteString(env.Stdout, migration.Script(o.Servers)); err != nil {
		return err
	}
	notes := newWrapped(env.Stderr)
	notes.line("", migration.Summary())
	for _, doubt := range report.doubts {
		notes.line("Not in the script: ", textfmt.Printable(doubt.Text)+".")
	}
	return notes.Flush()
}
