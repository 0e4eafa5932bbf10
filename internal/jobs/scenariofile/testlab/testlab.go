// Package testlab prepares the lab file of a Go test. Package labtest hands that file to the brokerlab binary, so that
// a test does not have to link the broker and the readers of ACL files.
package testlab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// testLabs is the kind, and so the name prefix, of the labs of Go tests.
const testLabs templab.Kind = "test"

// fileName stands for the text in messages. It has no directory, so paths in the text start from the current one.
const fileName = "lab file"

// Load parses the text of a lab file for the test process with this ID, and applies [stage.TargetVariable]. The lab
// gets a name that no other lab has. Load refuses what a test could pass without: steps, a config that the lab would
// not apply, and a Kafka release that is not installed.
func Load(text []byte, testPID int) (*topology.Lab, error) {
	lab, err := topology.ParseUnnamed(fileName, text, string(testLabs))
	if err != nil {
		return nil, err
	}
	if lab.Scenario != nil || len(lab.Expect) > 0 {
		return nil, errors.New("a Go test does not run the keys clients, steps and expect: remove them, " +
			"or use brokerlab run or brokerlab check")
	}
	addSubnetIfNone(lab)
	addAdminIfNone(lab)
	lab.Name = testLabs.Name(testPID, int64(os.Getpid()))
	if lab, err = applyTarget(lab); err != nil {
		return nil, err
	}
	if err := errors.Join(checkKeys(lab), findReleases(lab)); err != nil {
		return nil, err
	}
	return lab, nil
}

// addAdminIfNone keeps the default super user in a lab with users of its own. That user creates the topics and ACLs,
// and lists the connections.
func addAdminIfNone(lab *topology.Lab) {
	const name = "admin"
	if !slices.ContainsFunc(lab.Users, func(u topology.User) bool { return u.Name == name || u.Login == name }) {
		lab.Users = append(lab.Users, topology.User{Name: name, Password: topology.DefaultPassword(name)})
	}
}

// addSubnetIfNone gives a lab whose clients all use loopback a subnet, from which its topics and ACLs are created.
func addSubnetIfNone(lab *topology.Lab) {
	prefix := netip.MustParsePrefix("192.0.2.0/28") // reserved for documentation
	isInPrefix := func(n topology.Node) bool { return slices.ContainsFunc(n.Addresses, prefix.Contains) }
	const name = "lab-setup"
	isFree := lab.NodeNamed(name) == nil && !slices.ContainsFunc(lab.Nodes, isInPrefix)
	if len(lab.Subnets) == 0 && isFree {
		lab.Subnets = []topology.Subnet{{Name: name, Prefixes: []netip.Prefix{prefix}}}
	}
}

// applyTarget replaces the lab's brokers if [stage.TargetVariable] is set.
func applyTarget(lab *topology.Lab) (*topology.Lab, error) {
	text := os.Getenv(stage.TargetVariable)
	if text == "" {
		return lab, nil
	}
	target, err := stage.ParseTarget(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", stage.TargetVariable, err)
	}
	return scenariofile.Retarget(lab, target)
}

// Inputs returns what a lab of [Load] depends on, including its target.
func Inputs(lab *topology.Lab) *templab.Inputs {
	inputs := templab.InputsOf(lab)
	inputs.Variables = append(inputs.Variables, stage.TargetVariable)
	if _, release, ok := strings.Cut(os.Getenv(stage.TargetVariable), ":"); ok {
		inputs.Files = append(inputs.Files, release) // it may be an archive, of which the nodes know only a copy
	}
	return &inputs
}

// checkKeys refuses the config keys of the text that have no effect, or that clients could notice and the lab does not
// apply. A config-file has many such keys, which only get a warning, unless they decide what clients may do.
func checkKeys(written *topology.Lab) error {
	lab := netlab.Localize(written)
	var problems []string
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		if !n.Serves() {
			continue
		}
		for key, warning := range labconfig.Ineffective(lab, n) {
			if labconfig.IsSetIn(fileName, n, key) {
				problems = append(problems, warning)
			}
		}
	}
	untested := labconfig.FindUntested(lab)
	problems = slices.Concat(problems, untested.UnappliedOverrides(), labconfig.Unchecked(written))
	if len(problems) == 0 {
		return nil
	}
	slices.Sort(problems)
	return errors.New(strings.Join(slices.Compact(problems), "\n"))
}

// findReleases returns an error if a Kafka node cannot be started. A test downloads nothing.
func findReleases(lab *topology.Lab) error {
	for i := range lab.Nodes {
		if n := &lab.Nodes[i]; n.Kind == topology.Kafka && n.Home == "" {
			if err := (stage.Product{Kafka: n.Version}).Find(); err != nil {
				return err
			}
		}
	}
	return nil
}

// Sweep removes the labs of tests that were killed together with their labs' owner processes.
func Sweep(ctx context.Context) error { return testLabs.Remove(ctx, templab.Exited) }
