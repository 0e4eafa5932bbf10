package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// skippedHelpExamples lists the commands whose help examples need more than a broker and a shell. Each value names the
// requirement, and usually the guide or test that covers the command.
func skippedHelpExamples() map[string]string {
	return map[string]string{
		"brokerlab broker":               "a server.properties; broker.md",
		"brokerlab clients":              "clients that tell their configs; config-push.md",
		"brokerlab check":                "a lab; reproduce-acls.md",
		"brokerlab connections watch":    "somebody who looks; the tests of connections",
		"brokerlab engine":               "brokers before it; cluster.md",
		"brokerlab fleet":                "workers; walkthroughs/fleet.md",
		"brokerlab kafka":                "Maven; walkthroughs/kafka-node.md",
		"brokerlab kernel":               "a lab; inspect.md",
		"brokerlab lab":                  "a lab; labs.md",
		"brokerlab run":                  "minutes; suites.md",
		"brokerlab ui":                   "an interrupt; walkthroughs/live-page.md",
		"brokerlab bench":                "minutes; benchmark.md",
		"brokerlab limits":               "connections that wait; walkthroughs/waiting-clients.md",
		"brokerlab connections timeline": "somebody whose connection it is; walkthroughs/waiting-clients.md",
		"brokerlab doctor":               "a kernel that has everything, and one that has not",
		"brokerlab connections close":    "somebody to close; walkthroughs/waiting-clients.md",
	}
}

// The examples in --help must work in an empty directory as they are printed. The test replaces the broker's address,
// and leaves out the lines that need a lab and the commands in skippedHelpExamples.
func TestTheHelpExamplesWork(t *testing.T) {
	t.Parallel()
	harness.NeedKcat(t)
	b := harness.StartBroker(t, harness.AuthorizerProperties()...)
	harness.MustRun(t, "x\n", "kcat", b.KcatArgs("PLAINTEXT", "-P", "-t", "orders")...)
	bin := t.TempDir()
	if err := os.Symlink(harness.BinaryPath(t), filepath.Join(bin, "brokerlab")); err != nil {
		t.Fatal(err)
	}
	needsLab := regexp.MustCompile(`(?m)^ *sudo .* --lab .*$`) // the tests of the --lab flag cover these example lines
	commandsWithExamples := 0
	var runExamples func(command []string)
	runExamples = func(command []string) {
		name := strings.Join(command, " ")
		if _, ok := skippedHelpExamples()[name]; ok {
			return
		}
		help := harness.MustRun(t, "", harness.BinaryPath(t), append(command[1:], "--help")...)
		commands := harness.HelpSection(help, "Available Commands")
		// The root command lists its subcommands in several groups, below its usage line. A separate test runs the
		// root command's examples.
		if len(command) == 1 {
			_, commands, _ = strings.Cut(help, harness.HelpSection(help, "Usage"))
		} else if examples := harness.HelpSection(help, "Examples"); examples != "" {
			commandsWithExamples++
			examples = needsLab.ReplaceAllString(examples, "")
			runHelpExamples(t, bin, name, strings.ReplaceAll(examples, "localhost:9092", b.Address("PLAINTEXT")))
		}
		for _, m := range regexp.MustCompile(`(?m)^ {2}([a-z][a-z-]*) `).FindAllStringSubmatch(commands, -1) {
			if m[1] != "help" && m[1] != "completion" {
				runExamples(append(slices.Clip(command), m[1]))
			}
		}
	}
	runExamples([]string{"brokerlab"})
	// "brokerlab clients" is skipped above, but this subcommand needs no connected clients.
	runExamples([]string{"brokerlab", "clients", "jar"})
	if commandsWithExamples < 15 {
		t.Errorf("only %d commands have examples", commandsWithExamples)
	}
}

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestTheRootHelpExamplesWorkAndTheSudoUserOwnsTheirFiles(t *testing.T) {
	kit.Long(t, "it runs specs, a benchmark and a check")
	harness.NeedRoot(t)
	bin := t.TempDir()
	if err := os.Symlink(harness.BinaryPath(t), filepath.Join(bin, "brokerlab")); err != nil {
		t.Fatal(err)
	}
	const sudo = `
		chown 1234 .
		brokerlab lab init --example acls
		brokerlab() {
			[ "$1" = lab ] || set -- "$@" --report "out/$1/"
			SUDO_UID=1234 SUDO_GID=1234 command brokerlab "$@"
		}
	`
	const owners = `
		test -f out/run/report.html -a -f out/bench/report.html -a -f out/check/junit.xml
		test -z "$(find out ! -uid 1234)"`
	runHelpExamples(t, bin, "brokerlab", sudo+harness.HelpSection(harness.MustRun(t, "", harness.BinaryPath(t), "--help"), "Examples")+owners)
}

// runHelpExamples runs the examples of the command name as a shell script in an empty directory, with the directory bin
// first in PATH.
func runHelpExamples(t *testing.T, bin, name, examples string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), kit.Timeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-euxo", "pipefail", "-c", examples)
	shell.Dir = t.TempDir()
	shell.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	if out, err := shell.CombinedOutput(); err != nil {
		t.Errorf("examples of %s: %v\n%s", name, err, kit.LastLines(string(out), kit.LogTailLines))
	}
}
