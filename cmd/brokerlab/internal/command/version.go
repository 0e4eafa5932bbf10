package command

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/software"
)

// buildInfo describes this binary and the system that it runs on, for bug reports.
type buildInfo struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`   // the Git commit, if the binary was built in its repository
	Time     string `json:"time,omitempty"`     // the time of the commit
	Modified bool   `json:"modified,omitempty"` // the work tree had uncommitted changes
	Go       string `json:"go"`
	OS       string `json:"os"`
	Arch     string `json:"arch"`
	Kernel   string `json:"kernel,omitempty"` // the name and release of the running kernel
}

func newVersion(env cli.Env) *cobra.Command {
	var f cli.Format
	c := &cobra.Command{
		Use:     "version",
		Short:   "Print the version, the build and the kernel release",
		Long:    `Print the version, commit and Go release of this binary, and the running kernel. Include them in bug reports.`,
		Example: "  brokerlab version\n  brokerlab version --format json",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			b := readBuildInfo()
			if f == cli.FormatJSON {
				return cli.PrintJSON(env.Stdout, b)
			}
			return b.print(env.Stdout)
		},
	}
	cli.AddFormat(c, &f)
	return c
}

// readBuildInfo returns the version and Git commit of this binary, and the system that it runs on. Details that are not
// available stay empty.
func readBuildInfo() buildInfo {
	b := buildInfo{Version: software.Version, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			switch s.Key {
			case "vcs.revision":
				b.Commit = s.Value
			case "vcs.time":
				b.Time = s.Value
			case "vcs.modified":
				b.Modified = s.Value == "true"
			}
		}
	}
	var name unix.Utsname
	if err := unix.Uname(&name); err == nil {
		b.Kernel = unix.ByteSliceToString(name.Sysname[:]) + " " + unix.ByteSliceToString(name.Release[:])
	}
	return b
}

// commitText formats the commit for display.
func (b buildInfo) commitText() string {
	switch {
	case b.Commit == "":
		return "unknown"
	case b.Modified:
		return b.Commit + ", modified"
	}
	return b.Commit
}

func (b buildInfo) print(w io.Writer) error {
	_, err := fmt.Fprintf(w, "brokerlab %s\ncommit    %s\ngo        %s %s/%s\nkernel    %s\n", b.Version, b.commitText(), b.Go, b.OS, b.Arch, b.Kernel)
	return err
}

// versionLine returns the one-line description of the build for --version.
func versionLine() string {
	b := readBuildInfo()
	text := b.Version
	if b.Commit != "" {
		const shortHashLength = 12
		text += " " + b.Commit[:min(shortHashLength, len(b.Commit))]
	}
	if b.Modified {
		text += " (modified)"
	}
	return text + " " + b.Go
}
