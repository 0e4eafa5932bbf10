//go:build linux

package lab

import (
	"errors"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/mistakes"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// checkConfigs prints the warnings about the node names and broker properties of a localized lab to standard error. Properties that a
// broker would refuse are an error with exit status 2.
func checkConfigs(env cli.Env, lab *topology.Lab) error {
	warnings, err := checkBrokers(lab)
	printWarnings(env, slices.Concat(lab.NameWarnings(), lab.VarWarnings, warnings))
	if err != nil {
		return cli.NotRun(fmt.Errorf("lab file cannot be used:\n%w", err))
	}
	printUntested(env, labconfig.FindUntested(lab))
	addNotes(env.Stderr, labconfig.StoreNotes(lab))
	return nil
}

func printUntested(env cli.Env, untested labconfig.Untested) {
	for _, note := range untested.Notes() {
		printHanging(env.Stderr, "note: ", textfmt.Printable(note))
	}
	addNotes(env.Stderr, untested.Differences.Lines())
	fmt.Fprint(env.Stderr, untested.Differences.Edits())
}

// checkBrokers is [labconfig.Check] and [aclsource.CheckLab]. Further warnings name the configs that the lab does not
// apply, and the mistakes of config-files.
func checkBrokers(lab *topology.Lab) (warnings []string, err error) {
	warnings, err = labconfig.Check(lab)
	affecting, others := labconfig.Unapplied(lab)
	untested := labconfig.FindUntested(lab)
	warnings = slices.Concat(warnings, affecting, untested.UncheckedReplacements(), untested.Uncompared, others)
	if err == nil { // otherwise they would repeat it
		warnings = append(warnings, mistakes.Find(lab).Lines()...)
	}
	ofACLs, errACLs := aclsource.CheckLab(lab)
	return append(warnings, ofACLs...), errors.Join(err, errACLs)
}

// checkFile checks the broker properties of a lab, and for a file with steps also refuses what no run could use.
func checkFile(path string, lab *topology.Lab) (warnings []string, err error) {
	warnings, err = checkBrokers(netlab.Localize(lab))
	if err != nil || lab.Scenario == nil {
		return warnings, err
	}
	if len(lab.Scenario.Steps) == 0 {
		return append(warnings, path+": the file has clients but no steps: lab up starts no clients, and run refuses the file"), nil
	}
	planned, err := scenariofile.Validate(path, lab)
	if err != nil {
		return nil, err // it repeats the warnings that matter
	}
	for _, w := range planned {
		if !slices.Contains(warnings, w) {
			warnings = append(warnings, w)
		}
	}
	return warnings, nil
}

func printWarnings(env cli.Env, warnings []string) {
	for _, w := range warnings {
		fmt.Fprintf(env.Stderr, "brokerlab: warning: %s\n", textfmt.Printable(w))
	}
}
