//go:build linux

package command

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commandBaseline lists the command line of the last release. Each line is a command path, alone or followed by one flag:
//
//	brokerlab lab up
//	brokerlab lab up --timeout duration
//	brokerlab broker -o stringArray
//
// An alias has a line like a command. "optional" after the type marks a flag that can be given without a value.
const commandBaseline = "../../../../compat/commands.txt"

var renewBaseline = flag.Bool("renew-baseline", false, "write "+commandBaseline+" from this tree")

func TestCommandsAndFlagsOfTheLastReleaseStillExist(t *testing.T) {
	roots := map[string]*cobra.Command{"brokerlab": rootNamed(newRoot, "brokerlab")}
	for name := range scripts() {
		roots[name] = rootNamed(newRoot, name)
	}
	if *renewBaseline {
		if err := os.WriteFile(commandBaseline, []byte(strings.Join(baselineOf(roots), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(commandBaseline)
	if err != nil {
		t.Fatal(err)
	}
	// An empty file gives one empty line, which fails.
	for _, problem := range incompatibilities(strings.Split(strings.TrimSpace(string(text)), "\n"), roots) {
		t.Errorf("incompatible with the last release: %s (see Compatibility in CONTRIBUTING.md)", problem)
	}
}

func TestTheCompatibilityCheckAcceptsAdditionsAndRejectsRemovals(t *testing.T) {
	// tree builds "tool show" with the flags --file, --count and --all, after change has altered its parts.
	type parts struct {
		show             *cobra.Command
		file, count, all func(*pflag.FlagSet)
	}
	tree := func(change func(*parts)) map[string]*cobra.Command {
		p := &parts{
			show:  &cobra.Command{Use: "show", Aliases: []string{"get"}},
			file:  func(f *pflag.FlagSet) { f.StringP("file", "f", "", "") },
			count: func(f *pflag.FlagSet) { f.Int("count", 0, "") },
			all:   func(f *pflag.FlagSet) { f.Bool("all", false, "") },
		}
		change(p)
		for _, add := range []func(*pflag.FlagSet){p.file, p.count, p.all} {
			add(p.show.Flags())
		}
		root := &cobra.Command{Use: "tool"}
		root.AddCommand(p.show)
		return map[string]*cobra.Command{"tool": root}
	}
	baseline := baselineOf(tree(func(*parts) {}))
	for name, c := range map[string]struct {
		change func(*parts)
		want   string // the first problem
	}{
		"a new flag":            {func(p *parts) { p.show.Flags().Bool("more", false, "") }, ""},
		"a repeatable flag":     {func(p *parts) { p.file = func(f *pflag.FlagSet) { f.StringArrayP("file", "f", nil, "") } }, ""},
		"a wider number":        {func(p *parts) { p.count = func(f *pflag.FlagSet) { f.Int64("count", 0, "") } }, ""},
		"the old name as alias": {func(p *parts) { p.show.Use, p.show.Aliases = "view", []string{"get", "show"} }, ""},
		"a renamed command":     {func(p *parts) { p.show.Use = "view" }, "tool show: the command was removed or renamed"},
		"a removed alias":       {func(p *parts) { p.show.Aliases = nil }, "tool get: the command was removed or renamed"},
		"a removed flag":        {func(p *parts) { p.all = func(*pflag.FlagSet) {} }, "tool show --all: the flag was removed or renamed"},
		"a removed shorthand": {
			func(p *parts) { p.file = func(f *pflag.FlagSet) { f.String("file", "", "") } }, "tool show -f: the flag was removed or renamed",
		},
		"a narrower type": {
			func(p *parts) { p.file = func(f *pflag.FlagSet) { f.IntP("file", "f", 0, "") } }, "tool show --file: the type changed from string to int",
		},
		"a switch that needs a value": {
			func(p *parts) { p.all = func(f *pflag.FlagSet) { f.String("all", "", "") } }, "tool show --all: the flag now needs a value",
		},
	} {
		t.Run(name, func(t *testing.T) {
			problems := append(incompatibilities(baseline, tree(c.change)), "")
			if problems[0] != c.want {
				t.Errorf("first problem = %q, want %q", problems[0], c.want)
			}
		})
	}
	if got := incompatibilities([]string{"kafka-acls.sh"}, tree(func(*parts) {})); len(got) != 1 {
		t.Errorf("problems of a removed link name = %q, want one", got)
	}
	if !accepts("a|b|c", "a|c") || accepts("a|b", "a|c") {
		t.Error("a list of choices may grow and may not shrink")
	}
}

// rootNamed calls newRoot with an empty environment.
func rootNamed[E any](newRoot func(E, string) *cobra.Command, name string) *cobra.Command {
	var env E
	return newRoot(env, name)
}

// baselineOf returns the lines of a baseline. Hidden commands are for brokerlab's own processes and are left out.
func baselineOf(roots map[string]*cobra.Command) []string {
	var lines []string
	var walk func(path string, c *cobra.Command)
	walk = func(path string, c *cobra.Command) {
		lines = append(lines, path)
		flagsOf(c).VisitAll(func(f *pflag.Flag) {
			value := cmp.Or(f.Value.Type(), "custom")
			if f.NoOptDefVal != "" {
				value += " optional"
			}
			lines = append(lines, fmt.Sprintf("%s --%s %s", path, f.Name, value))
			if f.Shorthand != "" {
				lines = append(lines, fmt.Sprintf("%s -%s %s", path, f.Shorthand, value))
			}
		})
		for _, sub := range c.Commands() {
			if sub.Hidden {
				continue
			}
			for _, alias := range sub.Aliases {
				lines = append(lines, path+" "+alias)
			}
			walk(path+" "+sub.Name(), sub)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(roots)) {
		walk(name, roots[name])
	}
	return lines
}

// flagsOf returns every flag that c accepts: its own, the inherited ones and --version.
func flagsOf(c *cobra.Command) *pflag.FlagSet {
	c.InitDefaultVersionFlag()
	c.Flags().AddFlagSet(c.PersistentFlags())
	c.Flags().AddFlagSet(c.InheritedFlags())
	return c.Flags()
}

// incompatibilities returns a message for each line of a baseline that roots no longer accept.
func incompatibilities(baseline []string, roots map[string]*cobra.Command) []string {
	var problems []string
	for _, line := range baseline {
		path, spec, isFlag := strings.Cut(line, " -")
		c := commandAt(roots, strings.Split(path, " "))
		switch {
		case c == nil && !isFlag:
			problems = append(problems, path+": the command was removed or renamed")
		case c != nil && isFlag:
			name, value, _ := strings.Cut("-"+spec, " ")
			if problem := flagProblem(flagsOf(c), name, value); problem != "" {
				problems = append(problems, fmt.Sprintf("%s %s: %s", path, name, problem))
			}
		}
	}
	return problems
}

// commandAt returns the command with this path of names or aliases, or nil.
func commandAt(roots map[string]*cobra.Command, path []string) *cobra.Command {
	c := roots[path[0]]
	for _, name := range path[1:] {
		if c == nil {
			break
		}
		i := slices.IndexFunc(c.Commands(), func(sub *cobra.Command) bool { return sub.Name() == name || sub.HasAlias(name) })
		if i < 0 {
			return nil
		}
		c = c.Commands()[i]
	}
	return c
}

// flagProblem returns why flags do not accept name (--long or -s) with the value of a baseline line, or "".
func flagProblem(flags *pflag.FlagSet, name, value string) string {
	var f *pflag.Flag
	if long, ok := strings.CutPrefix(name, "--"); ok {
		f = flags.Lookup(long)
	} else {
		f = flags.ShorthandLookup(name[1:])
	}
	was, optional := strings.CutSuffix(value, " optional")
	switch {
	case f == nil:
		return "the flag was removed or renamed"
	case optional && f.NoOptDefVal == "":
		return "the flag now needs a value"
	case !optional && f.NoOptDefVal != "":
		return "the flag no longer takes the next argument as its value"
	case !accepts(f.Value.Type(), was):
		return fmt.Sprintf("the type changed from %s to %s", was, f.Value.Type())
	}
	return ""
}

// accepts reports whether a flag of type now accepts the values of type was. A type such as table|json lists its choices. A custom
// type does not say what it accepts, so it passes.
func accepts(now, was string) bool {
	builtin := regexp.MustCompile(`^(bool|string|u?int\d*|float\d+|duration)(Slice|Array)?$`)
	repeatable := regexp.MustCompile(`(Slice|Array)$`)
	switch {
	case now == was, !builtin.MatchString(now) && !strings.Contains(now, "|"):
		return true
	case repeatable.MatchString(was):
		return now == "stringSlice" && strings.HasSuffix(was, "Slice")
	case strings.HasPrefix(now, "string"), now == was+"Slice":
		return true
	case strings.Contains(was, "|"):
		return !slices.ContainsFunc(strings.Split(was, "|"), func(choice string) bool { return !slices.Contains(strings.Split(now, "|"), choice) })
	}
	widths := []string{"int16", "int32", "int", "int64", "float64"}
	return slices.Contains(widths, was) && slices.Index(widths, now) > slices.Index(widths, was)
}
