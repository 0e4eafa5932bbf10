//go:build linux

// Command longtier runs parts of the long tier, and ends with the result and time of each. It records each package
// that passes, and does not run it again until one of its inputs changes. The Makefile runs it in the repository root.
//
//	longtier -parts "PART …" -- COMMAND …   runs COMMAND --events=FILE PACKAGE for each package with long tests
//	longtier -- COMMAND …                   runs COMMAND once, and records nothing
//
// Only one longtier works on a machine at a time, and it ends every process that a command leaves behind.
//
// It exits 1 if a part failed, 2 if it cannot start, and 130 after a signal.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

const (
	statusFailed      = 1
	statusUnusable    = 2
	statusInterrupted = 130
)

func main() {
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) //nolint:forbidigo // main may exit the process
}

func run(args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("longtier", flag.ContinueOnError)
	flags.SetOutput(stderr)
	parts := flags.String("parts", "", "the parts to run, separated by spaces")
	lock := flags.String("lock", "brokerlab-long-tier", "the name of the lock that runs wait for")
	if flags.Parse(args) != nil || flags.NArg() == 0 {
		fmt.Fprintln(stderr, `usage: longtier [-parts "PART …"] -- COMMAND …`)
		return statusUnusable
	}
	// A run under nohup must go on ignoring SIGHUP.
	signals := slices.DeleteFunc([]os.Signal{syscall.SIGINT, syscall.SIGHUP}, signal.Ignored)
	ctx, stop := signal.NotifyContext(context.Background(), append(signals, syscall.SIGTERM)...)
	defer stop()

	status, err := runAlone(ctx, *lock, strings.Fields(*parts), flags.Args(), stdout)
	if err != nil && !errors.Is(err, context.Cause(ctx)) {
		fmt.Fprintln(stderr, "longtier:", err)
		status = statusUnusable
	}
	if ctx.Err() != nil {
		return statusInterrupted
	}
	return status
}

// runAlone waits for the lock, and then runs the parts, or without parts the command itself.
func runAlone(ctx context.Context, lockName string, parts, command []string, out io.Writer) (status int, err error) {
	lock, err := acquireLock(ctx, lockName, out)
	if err != nil {
		return 0, err
	}
	defer lock.Close() //nolint:errcheck // the process is about to exit
	if len(parts) == 0 {
		return supervise(ctx, command)
	}
	r := runner{command: command, out: out}
	var results []partResult
	for _, part := range parts {
		result := r.runPart(ctx, part)
		if result.outcome != passed {
			status = statusFailed
		}
		results = append(results, result)
	}
	printResults(out, results)
	return status, nil
}
