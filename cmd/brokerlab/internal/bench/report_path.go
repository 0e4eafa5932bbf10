//go:build linux

package bench

import (
	"os"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/outfile"
)

// reportPathHelp ends the description of --report.
const reportPathHelp = "to `FILE` (HTML), or into a directory that exists or ends in /"

// reportDirectory returns the directory that --report names, with a final slash, and creates it if necessary. It returns
// "" if the value names a file.
func reportDirectory(value string) (string, error) {
	if strings.HasSuffix(value, "/") {
		return value, cli.OutputError("--report", value, outfile.MkdirAll(value))
	}
	if info, err := os.Stat(value); err == nil && info.IsDir() {
		return value + "/", nil
	}
	return "", nil
}
