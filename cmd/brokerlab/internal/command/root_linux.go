package command

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/bench"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/lab"
	runsuites "github.com/brokerlab/brokerlab/cmd/brokerlab/internal/run"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/serve"
	"github.com/brokerlab/brokerlab/netlab"
)

// cannotRun reports whether err says that a command lacks root or its lab.
func cannotRun(err error) bool {
	return errors.Is(err, netlab.ErrPrivileges) || errors.Is(err, netlab.ErrNoLab)
}

// systemCommands are the subcommands that need Linux.
func systemCommands() []func(cli.Env) *cobra.Command {
	return []func(cli.Env) *cobra.Command{
		serve.NewBroker, serve.NewEngine,
		lab.New,
		lab.NewCheck,
		runsuites.New,
		bench.New,
		lab.NewKernel,
		lab.NewDoctor,
		newDocs,
		bench.NewFleet, bench.NewFleetWorker,
	}
}
