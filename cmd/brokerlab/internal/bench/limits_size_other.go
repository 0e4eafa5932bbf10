//go:build !linux

package bench

import (
	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// LimitsOfSystem are the commands below limits that need Linux.
func LimitsOfSystem() []func(cli.Env) *cobra.Command { return nil }
