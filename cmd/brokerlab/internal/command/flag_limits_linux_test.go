package command

import (
	"errors"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// needsNoLimit has the numeric flags that are not in [flagLimits], by the reason.
var needsNoLimit = map[string][]string{
	"it is an ID, not a count": {"--pid", "--for-test", "--port", "--client-port", "--node-id", "--api-key", "--seed"},
	"it selects a part of what exists": {
		"connections clients --limit", "connections close --limit", "connections list --limit",
		"connections timeline --limit", "connections watch --limit", "kernel show --sources", "kernel watch --sources",
		"lab init --max-clients", "lab logs --tail", "limits show --addresses", "limits watch --addresses",
	},
	"it repeats one thing after another": {
		"connections watch --count", "kernel reconcile --reads", "kernel watch --count", "limits watch --count", "run --repeat",
	},
	"it waits for processes that others start": {"bench connections --min-workers", "fleet run --workers"},
	"the command checks its range":             {"engine --nodes", "lab init --max-brokers", "limits size --reserve"},
}

func TestEveryNumericFlagHasALimitOrNeedsNone(t *testing.T) {
	t.Parallel()
	numeric := regexp.MustCompile(`^(u?int|float|count)`)
	exempt := slices.Concat(slices.Collect(maps.Values(needsNoLimit))...)
	seen := map[string]bool{}
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			visit(sub)
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			flag := "--" + f.Name
			path := groupsKey(c) + " " + flag
			_, hasLimit := flagLimits()[groupsKey(c)][f.Name]
			isExempt := slices.Contains(exempt, flag) || slices.Contains(exempt, path)
			if numeric.MatchString(f.Value.Type()) && hasLimit == isExempt {
				t.Errorf("%s must be either in flagLimits or in needsNoLimit", path)
			}
			seen[flag] = true
			seen[path] = true
		})
	}
	for _, name := range append(slices.Collect(maps.Keys(scripts())), "brokerlab") {
		visit(newRoot(cli.Env{}, name))
	}
	for _, flag := range exempt {
		if !seen[flag] {
			t.Errorf("needsNoLimit has %s, which does not exist", flag)
		}
	}
}

func TestAFlagStatesItsLimitAndRefusesMoreBeforeItsCommandRuns(t *testing.T) {
	t.Parallel()
	for path, limits := range flagLimits() {
		for name, most := range limits {
			limit := strconv.Itoa(most)
			above := strconv.Itoa(most + 1)
			root := newRoot(cli.Env{Stdout: io.Discard, Stderr: io.Discard}, "brokerlab")
			c, _, err := root.Find(strings.Fields(path))
			if err != nil {
				t.Fatal(err)
			}
			f := c.Flag(name)
			if !strings.Contains(f.Usage, limit) {
				t.Errorf("help of %s --%s = %q, want its limit", path, name, f.Usage)
			}
			if err = errors.Join(f.Value.Set(limit), checkAtMost(f, most)); err != nil {
				t.Errorf("%s --%s %s = %v, want it accepted", path, name, limit, err)
			}
			refused := []string{above}
			if f.Value.Type() == "float64" {
				refused = append(refused, "NaN", "Inf")
			}
			for _, value := range refused {
				err = errors.Join(f.Value.Set(value), c.RunE(c, nil))
				exit, ok := errors.AsType[*cli.ExitError](err)
				if !ok || exit.Code != cli.StatusNotRun || !strings.Contains(err.Error(), limit) {
					t.Errorf("%s --%s %s = %v, want status 2 and the limit", path, name, value, err)
				}
			}
		}
	}
}
