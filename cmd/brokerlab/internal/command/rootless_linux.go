package command

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/rootless"
)

// labFlags says with which flags a command builds a temporary lab.
type labFlags struct {
	with    []string // one of these is needed, if there are any
	without []string
}

// rootlessCommands are the commands that build their temporary labs in a user namespace, if the user lacks the privileges.
func rootlessCommands() map[string]labFlags {
	outside := []string{"bootstrap-server", "lab", "pid"}
	return map[string]labFlags{
		"brokerlab bench connections": {with: []string{"target", "properties"}, without: outside},
		"brokerlab check":             {without: outside},
		"brokerlab doctor":            {},
		"brokerlab limits size":       {with: []string{"target", "properties"}, without: outside},
		"brokerlab run":               {without: []string{"list"}},
	}
}

// runRootless runs the command line of this process in a user namespace, if it needs one. Where none can be created, done is false:
// the command then runs here, and reports that with its own exit status when it needs a lab.
func runRootless() (status int, done bool) {
	if rootless.IsInit() {
		return rootless.Init(), true
	}
	lacks := rootless.Lacks()
	if lacks == "" {
		return 0, false
	}
	c := labCommand(os.Args)
	if c == nil {
		return 0, false
	}
	isRoot := os.Geteuid() == 0
	isRootOfMachine := isRoot && !rootless.InUserNamespace()
	needsRealLab := isSet(c, "keep") || isSet(c, "workers") || isSet(c, "real")
	if isRootOfMachine && needsRealLab {
		return 0, false
	}
	for _, flag := range []struct{ name, why string }{
		{"keep", "a lab in a user namespace ends with the command"},
		{"workers", "workers cannot enter a lab in a user namespace"},
	} {
		if isSet(c, flag.name) {
			fmt.Fprintf(os.Stderr, "brokerlab: --%s needs root, because %s: %s\n", flag.name, flag.why, rootless.HowToBeRoot())
			return cli.StatusNotRun, true
		}
	}
	status, err := rootless.Run(func() {
		if isRoot {
			fmt.Fprintf(os.Stderr, "brokerlab: root lacks %s here.\n"+
				"brokerlab: the lab runs in a user namespace, without eBPF or access to other users' private files.\n", lacks)
		}
	})
	return status, err == nil
}

// labCommand returns the parsed command of a command line that builds a temporary lab, or else nil.
func labCommand(args []string) *cobra.Command {
	root := newRoot(cli.Env{Stdout: io.Discard, Stderr: io.Discard}, filepath.Base(args[0]))
	c, flags, err := root.Find(args[1:])
	if err != nil {
		return nil
	}
	rule, listed := rootlessCommands()[c.CommandPath()]
	if !listed || c.ParseFlags(flags) != nil { // also for --help
		return nil
	}
	given := func(name string) bool { return isSet(c, name) }
	lacksFlag := len(rule.with) > 0 && !slices.ContainsFunc(rule.with, given)
	excluded := slices.ContainsFunc(rule.without, given)
	if lacksFlag || excluded {
		return nil
	}
	return c
}

// isSet reports whether c has this flag with a value other than its default.
func isSet(c *cobra.Command, name string) bool {
	flag := c.Flags().Lookup(name)
	return flag != nil && flag.Value.String() != flag.DefValue
}
