// Package selfstart stops a program from starting itself without end.
//
// A lab runs its owner process, brokers, engines and workers with commands of the brokerlab binary, which by default is
// the running program. A program that does not serve those commands would do its usual work again, and so start another
// lab. The parent therefore marks the child with [Mark], and each way to a lab begins with [Guard].
package selfstart

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// variable holds the arguments that a marked process was started with. Its descendants inherit the variable, but have
// other arguments.
const variable = "BROKERLAB_STARTED_WITH"

// refusedStatus is the exit status of [Guard]. It is EX_CONFIG of sysexits.h, which brokerlab has no other use for.
const refusedStatus = 78

// Remedy says how to name a program that serves brokerlab's commands.
const Remedy = "set BROKERLAB_BINARY to the path of brokerlab, or Options.Binary if you call netlab.Up"

// Mark returns the environment entry that marks the process with this command line.
func Mark(commandLine []string) string { return variable + "=" + arguments(commandLine) }

func arguments(commandLine []string) string {
	if len(commandLine) == 0 {
		return ""
	}
	return strings.Join(commandLine[1:], " ")
}

// IsMarked reports whether this process has the mark of [Mark], and so is a part of a lab.
func IsMarked() bool {
	marked, found := os.LookupEnv(variable)
	return found && marked == arguments(os.Args)
}

// Guard ends this process if it has the mark of [Mark].
func Guard() {
	if !IsMarked() {
		return
	}
	fmt.Fprintf(os.Stderr, "%s was started as a part of a lab, but does not serve brokerlab's commands:\n%s\n",
		os.Args[0], Remedy)
	os.Exit(refusedStatus) //nolint:revive,forbidigo // an error would let the caller go on to its next test or lab
}

// Explain adds the cause and the remedy to an error of [exec.Cmd.Wait] if [Guard] ended the process.
func Explain(err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == refusedStatus {
		return fmt.Errorf("its program is not brokerlab (%w): %s", err, Remedy)
	}
	return err
}
