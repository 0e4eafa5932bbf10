package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// longGuides are the guides that only make test-long runs, each with the reason.
func longGuides() map[string]string {
	return map[string]string{
		"applications.md":            "it runs the client libraries",
		"benchmark-ci.md":            "it runs benchmarks",
		"benchmark-limits.md":        "it runs benchmarks",
		"distributed.md":             "it runs several fleets",
		"guide-cluster.md":           "it kills and restarts brokers",
		"guide-kafka.md":             "it starts Apache Kafka",
		"guide-kafka-connections.md": "it starts Apache Kafka and runs a scenario",
		"guide-own-suites.md":        "it compiles the suites again, in another module",
		"guide-scenarios.md":         "it runs scenario files",
		"guide-suites.md":            "it runs a whole suite",
		"in-front-of-kafka.md":       "it starts a cluster of Apache Kafka",
	}
}

// The blocks of a guide run in order, in one shell, in the root of the tree, with the binary under test first in PATH.
// The output that a guide shows is compared with the real output.
func TestTheCommandsOfTheGuidesWork(t *testing.T) { //nolint:tparallel // beside each other, not beside tests that build the same labs
	needRoot(t)
	needKcat(t)
	guides, err := filepath.Glob("../docs/guide-*.md")
	if err != nil || len(guides) == 0 {
		t.Fatalf("guides = %v, %v", guides, err)
	}
	guides = append(guides, "../docs/reproduce-acls.md", "../docs/benchmark-limits.md", "../docs/hostile-clients.md", "../docs/distributed.md",
		"../docs/in-front-of-kafka.md", "../docs/benchmark-ci.md", "../docs/applications.md", "../README.md")
	bin := t.TempDir()
	if err := os.Symlink(path(t), filepath.Join(bin, "brokerlab")); err != nil {
		t.Fatal(err)
	}
	port := regexp.MustCompile(`\b(?:1[89]|2\d)\d{3}\b`)
	user := map[string]string{}
	for _, guide := range guides {
		for _, p := range port.FindAllString(read(t, guide), -1) {
			if other := user[p]; other != "" && other != guide {
				t.Errorf("%s and %s both use port %s, and run side by side", other, guide, p)
			}
			user[p] = guide
		}
	}
	for _, guide := range guides {
		t.Run(filepath.Base(guide), func(t *testing.T) {
			t.Parallel() // no two share a port or the name of a lab; most of their time is waiting
			if reason, ok := longGuides()[filepath.Base(guide)]; ok {
				kit.Long(t, reason)
			}
			for _, block := range guideBlocks(read(t, guide)) { // not the prose, which may name releases that the test does not run
				for _, version := range kafkaVersions(block.commands) {
					needKafka(t, version)
				}
			}
			runGuide(t, read(t, guide), bin)
		})
	}
}

func runGuide(t *testing.T, page, bin string) {
	t.Helper()
	blocks := guideBlocks(page)
	if len(blocks) == 0 {
		t.Fatal("no commands")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*kit.Patience)
	defer cancel()
	dir := t.TempDir()
	// A file, not a pipe: a failed guide may leave a process that holds its output open.
	trace, err := os.Create(filepath.Join(dir, "trace"))
	if err != nil {
		t.Fatal(err)
	}
	defer trace.Close()
	shell := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", guideScript(blocks, dir))
	shell.Dir, shell.Stdout, shell.Stderr = "..", trace, trace
	shell.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	failure := shell.Run()
	last := ""
	for i, b := range blocks {
		out, err := os.ReadFile(filepath.Join(dir, strconv.Itoa(i)))
		if err != nil {
			continue // hidden, or not reached
		}
		last = kit.Last(string(out), kit.Told)
		if missing := missingLines(b.output, string(out)); len(missing) > 0 && failure == nil {
			t.Errorf("%sthe guide shows %q, but the output ends with:\n%s", b.commands, missing, last)
		}
	}
	if failure != nil {
		t.Errorf("%v; the last commands:\n%s\nthe output of the last shown block:\n%s", failure, kit.Last(read(t, trace.Name()), kit.Told), last)
	}
}
