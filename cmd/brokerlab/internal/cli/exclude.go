package cli

import "github.com/spf13/cobra"

// AddExclude adds --exclude to a command that reads directories of ACLs.
func AddExclude(c *cobra.Command, patterns *[]string) {
	c.Flags().StringArrayVar(patterns, "exclude", nil,
		"in a directory, leave out the files and directories that match `GLOB`, such as '*.tf' or 'env/*/test'; may be repeated")
}
