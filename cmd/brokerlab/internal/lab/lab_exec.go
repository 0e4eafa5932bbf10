//go:build linux

package lab

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
)

func newLabExec(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "exec [FILE|NAME] NODE|SUBNET -- COMMAND [ARG …]",
		Short: "Run a program in the network of a node or subnet",
		Long: `Run a program in the network namespace of a node or subnet, or of the lab's router (router). Node names
resolve through /etc/hosts; there is no DNS. The lab can be omitted if only one is up.

As with ip netns exec, the program replaces this process: it receives every signal itself, and /sys/class/net shows the
interfaces of the node or subnet. lab down kills the program and its children.

Exit status: that of the program; 126 when it cannot be run, 127 when it is not found. If a signal ends the program, a
shell reports 128 plus the signal's number.`,
		Example: runningLab + "  sudo brokerlab lab exec one-broker office -- kcat -L -b broker1:9092\n  sudo brokerlab lab exec one-broker broker1 -- ss -ltn",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			where, program := splitExec(args)
			return labExec(env, where, program)
		},
	}
	c.Flags().SetInterspersed(false) // flags of the program are the program's
	return c
}

// splitExec tells the place from the program: by the first --, or else by how many labs there are.
func splitExec(args []string) (where, program []string) {
	for i, arg := range args[:min(3, len(args))] {
		if arg == "--" {
			return args[:i], args[i+1:]
		}
	}
	names, err := netlab.List(netlab.Options{})
	if err == nil && len(names) == 1 && args[0] != names[0] && !target.IsFile(args[0]) {
		return args[:1], args[1:]
	}
	n := min(2, len(args))
	return args[:n], args[n:]
}

// labExec returns only if the program could not be started.
func labExec(env cli.Env, where, program []string) error {
	lab, place, err := openPlace(env, where, program)
	if err == nil {
		if err = lab.ReplaceProcess(place, program); errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
			return &cli.ExitError{Code: cli.StatusNotFound, Err: err}
		}
	}
	return &cli.ExitError{Code: cli.StatusCannotExecute, Err: err}
}

func openPlace(env cli.Env, where, program []string) (*netlab.Lab, string, error) {
	if err := netlab.Privileges(); err != nil {
		return nil, "", err
	}
	if len(where) == 1 {
		name, err := onlyLab(nil)
		if err != nil {
			return nil, "", err
		}
		where = []string{name, where[0]}
	}
	if len(where) != 2 || len(program) == 0 {
		return nil, "", errors.New("want a lab, a node or subnet, then -- and a command")
	}
	lab, err := target.OpenLab(where[0])
	if err != nil {
		return nil, "", err
	}
	if env.Stdout != os.Stdout { // the command runs inside another program, which must not be replaced
		return nil, "", errors.New("lab exec needs a process of its own")
	}
	return lab, where[1], nil
}
