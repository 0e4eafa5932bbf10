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
	all := results{}
	for _, name := range os.Args[1:] {
		events, err := os.ReadFile(name)
		if err == nil {
			err = all.add(bytes.NewReader(events))
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "testsummary: read %s: %v\n", name, err)
			os.Exit(2)
		}
	}
	text, status := all.summary(os.Getenv("CI") == "true")
	if _, err := os.Stdout.WriteString(text); err != nil {
		status = 2
	}
	os.Exit(status)
}
