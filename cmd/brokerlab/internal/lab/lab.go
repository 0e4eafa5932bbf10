//go:build linux

package lab

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// runningLab starts the help examples that need a running lab. Both commands can be repeated.
const runningLab = "  brokerlab lab init --example one-broker\n  sudo brokerlab lab up one-broker.yaml\n"

// New returns the command brokerlab lab.
func New(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "lab",
		Short: "Build and operate network labs with brokers and client subnets",
		Long: `Build and operate network labs. A lab file describes brokers, each in its own network namespace, and IPv4 or IPv6
subnets from whose addresses clients connect. A lab does not change the host's network, and runs until lab down. Labs need root.

lab init --example NAME writes a lab file to start from, and lab.schema.json, which describes every key. See also docs/guide-lab.md.`,
		Example: runningLab + "  sudo brokerlab lab exec one-broker office -- kcat -L -b broker1:9092\n  sudo brokerlab lab down one-broker",
	}
	for _, add := range []func(cli.Env) *cobra.Command{newLabInit, newLabUp, newLabDown, newLabList, newLabInspect, newLabGraph, newLabLogs, newLabExec, newLabCut, newLabHeal, newLabLink, newLabValidate, newLabOwner} {
		c.AddCommand(add(env))
	}
	for _, op := range nodeOperations() {
		c.AddCommand(newNodeOperation(env, op))
	}
	return c
}

// labName is the name of the lab that arg means: a lab file's, or arg itself.
func labName(arg string) (string, error) {
	if !isFile(arg) {
		return arg, nil
	}
	lab, err := topology.Load(arg)
	if err != nil {
		return "", err
	}
	return lab.Name, nil
}

// isFile tells a lab file from a lab's name, which has neither dots nor slashes.
func isFile(arg string) bool {
	if strings.ContainsAny(arg, "./") {
		return true
	}
	info, err := os.Stat(arg)
	return err == nil && info.Mode().IsRegular()
}

// OpenLab opens the lab that arg means.
func OpenLab(arg string) (*netlab.Lab, error) {
	name, err := labName(arg)
	if err != nil {
		return nil, err
	}
	lab, err := netlab.Open(name, netlab.Options{})
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, upLabs())
	}
	return lab, nil
}

// upLabs says what labs there are, for an error about one that is not.
func upLabs() string {
	names, err := netlab.List(netlab.Options{})
	if err != nil || len(names) == 0 {
		return " (no lab is up)"
	}
	return " (labs that are up: " + strings.Join(names, ", ") + ")"
}
