package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

func goProgram() string { return cmp.Or(os.Getenv("GO"), "go") }

// command returns a command that ctx does not kill. The terminal interrupts the whole process group, and tests need
// time to remove their labs.
func command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return exec.CommandContext(context.WithoutCancel(ctx), name, args...) //nolint:gosec // the tools of the build
}

// output runs a command and returns its standard output.
func output(ctx context.Context, name string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := command(ctx, name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("run %s %s: %w\n%s", name, strings.Join(args, " "), err, &stderr)
	}
	return string(out), nil
}

// makeCommand ignores the flags of the calling make: with -i, a failure would look like a pass.
func makeCommand(ctx context.Context, target string) *exec.Cmd {
	cmd := command(ctx, cmp.Or(os.Getenv("MAKE"), "make"), "--no-print-directory", target)
	cmd.Env = append(os.Environ(), "MAKEFLAGS=")
	cmd.Stderr = os.Stderr
	return cmd
}
