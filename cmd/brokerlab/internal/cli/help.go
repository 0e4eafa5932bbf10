package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// RenameScriptExamples replaces the names of Kafka's scripts in examples with the equivalent brokerlab commands:
// "kafka-acls.sh" becomes "brokerlab acls".
func RenameScriptExamples(examples string) string {
	for _, name := range []string{"acls", "configs", "features"} {
		examples = strings.ReplaceAll(examples, "kafka-"+name+".sh ", "brokerlab "+name+" ")
	}
	return examples
}

// StyleHelp wraps the help text of c and of all its subcommands to [textfmt.HelpWidth], and makes an invalid command
// line exit with status 2.
func StyleHelp(c *cobra.Command) {
	c.Long = textfmt.Fold(c.Long, textfmt.HelpWidth)
	if c.HasSubCommands() && !c.Runnable() {
		c.SuggestionsMinimumDistance = 2 // suggest subcommands that are at most two edits away from a mistyped name
		c.Args = UnknownCommand
		c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
		c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
			if unknown := UnknownCommand(c, c.Flags().Args()); unknown != nil {
				err = unknown // the flag is unknown because the subcommand is, so report the subcommand
			}
			return Misused(c, err)
		})
	} else {
		c.SetFlagErrorFunc(Misused)
	}
	validateArgs := c.Args
	c.Args = func(c *cobra.Command, args []string) error {
		var err error
		if validateArgs != nil {
			err = validateArgs(c, args)
		}
		if err == nil {
			// cobra would check required flags and flag groups later, but its error would cause exit status 1 instead
			// of 2.
			err = errors.Join(c.ValidateRequiredFlags(), c.ValidateFlagGroups())
		}
		if err != nil {
			return Misused(c, err)
		}
		return nil
	}
	for _, sub := range c.Commands() {
		StyleHelp(sub)
	}
}

// Misused is the error for an invalid command line of c: exit status 2, and a pointer to its help.
func Misused(c *cobra.Command, err error) error {
	return Usage(strings.TrimSpace(err.Error()) + " (see " + c.CommandPath() + " --help)")
}

// UnknownCommand is the argument check of a command that does nothing itself: a word that is left over is none of its own.
func UnknownCommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	text := "unknown command: " + c.CommandPath() + " " + args[0]
	near := c.SuggestionsFor(args[0])
	for _, group := range c.Commands() {
		for _, sub := range group.Commands() {
			if sub.Name() == args[0] && !sub.Hidden && !group.Hidden {
				near = append(near, group.Name()+" "+sub.Name())
			}
		}
	}
	if len(near) > 0 {
		text += ": did you mean " + strings.Join(near, " or ") + "?"
	}
	return errors.New(text)
}
