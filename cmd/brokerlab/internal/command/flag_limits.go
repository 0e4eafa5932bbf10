package command

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// flagLimits returns the highest value of each numeric flag for which a command allocates or starts something, by the
// command's [groupsKey]. A command may refuse a lower value that this machine cannot hold.
func flagLimits() map[string]map[string]int {
	const connections = 10_000_000
	return map[string]map[string]int{
		"acls expand": {"limit": 1_000_000},
		"bench connections": {
			"max": connections, "steps": connections, "warm-up": connections, "parallel": connections, "rate": connections,
		},
		"fleet run":   {"connections": connections, "rate": connections},
		"limits size": {"connections": connections},
		"run":         {"scale": 100},
	}
}

// limitFlags states the limits of [flagLimits] in the help of c and the commands below it, and makes them refuse a
// higher value before they do anything.
func limitFlags(c *cobra.Command) {
	for _, sub := range c.Commands() {
		limitFlags(sub)
	}
	for name, most := range flagLimits()[groupsKey(c)] {
		f := c.Flags().Lookup(name)
		f.Usage += fmt.Sprintf("; at most %d", most)
		run := c.RunE
		c.RunE = func(c *cobra.Command, args []string) error {
			if err := checkAtMost(f, most); err != nil {
				return cli.Misused(c, err)
			}
			return run(c, args)
		}
	}
}

func checkAtMost(f *pflag.Flag, most int) error {
	for text := range strings.SplitSeq(strings.Trim(f.Value.String(), "[]"), ",") {
		value, _ := strconv.ParseFloat(text, 64) // 0 for an empty list
		if value > float64(most) || math.IsNaN(value) {
			return fmt.Errorf("invalid --%s %s: want at most %d", f.Name, text, most)
		}
	}
	return nil
}
