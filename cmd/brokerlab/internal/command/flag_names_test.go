package command

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// ownCommands returns the commands that help shows, without Kafka's scripts, which keep Kafka's flags.
func ownCommands(c *cobra.Command) []*cobra.Command {
	var all []*cobra.Command
	if _, script := scripts()["kafka-"+c.Name()+".sh"]; !script {
		all = append(all, c)
	}
	for _, sub := range c.Commands() {
		if !sub.Hidden {
			all = append(all, ownCommands(sub)...)
		}
	}
	return all
}

func TestEachInputHasOneSpelling(t *testing.T) {
	t.Parallel()
	// A flag that has one of these names, or whose help matches, must be called name and have such help.
	rules := []struct{ name, otherNames, usage string }{
		{"set", `config|overrides?|property`, "`(?i:key=value)`"},
		{"properties", `config|server-properties|(broker|server)-config`, "`(?i:file)`.*server.properties"},
		{"kafka-version", `version|release|kafka-release`, "`VERSION`.*such as 3.9 or 3.9.1"},
		{"target", `product`, "`PRODUCT`.*: brokerlab, kafka, kafka:VERSION, kafka:DIR or kafka:FILE.tgz"},
		{"report", `report-.*|html.*|page`, "^write .*(report|HTML).* to .*`(FILE|DIR)`"},
		{"acls", `.*-acls|acls?-file`, "ACLs from `FILE`|`file` of .*ACLs"},
	}
	seen := map[string]int{}
	for _, c := range ownCommands(newRoot(cli.Env{}, "brokerlab")) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			for _, rule := range rules {
				named, described := f.Name == rule.name, regexp.MustCompile(rule.usage).MatchString(f.Usage)
				switch {
				case f.Hidden, f.Name == "new-"+rule.name: // the same input after a change
				case named && described:
					seen[rule.name]++
				case named:
					t.Errorf("%s --%s: the help %q does not match %s", c.CommandPath(), f.Name, f.Usage, rule.usage)
				case described, regexp.MustCompile("^(" + rule.otherNames + ")$").MatchString(f.Name):
					t.Errorf("%s --%s: call it --%s", c.CommandPath(), f.Name, rule.name)
				}
			}
		})
	}
	if len(seen) != len(rules) {
		t.Errorf("flags by rule = %v, want some for each of %d rules", seen, len(rules))
	}
}

func TestOnlyTheFlagsOfHelperProcessesAreHidden(t *testing.T) {
	t.Parallel()
	var hidden []string
	for _, c := range ownCommands(newRoot(cli.Env{}, "brokerlab")) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden {
				hidden = append(hidden, c.Name()+" --"+f.Name)
			}
		})
	}
	allowed := []string{"up --for-test", "run --ui-server"}
	if others := slices.DeleteFunc(hidden, func(flag string) bool { return slices.Contains(allowed, flag) }); len(others) > 0 {
		t.Errorf("hidden flags = %q, want only %q", others, allowed)
	}
}

func TestRootHelpListsTheJobsFirstAndRareCommandsLast(t *testing.T) {
	t.Parallel()
	rare := []string{"cluster", "engine", "features", "fleet", "kernel", "version"}
	for _, c := range newRoot(cli.Env{}, "brokerlab").Commands() {
		isLast := c.GroupID == "" && !c.Hidden
		if isLast != slices.Contains(rare, c.Name()) {
			t.Errorf("%s is in the group %q: groupCommands must list all commands but %v", c.CommandPath(), c.GroupID, rare)
		}
	}
	help := run(t, "brokerlab", "--help").out
	var names []string
	for _, m := range regexp.MustCompile(`(?m)^ {2}([a-z]+) {2}`).FindAllStringSubmatch(help, 5) {
		names = append(names, m[1])
	}
	if want := []string{"run", "bench", "limits", "acls", "check"}; !slices.Equal(names, want) {
		t.Errorf("the first commands = %v, want %v, in\n%s", names, want, help)
	}
}

func TestExitStatusesHaveNames(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../*/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("source files = %v, %v", files, err)
	}
	bare := regexp.MustCompile(`ExitError\{(Code: )?\d|DefaultStatus\(\d|os\.Exit\(\d`)
	for _, file := range files {
		if text, err := os.ReadFile(file); err != nil || bare.Match(text) && !strings.HasSuffix(file, "_test.go") {
			t.Errorf("%s has %q, %v: use the statuses of package cli", file, bare.Find(text), err)
		}
	}
}
