package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/internal/jobs/suites"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// argumentCompletion follows the usage line of c. With nil, the shell completes file names.
func argumentCompletion(c *cobra.Command) cobra.CompletionFunc {
	switch {
	case strings.Contains(c.Use, "SUITE"):
		return func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
			return wordOrFile(typed, suitesAndKIPs(typed)), cobra.ShellCompDirectiveDefault
		}
	case strings.Contains(c.Use, "FILE|NAME"):
		return completeLabArguments
	}
	return nil
}

// suitesAndKIPs returns the names that select built-in specs. The KIPs are in upper case if the typed text starts so.
func suitesAndKIPs(typed string) []string {
	names := suites.Suites()
	for _, label := range kip.Labels() {
		if strings.HasPrefix(typed, "K") {
			label = strings.ToUpper(label)
		}
		names = append(names, label)
	}
	return names
}

func labFlagCompletion(f *pflag.Flag) cobra.CompletionFunc {
	switch f.Name {
	case "lab":
		return func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
			return beginningWith(typed, labNames()), cobra.ShellCompDirectiveDefault
		}
	case "node":
		return func(c *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
			lab, _ := c.Flags().GetString("lab") // without one, there are no names
			return beginningWith(typed, members(lab, "NODE")), cobra.ShellCompDirectiveNoFileComp
		}
	}
	return nil
}

// wordOrFile completes a word, a lab file or a directory. A shell looks for files itself only if it is offered nothing.
func wordOrFile(typed string, words []string) []string {
	if len(beginningWith(typed, words)) == 0 {
		return nil
	}
	entries, _ := os.ReadDir(".") // the words are offered anyway
	for _, e := range entries {
		switch name := e.Name(); {
		case strings.HasPrefix(name, "."):
		case e.IsDir():
			words = append(words, name+"/")
		case filepath.Ext(name) == ".yaml", filepath.Ext(name) == ".yml":
			words = append(words, name)
		}
	}
	return beginningWith(typed, words)
}

// completeLabArguments completes a usage line such as "cut [FILE|NAME] NODE|SUBNET NODE|SUBNET". The lab in brackets may be left out
// if only one is up.
func completeLabArguments(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	usage, _, hasCommand := strings.Cut(c.Use, " -- ")
	places := strings.Fields(usage)[1:]
	labs := labNames()
	mayOmitLab := len(labs) == 1 && len(places) > 1
	switch {
	case len(args) == 0 && mayOmitLab:
		return beginningWith(typed, append(labs, members(labs[0], places[1])...)), cobra.ShellCompDirectiveDefault
	case len(args) == 0:
		return beginningWith(typed, labs), cobra.ShellCompDirectiveDefault
	case mayOmitLab && args[0] != labs[0] && !target.IsFile(args[0]):
		args = slices.Concat(labs, args)
	}
	if len(args) < len(places) {
		return beginningWith(typed, members(args[0], places[len(args)])), cobra.ShellCompDirectiveNoFileComp
	}
	if hasCommand {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

func labNames() []string {
	names, _ := netlab.List(netlab.Options{}) // completion has no place for an error
	return names
}

// members returns the nodes or subnets of a lab, or both, as a placeholder such as NODE|SUBNET asks.
func members(fileOrName, placeholder string) []string {
	lab, err := readLab(fileOrName)
	if err != nil {
		return nil
	}
	var names []string
	if strings.Contains(placeholder, "NODE") {
		for i := range lab.Nodes {
			names = append(names, lab.Nodes[i].Name)
		}
	}
	if strings.Contains(placeholder, "SUBNET") {
		for i := range lab.Subnets {
			names = append(names, lab.Subnets[i].Name)
		}
	}
	return names
}

// readLab reads a lab file or a running lab. Only root can read the latter, and a shell completes a sudo command as the user. So the
// working directory's file of that lab stands in for it.
func readLab(fileOrName string) (*topology.Lab, error) {
	if target.IsFile(fileOrName) {
		return topology.Load(fileOrName)
	}
	running, err := netlab.Open(fileOrName, netlab.Options{})
	if err == nil {
		return running.Topology(), nil
	}
	files, _ := filepath.Glob("*.y*ml") // the pattern is valid
	for _, file := range files {
		if lab, invalid := topology.Load(file); invalid == nil && lab.Name == fileOrName {
			return lab, nil
		}
	}
	return nil, err
}
