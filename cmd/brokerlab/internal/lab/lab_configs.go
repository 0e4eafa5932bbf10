//go:build linux

package lab

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/labconfig"
	"github.com/brokerlab/brokerlab/internal/scenariofile"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// checkConfigs prints the warnings about the node names and broker properties of a lab to standard error. Properties that a
// broker would refuse are an error with exit status 2.
func checkConfigs(env cli.Env, lab *topology.Lab) error {
	warnings, err := labconfig.Check(lab)
	return showFindings(env, lab, warnings, err)
}

// checkFile is checkConfigs, and for a file with steps also refuses what no run could use.
func checkFile(env cli.Env, path string, lab *topology.Lab) error {
	if lab.Scenario == nil || len(lab.Scenario.Steps) == 0 {
		return checkConfigs(env, lab)
	}
	warnings, err := labconfig.Check(lab)
	if err != nil {
		return showFindings(env, lab, warnings, err)
	}
	planned, err := scenariofile.Validate(path, lab)
	for _, w := range planned {
		if !slices.Contains(warnings, w) {
			warnings = append(warnings, w)
		}
	}
	if err != nil {
		warnings = nil // the error repeats those that matter
	}
	return showFindings(env, lab, warnings, err)
}

func showFindings(env cli.Env, lab *topology.Lab, warnings []string, err error) error {
	for _, w := range append(lab.NameWarnings(), warnings...) {
		fmt.Fprintf(env.Stderr, "brokerlab: warning: %s\n", textfmt.Shown(w))
	}
	if err != nil {
		return cli.NotRun(fmt.Errorf("lab file cannot be used:\n%w", err))
	}
	return nil
}
