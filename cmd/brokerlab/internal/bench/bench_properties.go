//go:build linux

package bench

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/labcopy"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
)

// loadProperties makes the broker of --properties, with its connection limits, the base of the brokers to start.
func (o *benchOptions) loadProperties(env cli.Env) error {
	if !o.hasFile() {
		return nil
	}
	config, err := o.readFile(env, &o.benchTarget)
	if err != nil {
		return err
	}
	var names []string
	for _, l := range config.Listeners {
		names = append(names, l.Name)
	}
	o.listener, err = o.pickListener(config, names, o.listener)
	if err != nil {
		return err
	}
	set, err := configset.Parse(o.configs)
	if err != nil {
		return cli.NotRun(err)
	}
	broker, err := labcopy.WithLimits(config, set.Map())
	if err != nil {
		return cli.NotRun(err)
	}
	if err := o.useCopy(config, broker); err != nil {
		return err
	}
	resources := serverconfig.ResourcesOf(config)
	if err := o.useFileJVM(&o.benchProducts, resources); err != nil {
		return cli.NotRun(err)
	}
	printWarnings(env, o.warnings)
	o.noteNotCopied(broker, resources)
	return nil
}

// noteNotCopied says in one entry how the lab's broker differs from the file's.
func (o *benchOptions) noteNotCopied(broker *labcopy.Broker, resources serverconfig.Resources) {
	leftOut := broker.LeftOutSubjects()
	if resources.Memory != (serverconfig.Limit{}) {
		leftOut = append(leftOut, "the memory limit")
	}
	if resources.Descriptors != (serverconfig.Limit{}) {
		leftOut = append(leftOut, "the file descriptor limit, which may admit fewer connections")
	}
	differences := broker.Notes
	if len(leftOut) > 0 {
		differences = append(differences, "it leaves out or replaces "+strings.Join(leftOut, ", "))
	}
	if len(differences) > 0 {
		note := fmt.Sprintf("the effect of the lab's changes to %s: %s", o.properties, strings.Join(differences, "; "))
		o.notCopied = []string{textfmt.Printable(note)}
	}
}
