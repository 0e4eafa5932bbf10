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

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// notPasted lists the commands whose examples need more than a broker and a shell, and what.
func notPasted() map[string]string {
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

// What --help gives as an example works as it is pasted, in an empty directory, but for the broker's address.
func TestTheExamplesOfHelpWork(t *testing.T) {
	needKcat(t)
	b := startBroker(t, authorized()...)
	mustRun(t, "x\n", "kcat", b.kcat("PLAINTEXT", "-P", "-t", "orders")...)
	bin := t.TempDir()
	if err := os.Symlink(path(t), filepath.Join(bin, "brokerlab")); err != nil {
		t.Fatal(err)
	}
	needsLab := regexp.MustCompile(`(?m)^ *sudo .* --lab .*$`) // the tests of --lab cover these
	pasted := 0
	var paste func(command []string)
	paste = func(command []string) {
		name := strings.Join(command, " ")
		if _, ok := notPasted()[name]; ok {
			return
		}
		help := mustRun(t, "", path(t), append(command[1:], "--help")...)
		commands := section(help, "Available Commands")
		if len(command) == 1 { // its commands are in groups, and its examples have a test of their own
			_, commands, _ = strings.Cut(help, section(help, "Examples"))
		} else if examples := section(help, "Examples"); examples != "" {
			pasted++
			examples = needsLab.ReplaceAllString(examples, "")
			pasteExamples(t, bin, name, strings.ReplaceAll(examples, "localhost:9092", b.address("PLAINTEXT")))
		}
		for _, m := range regexp.MustCompile(`(?m)^ {2}([a-z][a-z-]*) `).FindAllStringSubmatch(commands, -1) {
			if m[1] != "help" && m[1] != "completion" {
				paste(append(slices.Clip(command), m[1]))
			}
		}
	}
	paste([]string{"brokerlab"})
	paste([]string{"brokerlab", "clients", "jar"}) // it needs no clients
	if pasted < 15 {
		t.Errorf("only %d commands have examples", pasted)
	}
}

func TestTheThreeJobsOfRootHelpWorkAndTheirFilesBelongToTheSudoUser(t *testing.T) {
	kit.Long(t, "it runs a spec, a benchmark and a check")
	needRoot(t)
	bin := t.TempDir()
	if err := os.Symlink(path(t), filepath.Join(bin, "brokerlab")); err != nil {
		t.Fatal(err)
	}
	const sudo = `chown 1234 .; sudo() { SUDO_UID=1234 SUDO_GID=1234 "$@" --report "out/$2"; }` + "\n"
	const owners = `
		test -f out/run/report.html -a -f out/bench -a -f out/check/junit.xml
		test -z "$(find out ! -uid 1234)"`
	pasteExamples(t, bin, "brokerlab", sudo+section(mustRun(t, "", path(t), "--help"), "Examples")+owners)
}

// section is a part of what --help prints.
func section(help, name string) string {
	_, rest, _ := strings.Cut(help, "\n"+name+":\n")
	text, _, _ := strings.Cut(rest, "\n\n")
	return text
}

func pasteExamples(t *testing.T, bin, name, examples string) {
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
