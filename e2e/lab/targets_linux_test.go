package lab

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestABenchComparesTheValuesOfARepeatedKey(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedRoot(t)
	bench := []string{
		"bench", "connections", "--target", "brokerlab", "--steps", "30", "--timeout", "1s", "--settle", "0", "--warm-up", "0",
		"--set", "max.connections.per.ip=900", "--set", "max.connections=10", "--set", "max.connections=20",
	}
	got := harness.Brokerlab(t, bench...)
	if got.Code != 0 || !strings.Contains(got.Stdout, "max.connections=10") || !strings.Contains(got.Stdout, "max.connections=20") {
		t.Errorf("bench = exit %d, want 0 and both values\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
	dir := t.TempDir()
	var doc struct {
		Comparison struct{ Runs []struct{ Name string } }
	}
	code := harness.DecodeRun(t, &doc, append(bench, "--save", dir+"/run.json")...)
	if code != 0 || len(doc.Comparison.Runs) != 2 {
		t.Fatalf("bench --format json = exit %d, %+v, want two runs", code, doc)
	}
	for _, limit := range []string{"10", "20"} {
		var run struct {
			Target struct{ Configs map[string]string }
		}
		harness.Must(t, json.Unmarshal([]byte(harness.ReadFile(t, dir+"/run-max.connections-"+limit+".json")), &run))
		if c := run.Target.Configs; c["max.connections"] != limit || c["max.connections.per.ip"] != "900" {
			t.Errorf("the saved run has the configs %v, want max.connections=%s and the other key", c, limit)
		}
	}
}

func TestABenchThatEndsBeforeItsSecondValueKeepsTheFileOfASingleRun(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	dir := t.TempDir()
	saved := harness.WriteFile(t, dir, "run.json", "earlier")
	got := harness.Brokerlab(t, "bench", "connections", "--target", "brokerlab", "--steps", "5", "--settle", "0", "--warm-up", "0",
		"--set", "ssl.key.password=", "--set", "ssl.key.password=x", "--save", saved)
	others, _ := filepath.Glob(filepath.Join(dir, "run-*.json"))
	if got.Code == 0 || harness.ReadFile(t, saved) != "earlier" || len(others) != 1 {
		t.Errorf("bench = exit %d with the files %q, want an error, run.json unchanged and one more file\n%s", got.Code, others, got.Stderr)
	}
}

func TestARunComparesARepeatedKeyAndAppliesTheOthersToEachRun(t *testing.T) {
	t.Parallel()
	file := harness.WriteFile(t, t.TempDir(), "set.yaml", harness.ScenarioHead+"  - {connect: [apps, more, pollers], until: {connected: 11}}\n") // the file admits 6
	code, r := harness.RunScenarios(t, file, "--set", "max.connections.per.ip=5", "--set", "max.connections=20", "--set", "max.connections.per.ip=6")
	if code != 0 || len(r.Scenarios) != 2 {
		t.Errorf("run = exit %d %+v, want exit 0 and two runs", code, r)
	}
}

func TestABenchRunsTheKafkaOfAnArchive(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	t.Parallel()
	harness.NeedRoot(t)
	harness.NeedKafka(t, "4.4.0")
	harness.HoldJVMSlot(t)
	release := strings.TrimSpace(harness.Brokerlab(t, "kafka", "path", "4.4.0").Stdout)
	dir := t.TempDir()
	archive := filepath.Join(dir, "kafka.tgz")
	if out, err := exec.CommandContext(t.Context(), "tar", "-czhf", archive, "-C", release, "libs").CombinedOutput(); err != nil {
		t.Fatalf("tar: %v\n%s", err, out)
	}
	env := []string{"BROKERLAB_KAFKA_DIR=" + filepath.Join(dir, "cache")} // no release was fetched there
	saved := filepath.Join(dir, "run.json")
	got := harness.BrokerlabWith(t, env, "bench", "connections", "--target", "kafka:"+archive, "--heap", "384m",
		"--max", "10", "--timeout", "60s", "--settle", "0", "--save", saved)
	if b := harness.ReadBench(t, saved); b.Target.Product != "kafka:4.4.0" || len(b.Steps) != 1 || b.Steps[0].Connections != 10 {
		t.Errorf("the bench saved %+v, want 10 connections of kafka:4.4.0\n%s%s", b, got.Stdout, got.Stderr)
	}
}
