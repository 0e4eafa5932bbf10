package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// alias is the value of an old spelling. It sets the current flag, which therefore counts as given and sees every value.
type alias struct {
	pflag.Value

	flags *pflag.FlagSet
	name  string
}

func (a *alias) Set(text string) error { return a.flags.Set(a.name, text) }

// Alias keeps old, and its shorthand if that is not empty, as hidden spellings of the flag name of c.
func Alias(c *cobra.Command, name, old, shorthand string) {
	flags := c.Flags()
	flags.VarPF(&alias{flags.Lookup(name).Value, flags, name}, old, shorthand, "the same as --"+name).Hidden = true
}

// CurrentName returns the name that help shows for f: its own, unless f is an [Alias].
func CurrentName(f *pflag.Flag) string {
	if a, ok := f.Value.(*alias); ok {
		return a.name
	}
	return f.Name
}
