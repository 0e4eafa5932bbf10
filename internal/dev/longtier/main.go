// Command longtier runs `make test-long`: the tests that have long cases, the cross builds and fuzzing. It goes on
// after a failure and repeats nothing. A test that passes on a clean commit is recorded in build/test-long as soon as
// it ends, and later runs of the same code leave it out. scripts/test-long.sh builds and starts it.
//
// Its arguments are packages. Their long tests then run even if they have a record, and nothing else runs.
//
// It exits 1 if a test failed. It exits 2 if a test lacked a dependency, a package ran no test, or the code changed
// after a start on a clean commit.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
)

// The exit statuses other than 0.
const (
	exitFailed      = 1
	exitIncomplete  = 2
	exitInterrupted = 130
)

func main() {
	os.Exit(run(os.Stdout)) //nolint:forbidigo // main may exit the process
}

// run does what the command line says, and returns the exit status.
func run(out io.Writer) int {
	r := &runner{out: out}
	flag.StringVar(&r.asRoot, "as-root", "", "the `path` of scripts/as-root.sh")
	flag.StringVar(&r.testsummary, "testsummary", "", "the `path` of the built internal/dev/testsummary")
	list := flag.Bool("list", false, "print the package and the name of each long test, and run none")
	flag.Parse() //nolint:revive // run is main without its exit, and a wrong flag should end the process
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	var status int
	tests, err := findLongTests(ctx, flag.Args())
	switch {
	case err != nil:
	case len(tests) == 0:
		err = errors.New("the packages have no long tests")
	case *list:
		for _, c := range tests {
			fmt.Fprintln(out, c.pkg, c.name)
		}
	default:
		r.named = flag.NArg() > 0
		status, err = r.run(ctx, tests)
	}
	if ctx.Err() != nil {
		return exitInterrupted
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "test-long:", err)
		return exitIncomplete
	}
	return status
}
