package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// namesInput reports whether a flag holds one value that says what a command reads or acts on: a file, a cluster, a process
// or a filter. Every text flag does unless it is listed here, so that a new one is safe by default.
func namesInput(f *pflag.Flag) bool {
	if f.Value.Type() != "string" {
		return f.Value.Type() == "int" && f.Name == "pid" || f.Name == "client-port" || f.Name == "node-id"
	}
	return !slices.Contains([]string{
		// how results are shown, and where they go
		"format", "from", "to", "group-by", "subnet-prefix", "strimzi-api-version", "strimzi-cluster",
		"output", "junit", "report", "save", "listen",
		// amounts and modes
		"behaviour", "idle-timeout", "jitter", "loss", "memory", "on-idle", "rtt", "wait",
	}, f.Name)
}

// singleValue notes the different values that a flag is given.
type singleValue struct {
	pflag.Value

	given []string
}

func (v *singleValue) Set(text string) error {
	if !slices.Contains(v.given, text) {
		v.given = append(v.given, text)
	}
	return v.Value.Set(text)
}

// RefuseRepeatedInputs makes root and all commands below it end with status 2 if a second value of a flag would replace an
// input. Flags that take a list keep all values, and for other options the last value wins.
func RefuseRepeatedInputs(root *cobra.Command) {
	watchInputs(root)
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) (err error) {
		c.Flags().Visit(func(f *pflag.Flag) {
			if v, ok := f.Value.(*singleValue); ok && len(v.given) > 1 && err == nil {
				err = Misused(c, fmt.Errorf("--%s takes one value, but has %q and %q: run the command once for each", f.Name, v.given[0], v.given[1]))
			}
		})
		return err
	}
}

func watchInputs(c *cobra.Command) {
	watch := func(f *pflag.Flag) {
		if _, done := f.Value.(*singleValue); !done && namesInput(f) {
			f.Value = &singleValue{Value: f.Value}
		}
	}
	c.Flags().VisitAll(watch)
	c.PersistentFlags().VisitAll(watch)
	for _, sub := range c.Commands() {
		watchInputs(sub)
	}
}
