//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
)

func newLabDown(env cli.Env) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "down FILE|NAME",
		Short: "Remove a lab and stop everything in it",
		Long: `Remove a lab's processes, namespaces, interfaces, cgroups, mounts and files. This also works after parts of the lab were
killed. It is not an error if the lab does not exist.`,
		Example: runningLab + "  sudo brokerlab lab down one-broker",
		Args:    oneLabOrAll(&all),
		RunE:    func(c *cobra.Command, args []string) error { return labDown(c.Context(), env, args, all) },
	}
	c.Flags().BoolVar(&all, "all", false, "remove all labs on this machine")
	return c
}

// oneLabOrAll returns a validator that requires either exactly one argument, or --all and no argument.
func oneLabOrAll(allFlag *bool) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch {
		case *allFlag && len(args) > 0:
			return errors.New("--all takes no lab")
		case !*allFlag && len(args) != 1:
			return errors.New("want one lab file or lab name, or --all")
		}
		return nil
	}
}

func labDown(ctx context.Context, env cli.Env, args []string, all bool) error {
	if err := netlab.Privileges(); err != nil {
		return err
	}
	names := []string{""}
	var err error
	if all {
		names, err = netlab.List(netlab.Options{})
	} else {
		names[0], err = target.LabName(args[0])
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("timed out after one minute"))
	defer cancel()
	p := cli.NewProgress(env.Stderr)
	var errs error
	var out strings.Builder
	for _, name := range names {
		p.Set("taking down " + name)
		err = netlab.Down(ctx, name, netlab.Options{Progress: p.Set})
		switch {
		case errors.Is(err, netlab.ErrNoLab):
			fmt.Fprintf(&out, "Lab %s is not there.\n", name)
		case err != nil:
			errs = errors.Join(errs, err)
		default:
			fmt.Fprintf(&out, "Lab %s is gone.\n", name)
		}
	}
	if len(names) == 0 {
		out.WriteString("No lab is up.\n")
	}
	p.Stop()
	_, err = io.WriteString(env.Stdout, out.String())
	return errors.Join(errs, err)
}
