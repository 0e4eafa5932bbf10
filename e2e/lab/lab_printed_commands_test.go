package lab

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// consoleProducer stands in for kafka-console-producer.sh if that is not installed. It takes the same options and
// produces with kcat, but only if the properties file exists and names the same brokers.
const consoleProducer = `#!/bin/bash -eu
[ "$1 $3 $5" = "--bootstrap-server --command-config --topic" ]
grep -qxF "bootstrap.servers=$2" "$4"
exec kcat -F "${4%.properties}.kcat" -P -t "$6"
`

func TestThePrintedCommandsProduceAndConsume(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	harness.NeedKcat(t)
	port := kit.FreePort()
	file := harness.WriteFile(t, t.TempDir(), "paste.yaml", `
name: e2e-paste
nodes:
  b1: {kind: broker, expose: [`+strconv.Itoa(port)+`]}
subnets:
  six: {cidr: "fd00:9::/64"}
  four: {cidr: 10.9.0.0/24}
users: {alice: {}, bob: {}}
`)
	t.Cleanup(func() { harness.MustRun(t, "", harness.BinaryPath(t), "lab", "down", file) })
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "up", file)
	bin := t.TempDir()
	if err := os.Symlink(harness.BinaryPath(t), filepath.Join(bin, "brokerlab")); err != nil {
		t.Fatal(err)
	}
	if _, err := exec.LookPath("kafka-console-producer.sh"); err != nil {
		script := harness.WriteFile(t, bin, "kafka-console-producer.sh", consoleProducer)
		if err := os.Chmod(script, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if sudoOutput := harness.MustRun(t, "", "env", "SUDO_USER=nobody", harness.BinaryPath(t), "lab", "inspect", file); strings.Count(sudoOutput, " sudo ") != 6 {
		t.Errorf("under sudo, inspect does not print six commands with sudo:\n%s", sudoOutput)
	}
	if labs := harness.MustRun(t, "", harness.BinaryPath(t), "__complete", "lab", "down", "e2e-past"); !strings.HasPrefix(labs, "e2e-paste\n") {
		t.Errorf("lab down completes to %q, want the running lab", labs)
	}
	out := harness.MustRun(t, "", "env", "SUDO_USER=", harness.BinaryPath(t), "lab", "inspect", file, "--wide")
	_, lines, ok := strings.Cut(out, "\nTo paste:\n")
	if !ok {
		t.Fatalf("inspect prints nothing to paste:\n%s", out)
	}
	commands := 0
	for line := range strings.Lines(strings.ReplaceAll(lines, " \\\n", " ")) { // join continuation lines
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") {
			continue
		}
		commands++
		r := harness.Run(t, "", "env", "PATH="+bin+":"+os.Getenv("PATH"), "bash", "-euo", "pipefail", "-c", line)
		if r.Code != 0 || strings.Contains(line, " -C ") && !strings.HasPrefix(r.Stdout, "hello\n") {
			t.Errorf("%s: exit %d, printed %q\n%s", line, r.Code, r.Stdout, r.Stderr)
		}
	}
	// three commands for each of the four default listeners, and three for the exposed port
	if want := 3 * 5; commands != want {
		t.Errorf("inspect prints %d commands, want %d:\n%s", commands, want, lines)
	}
}

func TestNodesAndSubnetsResolveNodeNames(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	file := harness.WriteFile(t, t.TempDir(), "names.yaml", `
name: e2e-names
nodes:
  b1: {kind: broker}
  web: {kind: exec, cmd: "sleep infinity"}
subnets: {four: {cidr: 10.9.0.0/24}, six: {cidr: "fd00:9::/64"}}
`)
	t.Cleanup(func() { harness.MustRun(t, "", harness.BinaryPath(t), "lab", "down", file) })
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "up", file)
	for _, from := range []string{"b1", "web", "four", "six"} {
		for _, name := range []string{"b1", "web"} {
			harness.MustRun(t, "", harness.BinaryPath(t), "lab", "exec", file, from, "--", "getent", "hosts", name)
		}
		// The node must also be reachable by name. "connections list" shows at least the connection that the command
		// itself has opened.
		got := harness.MustRun(t, "", harness.BinaryPath(t), "lab", "exec", file, from, "--", harness.BinaryPath(t), "connections", "list", "--bootstrap-server", "b1:9092")
		if !strings.Contains(got, "PLAINTEXT") {
			t.Errorf("from %s: %s, want a connection", from, got)
		}
	}
}
