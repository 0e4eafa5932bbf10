// Command testsummary prints the summary at the end of `make test`: the slowest tests, the reason for each skip, and how
// many tests passed, failed and were skipped. Its arguments are files of `go test -json` events.
//
// It exits 1 if a test failed, or if CI=true and a test was skipped for a missing dependency. It exits 2 if no test
// passed or a file cannot be read.
package main

import (
	"bytes"
	"fmt"
	"os"
)

func main() {
	os.Exit(run(os.Args[1:])) //nolint:forbidigo // main may exit the process
}

// run prints the summary of the test events in the files, and returns the exit status. The status is 2 if a file cannot
// be read or the summary cannot be written.
func run(files []string) int {
	collected := results{}
	for _, name := range files {
		events, err := os.ReadFile(name) //nolint:gosec // the file names come from the Makefile
		if err == nil {
			err = collected.add(bytes.NewReader(events))
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "testsummary: read %s: %v\n", name, err)
			return 2
		}
	}
	text, status := collected.summary(os.Getenv("CI") == "true")
	if _, err := os.Stdout.WriteString(text); err != nil {
		return 2
	}
	return status
}
