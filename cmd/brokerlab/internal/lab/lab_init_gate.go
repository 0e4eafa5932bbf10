//go:build linux

package lab

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/outfile"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/reproduce"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/gatefile"
)

// fromProperties writes the scenario of --properties alone.
func (o *labInitOptions) fromProperties(env cli.Env) error {
	source := gatefile.Source{
		Properties: o.source.Properties, Service: o.source.Service, Overrides: o.source.Overrides,
		Name: cmp.Or(o.name, nameFromFile(cmp.Or(o.output, "gate"))),
	}
	if outfile.IsStream(source.Properties) {
		return fmt.Errorf("--properties %s is not a regular file: the scenario refers to it, so save it first", source.Properties)
	}
	if !outfile.IsStream(o.output) {
		source.Path = o.output
	}
	progress := cli.NewProgress(env.Stderr)
	progress.Set("checking " + textfmt.Printable(source.Properties))
	gate, err := gatefile.New(source)
	progress.Stop()
	if err != nil {
		return err
	}
	err = o.write(env, []reproduce.File{{Name: filepath.Base(o.output), Content: gate.Text}})
	if err != nil {
		return err
	}
	printWarnings(env, gate.Warnings)
	addNotes(env.Stderr, gate.Notes)
	if source.Path == "" {
		return nil
	}
	_, err = fmt.Fprintf(env.Stdout, "%s: made-up producers and consumers on %s\n\nEdit their counts, then run it:  brokerlab run %s\n",
		textfmt.Printable(o.output), strings.Join(gate.Listeners, ", "), shellPath(o.output))
	return err
}
