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
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// exampleOutputs maps each lab file in examples/ to texts that its commands must print.
func exampleOutputs() map[string][]string {
	return map[string][]string{
		"dual-stack.yaml": {"10.1.0.1", "2001:db8:1:0:0:0:0:1", "10.2.0.1", "2001:db8:2:0:0:0:0:1"},
		"exec.yaml":       {"200\n200\n"},
		"foreign-program.yaml": {
			"at broker1:9092", "PLAINTEXT  9092", "200\n", "10.1.0.1 - - [", `"GET / HTTP/1.1" 200`,
		},
		"four-protocols.yaml": {
			"at broker1:29092", "at broker1:29093", "at broker1:29094", "at broker1:29095", "User:alice",
		},
		"kafka.yaml":         {"kafka kafka1 at 198.18.0.2", "hello\n", "broker 1 at broker1:9092", "node kafka1: counted in the kernel"},
		"load-balancer.yaml": {"broker 1 at lb:9095", "User:alice", "192.0.2.20"},
		"wan.yaml":           {"at broker1:9092", "branch  200ms  5ms     1%"},
		"many-subnets.yaml":  {"200 subnets with 400 prefixes", "10.8.0.1", "10.8.199.1"},
		"nat.yaml":           {"203.0.113.7", "198.51.100.1"},
		"one-broker.yaml":    {"hello\n"},
		"quickstart.yaml":    {"at broker1:9092", "at 127.0.0.1:29195"},
		"rolling-upgrade.yaml": {
			"CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.", "metadata.version was upgraded to 33.", "hello\n",
		},
		"in-front-of-kafka.yaml": {
			"through the proxy\n", "without kafka2\n", "broker 2 at broker2:9095", "broker 3 at broker3:9095", "live",
		},
		"three-brokers.yaml": {
			"hello\n", "live", "Node broker2 of lab three-brokers: killed", "(principal=User:bob, host=*, operation=READ, permissionType=ALLOW)", "broker2:9095",
		},
		"whole-ten.yaml": {"10.0.0.1"},
	}
}

// Each example begins with a comment that lists commands for trying the example. The last command removes the lab. This
// test runs the commands unchanged.
//
//nolint:paralleltest // its labs have the same names as those of the guides
func TestTheCommandsOfTheExamplesWork(t *testing.T) {
	harness.NeedRoot(t)
	harness.NeedKcat(t)
	files, err := filepath.Glob("../examples/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	if err := os.Symlink(harness.BinaryPath(t), filepath.Join(bin, "brokerlab")); err != nil {
		t.Fatal(err)
	}
	commandLine := regexp.MustCompile(`(?m)^# {3}(.*)$`)
	var exampleNames []string
	for _, file := range files {
		name := filepath.Base(file)
		exampleNames = append(exampleNames, name)
		t.Run(name, func(t *testing.T) {
			harness.RunThreeAtOnce(t) // the examples share no lab name or host port, and they mostly wait
			want := exampleOutputs()[name]
			if len(want) == 0 {
				t.Fatal("nobody says what its commands print")
			}
			text := harness.ReadFile(t, file)
			if strings.Contains(text, "python3") {
				harness.NeedProgram(t, "python3")
			}
			if strings.Contains(text, "haproxy") {
				harness.NeedProgram(t, "haproxy")
			}
			for _, version := range kafkaVersions(text) {
				kit.Long(t, "it starts Apache Kafka")
				harness.NeedKafka(t, version)
			}
			t.Cleanup(func() { harness.Brokerlab(t, "lab", "down", file) }) // in case a command fails and leaves the lab up
			script := &strings.Builder{}
			for _, m := range commandLine.FindAllStringSubmatch(text, -1) {
				script.WriteString(m[1] + "\n")
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute) // Java is slow on a busy machine
			defer cancel()
			shell := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", script.String())
			shell.Dir = ".."
			shell.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
			out, err := shell.CombinedOutput()
			if err != nil {
				t.Fatalf("%v; the last of it:\n%s", err, kit.LastLines(string(out), kit.LogTailLines))
			}
			for _, w := range want {
				if !strings.Contains(string(out), w) {
					t.Errorf("its commands do not print %q:\n%s", w, out)
				}
			}
			for _, suffix := range []string{"", ".lock"} {
				if _, err := os.Lstat("/run/brokerlab/" + strings.TrimSuffix(name, ".yaml") + suffix); err == nil {
					t.Errorf("after down the lab's folder or lock %q is left", suffix)
				}
			}
		})
	}
	for name := range exampleOutputs() {
		if !slices.Contains(exampleNames, name) {
			t.Errorf("examples/%s is gone", name)
		}
	}
}

// kafkaVersions returns the versions of Apache Kafka that an example or a guide uses.
func kafkaVersions(text string) []string {
	var versions []string
	// A version follows a lab file's "version:" key, or is an argument of one of these commands.
	versionPattern := regexp.MustCompile(`(?:[ {]version: |restart .*--(?:kafka-)?version |kafka (?:path|fetch) |--target kafka:)(\d+\.\d+(?:\.\d+)?)`)
	for _, m := range versionPattern.FindAllStringSubmatch(text, -1) {
		versions = append(versions, m[1])
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}
