package command

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab"
	embedded "github.com/brokerlab/brokerlab/cmd/brokerlab/internal/examples"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

// addCompletions lets the shell complete the arguments and flag values of c and of all commands below it. What they take is read
// from their help, so a new command needs no entry here. Completion never connects to a broker.
func addCompletions(c *cobra.Command) {
	register := func(f *pflag.Flag) {
		if complete := flagCompletion(f); complete != nil {
			_ = c.RegisterFlagCompletionFunc(f.Name, complete) // it fails only for a flag that has one
		}
	}
	c.Flags().VisitAll(register)
	c.PersistentFlags().VisitAll(register)
	c.ValidArgsFunction = argumentCompletion(c)
	for _, sub := range c.Commands() {
		addCompletions(sub)
	}
}

func flagCompletion(f *pflag.Flag) cobra.CompletionFunc {
	switch placeholder, _ := pflag.UnquoteUsage(f); {
	case f.Name == "format" && strings.Contains(placeholder, "|"):
		return oneOf(func() []string { return strings.Split(placeholder, "|") })
	case f.Name == "from" && placeholder == "format":
		return oneOf(aclfile.InputFormats)
	case f.Name == "to" && placeholder == "format":
		return oneOf(aclfile.Formats)
	case f.Name == "target":
		return oneOf(targets)
	case f.Name == "example":
		return oneOf(exampleNames)
	}
	return labFlagCompletion(f)
}

// oneOf completes one of some words, and no file name.
func oneOf[S ~string](words func() []S) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return beginningWith(typed, words()), cobra.ShellCompDirectiveNoFileComp
	}
}

func beginningWith[S ~string](typed string, words []S) []string {
	var found []string
	for _, word := range words {
		if strings.HasPrefix(string(word), typed) {
			found = append(found, string(word))
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// targets are the products, and the Kafka releases on this machine.
func targets() []string {
	all := []string{"brokerlab", "kafka"}
	homes, _ := kafkahome.List() // completion has no place for an error
	for _, home := range homes {
		all = append(all, "kafka:"+home.Version)
	}
	return all
}

func exampleNames() []string {
	all, _ := embedded.List(brokerlab.Files) // they are in the binary
	names := make([]string, len(all))
	for i := range all {
		names[i] = all[i].Name
	}
	return names
}
