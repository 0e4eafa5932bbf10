package cli

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
)

// WarnOfHTMLReportDir prints a warning if the directory that --report names ends in .html. The user then probably
// expects one file, which --report of some other commands writes.
func WarnOfHTMLReportDir(stderr io.Writer, dir string) {
	if strings.EqualFold(filepath.Ext(dir), ".html") {
		fmt.Fprintf(stderr, "warning: --report names a directory: the page will be %s/report.html\n", dir)
	}
}
