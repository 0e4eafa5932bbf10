//go:build linux

package lab

import (
	"fmt"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/labconfig"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// checkConfigs prints the warnings about the node names and broker properties of a lab to standard error. Properties that a
// broker would refuse are an error with exit status 2.
func checkConfigs(env cli.Env, lab *topology.Lab) error {
	warnings, err := labconfig.Check(lab)
	for _, w := range append(lab.NameWarnings(), warnings...) {
		fmt.Fprintf(env.Stderr, "brokerlab: warning: %s\n", textfmt.Shown(w))
	}
	if err != nil {
		return cli.NotRun(fmt.Errorf("lab file cannot be used:\n%w", err))
	}
	return nil
}
