package command

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// commandsWithHelp returns every command that is not hidden, also under the names of Kafka's scripts.
func commandsWithHelp() []*cobra.Command {
	all := []*cobra.Command{newRoot(cli.Env{}, "brokerlab")}
	for name := range scripts() {
		all = append(all, newRoot(cli.Env{}, name))
	}
	for i := 0; i < len(all); i++ {
		for _, sub := range all[i].Commands() {
			if !sub.Hidden {
				all = append(all, sub)
			}
		}
	}
	return all
}

func helpOf(t *testing.T, c *cobra.Command) string {
	t.Helper()
	return run(t, append(strings.Fields(c.CommandPath()), "--help")...).out
}

// exampleLines returns the commands of the examples of c, without comments and with continued lines joined.
func exampleLines(c *cobra.Command) []string {
	var lines []string
	for line := range strings.Lines(strings.ReplaceAll(c.Example, "\\\n", "")) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	return lines
}

func TestExamplesFollowTheFirstParagraphOfEveryHelp(t *testing.T) {
	t.Parallel()
	for _, c := range commandsWithHelp() {
		help := helpOf(t, c)
		first, rest, _ := strings.Cut(help, "\n\n")
		rest, found := strings.CutPrefix(rest, "Examples:\n"+strings.Trim(c.Example, "\n")+"\n\n")
		if !found || strings.HasSuffix(first, ":") {
			t.Errorf("%s --help does not begin with a whole paragraph and the examples:\n%s", c.CommandPath(), help)
		}
		details, _, _ := strings.Cut(rest, "Usage:\n")
		if c.Long != "" && !slices.Equal(strings.Fields(first+" "+details), strings.Fields(c.Long)) {
			t.Errorf("%s --help does not have its whole description:\n%s", c.CommandPath(), help)
		}
	}
}

func TestHelpListsEachFlagOnceAndInShortLists(t *testing.T) {
	t.Parallel()
	const longestList = 15
	list := regexp.MustCompile(`(?m)^(.*[Ff]lags):\n((?: {2}.*\n)+)`)
	flag := regexp.MustCompile(`(?m)^ {2}(?:-\w, | {4})--(\S+)`)
	for _, c := range commandsWithHelp() {
		var got, want []string
		for _, section := range list.FindAllStringSubmatch(helpOf(t, c), -1) {
			flags := flag.FindAllStringSubmatch(section[2], -1)
			if len(flags) > longestList {
				t.Errorf("%s --help has %d flags under %q, want at most %d: see flagGroups",
					c.CommandPath(), len(flags), section[1], longestList)
			}
			for _, f := range flags {
				got = append(got, f[1])
			}
		}
		c.InitDefaultHelpFlag()
		c.InitDefaultVersionFlag()
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				want = append(want, f.Name)
			}
		})
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s --help lists the flags %v, want %v", c.CommandPath(), got, want)
		}
	}
}

func TestFlagGroupsNameOnlyFlagsThatHelpShows(t *testing.T) {
	t.Parallel()
	root := newRoot(cli.Env{}, "brokerlab")
	for path, groups := range flagGroups() {
		c, _, err := root.Find(strings.Fields(path))
		if err != nil || groupsKey(c) != path {
			t.Errorf("flagGroups has %q, which is no command: %v", path, err)
			continue
		}
		for _, group := range groups {
			for name := range strings.FieldsSeq(group.names) {
				if f := c.LocalFlags().Lookup(name); f == nil || f.Hidden {
					t.Errorf("the group %q of %s has --%s, which its help does not show", group.title, path, name)
				}
			}
		}
	}
}

func TestTheExamplesOfTheRootAndOfRunBeginWithAGate(t *testing.T) {
	t.Parallel()
	want := []string{"brokerlab lab init --properties server.properties -o gate.yaml", "brokerlab run gate.yaml"}
	for _, path := range []string{"", "run"} {
		c, _, err := newRoot(cli.Env{}, "brokerlab").Find(strings.Fields(path))
		if err != nil {
			t.Fatal(err)
		}
		if got := exampleLines(c)[:len(want)]; !slices.Equal(got, want) {
			t.Errorf("the examples of %s begin with %q, want %q", c.CommandPath(), got, want)
		}
	}
}

// Only its process lets a command stop before a broker runs out of file descriptors or memory, and a command finds that
// only on loopback. The examples of fleet run start the broker that they load.
func TestNoExampleLoadsARunningBrokerWithoutItsProcess(t *testing.T) {
	t.Parallel()
	guardedLoad := regexp.MustCompile(`brokerlab (?:bench connections|limits size) .*--bootstrap-server`)
	fleetLoad := regexp.MustCompile(`brokerlab fleet run .*--brokers (\S+)`)
	loads := 0
	for _, c := range commandsWithHelp() {
		lines := exampleLines(c)
		for i, line := range lines {
			if guardedLoad.MatchString(line) {
				loads++
				if !strings.Contains(line, "--bootstrap-server localhost:") || strings.Contains(line, "--yes") {
					t.Errorf("%s --help loads a broker that may be unguarded: %s", c.CommandPath(), line)
				}
			}
			if m := fleetLoad.FindStringSubmatch(line); m != nil {
				loads++
				ownBroker := regexp.MustCompile(`(?m)^brokerlab broker .*://` + regexp.QuoteMeta(m[1]) + ` `)
				if !ownBroker.MatchString(strings.Join(lines[:i], "\n")) {
					t.Errorf("%s --help loads a broker that the example has not started: %s", c.CommandPath(), line)
				}
			}
		}
	}
	if loads == 0 {
		t.Error("no example loads a broker: the patterns of this test are outdated")
	}
}
