package command

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// build is what this binary is and where it runs: what a report of a fault needs.
type build struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`   // of the source, where the binary was built in its repository
	Time     string `json:"time,omitempty"`     // of the commit
	Modified bool   `json:"modified,omitempty"` // the source differed from the commit
	Go       string `json:"go"`
	OS       string `json:"os"`
	Arch     string `json:"arch"`
	Kernel   string `json:"kernel,omitempty"` // that runs now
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
			b := thisBuild()
			if f == cli.FormatJSON {
				return cli.PrintJSON(env.Stdout, b)
			}
			return b.print(env.Stdout)
		},
	}
	cli.AddFormat(c, &f)
	return c
}

func thisBuild() build {
	b := build{Version: target.SoftwareVersion, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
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

// commit is the commit for people.
func (b build) commit() string {
	switch {
	case b.Commit == "":
		return "unknown"
	case b.Modified:
		return b.Commit + ", modified"
	}
	return b.Commit
}

func (b build) print(w io.Writer) error {
	_, err := fmt.Fprintf(w, "brokerlab %s\ncommit    %s\ngo        %s %s/%s\nkernel    %s\n", b.Version, b.commit(), b.Go, b.OS, b.Arch, b.Kernel)
	return err
}

// version is the build in one line, for --version.
func version() string {
	b := thisBuild()
	text := b.Version
	if b.Commit != "" {
		text += " " + b.Commit[:min(12, len(b.Commit))]
	}
	if b.Modified {
		text += " (modified)"
	}
	return text + " " + b.Go
}
