// Command testsummary prints the last lines of make test: how many tests passed, failed and were skipped, and the
// reason for each skip. Its arguments are files of `go test -json` events.
//
// It exits 1 if a test failed, or if CI=true and a test was skipped for a missing dependency. It exits 2 if no test passed.
package main

import (
	"bytes"
	"fmt"
	"os"
)

func main() {
	os.Exit(run(os.Args[1:])) //nolint:forbidigo // this is a main
}

func run(files []string) int {
	all := results{}
	for _, name := range files {
		events, err := os.ReadFile(name) //nolint:gosec // make test names its own files
		if err == nil {
			err = all.add(bytes.NewReader(events))
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "testsummary: read %s: %v\n", name, err)
			return 2
		}
	}
	text, status := all.summary(os.Getenv("CI") == "true")
	if _, err := os.Stdout.WriteString(text); err != nil {
		return 2
	}
	return status
}
