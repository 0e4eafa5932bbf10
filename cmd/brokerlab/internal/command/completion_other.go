//go:build !linux

package command

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Suites and labs exist only on Linux.

func argumentCompletion(*cobra.Command) cobra.CompletionFunc { return nil }

func labFlagCompletion(*pflag.Flag) cobra.CompletionFunc { return nil }
