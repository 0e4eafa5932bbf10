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
			location, program := splitExecArgs(args)
			return labExec(env, location, program)
		},
	}
	c.Flags().SetInterspersed(false) // pass the flags after the first argument on to the program
	return c
}

// splitExecArgs splits args into the location, [LAB] NODE|SUBNET, and the program with its arguments. If "--" is among
// the first three arguments, it marks the split. Otherwise the location is the first two arguments. The location is
// only the first argument if exactly one lab is up, and that argument is neither the lab's name nor a file.
func splitExecArgs(args []string) (location, program []string) {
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

// labExec replaces this process with the program, in the network of the node or subnet that location names. labExec
// returns only if the program could not be started. The error has exit status 127 if the program was not found, and 126
// otherwise.
func labExec(env cli.Env, location, program []string) error {
	lab, nodeOrSubnet, err := openExecTarget(env, location, program)
	if err == nil {
		err = lab.ReplaceProcess(nodeOrSubnet, program)
		if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
			return &cli.ExitError{Code: cli.StatusNotFound, Err: err}
		}
	}
	return &cli.ExitError{Code: cli.StatusCannotExecute, Err: err}
}

// openExecTarget opens the lab for "lab exec", and returns it with the name of the node or subnet to run the program
// in. If location has no lab, it uses the only lab that is up.
func openExecTarget(env cli.Env, location, program []string) (*netlab.Lab, string, error) {
	if err := netlab.Privileges(); err != nil {
		return nil, "", err
	}
	if len(location) == 1 {
		name, err := selectLab(nil)
		if err != nil {
			return nil, "", err
		}
		location = []string{name, location[0]}
	}
	if len(location) != 2 || len(program) == 0 {
		return nil, "", errors.New("want a lab, a node or subnet, then -- and a command")
	}
	lab, err := target.OpenLab(location[0])
	if err != nil {
		return nil, "", err
	}
	// the command runs inside another program, such as a test, whose process must not be replaced
	if env.Stdout != os.Stdout {
		return nil, "", errors.New("lab exec needs a process of its own")
	}
	return lab, location[1], nil
}
