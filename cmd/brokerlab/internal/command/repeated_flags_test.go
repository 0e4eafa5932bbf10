package command

import (
	"errors"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// parseOnly runs a command line with a command that does nothing, and returns that command.
func parseOnly(t *testing.T, path string, flags ...string) (*cobra.Command, error) {
	t.Helper()
	words := strings.Fields(path)
	root := newRoot(cli.Env{Stdout: io.Discard, Stderr: io.Discard}, words[0])
	c, _, err := root.Find(words[1:])
	if err != nil {
		t.Fatal(err)
	}
	c.Args, c.PreRunE, c.RunE = cobra.ArbitraryArgs, nil, func(*cobra.Command, []string) error { return nil }
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Annotations = nil }) // none is required
	root.SetArgs(append(words[1:], flags...))
	return c, root.ExecuteContext(t.Context())
}

func TestNoCommandDropsARepeatedInput(t *testing.T) {
	testenv.SkipUnderRace(t, "it computes much")
	t.Parallel()
	input := regexp.MustCompile(`^(pid|lab|node|node-id|batch|shard|target|brokers|bootstrap-.*|.*config|properties|acls|connections|baseline|principal|listener|client-.*|topic|.*-file)$`)
	checked := 0
	var visit func(path string, c *cobra.Command)
	visit = func(path string, c *cobra.Command) {
		for _, sub := range c.Commands() {
			visit(path+" "+sub.Name(), sub)
		}
		c.InheritedFlags() // merges them
		c.Flags().VisitAll(func(f *pflag.Flag) {
			// kafka-configs.sh collects its entities in functions, and refuses repeats with Kafka's message.
			kind := f.Value.Type()
			if !input.MatchString(f.Name) || strings.HasSuffix(kind, "func") || f.Name == "connections" && kind == "int" {
				return
			}
			checked++
			parsed, err := parseOnly(t, path, "--"+f.Name+"=1", "--"+f.Name+"=2")
			if value := parsed.Flag(f.Name).Value.String(); err == nil && value == "[1,2]" {
				return
			}
			if exit, ok := errors.AsType[*cli.ExitError](err); !ok || exit.Code != 2 || !strings.Contains(err.Error(), "--"+f.Name+` takes one value, but has "1" and "2"`) {
				t.Errorf("%s with --%s twice = %v, want both values or status 2", path, f.Name, err)
			}
		})
	}
	for _, name := range append(slices.Collect(maps.Keys(scripts())), "brokerlab") {
		visit(name, newRoot(cli.Env{}, name))
	}
	if checked < 100 {
		t.Errorf("checked %d flags, want at least 100", checked)
	}
}

func TestTheLastValueOfAnOptionWinsAndAnInputMayBeRepeatedUnchanged(t *testing.T) {
	t.Parallel()
	c, err := parseOnly(t, "brokerlab connections list", "--pid=7", "--pid=7", "--format=json", "--format=table", "--limit=1", "--limit=2",
		"--group-by=address", "--group-by=subnet")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"pid": "7", "format": "table", "limit": "2", "group-by": "subnet"} {
		if got := c.Flag(name).Value.String(); got != want {
			t.Errorf("--%s = %s, want %s", name, got, want)
		}
	}
}

func TestTheLastWaitOfARunWins(t *testing.T) {
	t.Parallel()
	if c, err := parseOnly(t, "brokerlab run", "--wait=5m", "--wait=no"); err != nil || c.Flag("wait").Value.String() != "no" {
		t.Errorf("run with --wait twice = %v, want the last value", err)
	}
}
