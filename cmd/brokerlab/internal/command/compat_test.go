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

	"github.com/brokerlab/brokerlab/internal/base/software"
)

// commandBaseline lists what the help of the last release shows. Each line is a command path, alone or followed by one flag:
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
	changelog, err := os.ReadFile("../../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	baseline := strings.Split(strings.TrimSpace(string(text)), "\n") // an empty file gives one empty line, which fails
	baseline = withoutRemovals(baseline, string(changelog), software.Version)
	for _, problem := range incompatibilities(baseline, roots) {
		t.Errorf("incompatible with the last release: %s (see Compatibility in CONTRIBUTING.md)", problem)
	}
}

func TestTheCompatibilityCheckAcceptsOnlyRemovalsThatTheChangelogNames(t *testing.T) {
	root := &cobra.Command{Use: "brokerlab"}
	root.AddCommand(&cobra.Command{Use: "run"})
	roots := map[string]*cobra.Command{"brokerlab": root}
	const (
		oldFlag    = "brokerlab run --keep bool optional"
		oldCommand = "brokerlab lab\nbrokerlab lab up\nbrokerlab lab up --wait duration"
	)
	for name, c := range map[string]struct {
		baseline, section string
		problems          int
	}{
		"a named flag":                {oldFlag, "Removed `run --keep`.", 0},
		"a wrapped paragraph":         {oldFlag, "**`brokerlab run\n--keep` is\nremoved.** Use `lab up`.", 0},
		"commands with their flags":   {oldCommand, "- New: `ui`.\n- Removed `lab` and `lab up`.", 0},
		"only a subcommand":           {oldCommand, "Removed `lab up`.", 1},
		"an empty section":            {oldFlag, "", 1},
		"another flag":                {oldFlag, "Removed `run --kee` and `run --keep-logs`.", 1},
		"the flag of another command": {oldFlag, "Removed `check --keep`.", 1},
		"only the flag's command":     {oldFlag, "Removed a warning of `brokerlab run`.", 1},
		"another change of the flag":  {oldFlag, "- `run --keep` is faster.\n- Removed `ui`.", 1},
		"an earlier release":          {oldFlag, "## 1.1.0 (abc)\n\nRemoved `run --keep`.", 1},
	} {
		t.Run(name, func(t *testing.T) {
			changelog := "# Changelog\n\n## 1.2.0 (unreleased)\n\n### Needs action\n\n" + c.section
			baseline := withoutRemovals(strings.Split(c.baseline, "\n"), changelog, "1.2.0")
			if problems := incompatibilities(baseline, roots); len(problems) != c.problems {
				t.Errorf("problems = %q, want %d", problems, c.problems)
			}
		})
	}
}

func TestTheBaselineHasOnlyWhatTheHelpShows(t *testing.T) {
	root := &cobra.Command{Use: "tool"}
	root.AddCommand(&cobra.Command{Use: "owner", Hidden: true})
	root.Flags().String("file", "", "")
	root.Flags().String("for-test", "", "")
	root.Flags().Lookup("for-test").Hidden = true
	want := []string{"tool", "tool --file string"}
	if got := baselineOf(map[string]*cobra.Command{"tool": root}); !slices.Equal(got, want) {
		t.Errorf("baselineOf = %q, want %q", got, want)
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

// baselineOf returns the lines of a baseline. It leaves out hidden commands and flags, which no help shows.
func baselineOf(roots map[string]*cobra.Command) []string {
	var lines []string
	var walk func(path string, c *cobra.Command)
	walk = func(path string, c *cobra.Command) {
		lines = append(lines, path)
		flagsOf(c).VisitAll(func(f *pflag.Flag) {
			if f.Hidden {
				return
			}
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

// withoutRemovals deletes the lines of a baseline that the changelog's section of a version names as removed. The
// flags of a removed command need no mention, because [incompatibilities] skips them.
func withoutRemovals(baseline []string, changelog, version string) []string {
	removed := namedRemovals(changelog, version)
	return slices.DeleteFunc(baseline, func(line string) bool {
		path, spec, isFlag := strings.Cut(strings.TrimPrefix(line, "brokerlab "), " -")
		if isFlag {
			name, _, _ := strings.Cut(spec, " ")
			return slices.Contains(removed, path+" -"+name)
		}
		return slices.Contains(removed, path)
	})
}

// namedRemovals returns the code spans, without "brokerlab ", of each paragraph and list item with the word "removed" in
// the changelog's section of a version.
func namedRemovals(changelog, version string) []string {
	_, section, _ := strings.Cut(changelog, "\n## "+version+" ")
	section, _, _ = strings.Cut(section, "\n## ")
	codeSpan := regexp.MustCompile("`(?:brokerlab )?([^`]+)`")
	var names []string
	for _, entry := range regexp.MustCompile(`\n(\n|- )`).Split(section, -1) {
		if !strings.Contains(strings.ToLower(entry), "removed") {
			continue
		}
		for _, match := range codeSpan.FindAllStringSubmatch(strings.Join(strings.Fields(entry), " "), -1) {
			names = append(names, match[1])
		}
	}
	return names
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
