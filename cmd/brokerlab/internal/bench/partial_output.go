//go:build linux

package bench

import (
	"fmt"
	"os"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/outfile"
)

// partialPath returns the file for the output of an interrupted run. That is path, unless it holds an earlier result:
// run.json then becomes run-interrupted.json, and the user is told.
func partialPath(env cli.Env, path string) string {
	info, err := os.Stat(path)
	holdsResult := err == nil && info.Size() > 0 && !outfile.IsStream(path)
	if !holdsResult {
		return path
	}
	partial := runFilePath(path, "interrupted")
	fmt.Fprintf(env.Stderr, "brokerlab: interrupted: %s is unchanged, and this run is in %s\n", path, partial)
	return partial
}
