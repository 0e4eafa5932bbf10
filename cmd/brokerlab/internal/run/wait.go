//go:build linux

package run

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// setWait passes --wait on to [stage.Prepare].
func (o *runOptions) setWait(flags *pflag.FlagSet) error {
	if !flags.Changed("wait") {
		return nil
	}
	if err := stage.CheckWait(o.wait); err != nil {
		return cli.Usage("--wait: " + err.Error())
	}
	return os.Setenv(stage.WaitVariable, o.wait)
}

// prepare is [stage.Prepare] with a hint for a user who has to wait.
func prepare(ctx context.Context, env cli.Env) (release func() error, err error) {
	return stage.Prepare(ctx, func() {
		_, _ = fmt.Fprintln(env.Stderr, "To start at once, add --wait no. To give up after five minutes, add --wait 5m.")
	})
}
