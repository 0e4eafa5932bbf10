package incidents

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// eachReleased runs a subtest for each file of a release that matches the pattern. See ../testdata/releases/README.md.
func eachReleased(t *testing.T, pattern string, test func(t *testing.T, file string)) {
	t.Helper()
	const root = "../testdata/releases/"
	files, err := filepath.Glob(root + "*/" + pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no release has %s: %v", pattern, err)
	}
	for _, file := range files {
		t.Run(strings.TrimPrefix(file, root), func(t *testing.T) { test(t, file) })
	}
}

// namedFiles returns the content of the files that an incident names relative to its own.
func namedFiles(t *testing.T, file string, i incident) []string {
	t.Helper()
	var contents []string
	for _, name := range regexp.MustCompile(`\.\./[\w./-]+`).FindAllString(i.text, -1) {
		contents = append(contents, harness.ReadFile(t, filepath.Join(filepath.Dir(file), name)))
	}
	return contents
}

//nolint:paralleltest // its incidents run side by side, and some start JVMs
func TestIncidentsOfReleasesStillPass(t *testing.T) {
	kit.Long(t, "it runs the incidents of every release")
	harness.NeedRoot(t)
	harness.NeedEveryFeature(t)
	// The files of these releases leave changes untried, and so does a file that ends within a new SASL session. Their
	// steps must still pass.
	leavesChanges := regexp.MustCompile(`/(a018c49|49d8f6e7|25e9bcae)/|/7df1c8ca/incidents/leaked-credential\.yaml$`)
	hadToPass := map[string]bool{} // by the text of an incident that ran and those of the files that it names
	eachReleased(t, "incidents/*.yaml", func(t *testing.T, file string) {
		t.Helper()
		i := readIncident(t, file)
		if slices.Contains(incidents(t), i) && !strings.Contains(i.text, "../") { // a file that it names may differ
			t.Skip("examples/incidents has the same scenario, which TestIncidentsPass runs")
		}
		mustPass := !leavesChanges.MatchString(file)
		texts := strings.Join(append(namedFiles(t, file, i), i.text), "\x00")
		if passed, ran := hadToPass[texts]; ran && (passed || !mustPass) {
			t.Skip("another release has the same scenario and files, which this test runs")
		}
		hadToPass[texts] = mustPass
		i.needDependencies(t)
		i.takeTurn(t)
		dir := t.TempDir()
		p := harness.RunLong(t, "run", file, "--report", dir)
		code := p.Cmd.ProcessState.ExitCode()
		junit := harness.ReadFile(t, filepath.Join(dir, "junit.xml"))
		isOnlyUnchecked := code == 2 && strings.Contains(junit, `<testcase name="unchecked"`)
		if code != 0 && (mustPass || !isOnlyUnchecked) {
			t.Errorf("run = exit %d, want 0\n%s", code, p.LogTail())
		}
	})
}

func TestLabFilesOfReleasesStayValid(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"*.yaml", "*/*.yaml"} {
		eachReleased(t, pattern, func(t *testing.T, file string) {
			t.Helper()
			harness.Brokerlab(t, "lab", "validate", file).Expect(t, 0)
		})
	}
}

func TestGatesOfReleasesPassAfterOnePaste(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	edits := regexp.MustCompile(`(?m)^(Delete|Paste):\n((?: .*\n)+)`)
	eachReleased(t, "gate.yaml", func(t *testing.T, file string) {
		t.Helper()
		dir, text := t.TempDir(), harness.ReadFile(t, file)
		harness.WriteFile(t, dir, "server.properties", harness.ReadFile(t, filepath.Join(filepath.Dir(file), "server.properties")))
		first := harness.Brokerlab(t, "run", "--wait", "no", harness.WriteFile(t, dir, "gate.yaml", text))
		for _, edit := range edits.FindAllStringSubmatch(first.Stdout, -1) {
			if edit[1] == "Paste" {
				text = strings.Replace(text, "accepted:\n", "accepted:\n"+edit[2], 1)
				continue
			}
			for line := range strings.Lines(edit[2]) {
				text = strings.Replace(text, line, "", 1)
			}
		}
		if code, r := harness.RunScenarios(t, harness.WriteFile(t, dir, "gate.yaml", text)); code != 0 {
			t.Errorf("run = exit %d after the edits of %+v, want 0: %+v", code, first, r)
		}
	})
}

// Each connection of a snapshot is already one of an application's, so an app group in its place would multiply them.
func TestSnapshotsOfReleasesBecomeOnePlainClientPerConnection(t *testing.T) {
	t.Parallel()
	want := []string{
		`anonymous-1: {count: 1, to: broker1, listener: PLAINTEXT, software: sarama/1.43, reconnect: java, addresses: [10.1.0.9]}`,
		`alice-1: {count: 2, to: broker1, listener: SSL, user: alice, software: librdkafka/2.6.1, reconnect: librdkafka, ` +
			`addresses: ["2001:db8:1::1", "2001:db8:1::2"]}`,
		`bob-1: {count: 3, to: broker1, listener: SASL_SSL, user: bob, software: apache-kafka-java/3.9.1, reconnect: java, addresses: [10.1.0.7*3]}`,
	}
	eachReleased(t, "snapshot*.json", func(t *testing.T, file string) {
		t.Helper()
		_, clients, _ := strings.Cut(harness.MustRun(t, "", harness.BinaryPath(t), "lab", "init", "--from-connections", file), "\nclients:\n  ")
		clients, _, _ = strings.Cut(clients, "\n\n")
		if diff := cmp.Diff(want, strings.Split(clients, "\n  ")); diff != "" {
			t.Errorf("the groups of lab init --from-connections (-want +got):\n%s", diff)
		}
	})
}

func TestSavedBenchmarksOfReleasesKeepTheirFigures(t *testing.T) {
	t.Parallel()
	eachReleased(t, "bench.json", func(t *testing.T, file string) {
		t.Helper()
		compare := []string{"bench", "connections", "--compare", file}
		wantOutputOfRelease(t, filepath.Join(filepath.Dir(file), "bench-numbers.json"), append(compare, "--format", "json")...)
		harness.Brokerlab(t, append(compare, "--baseline", file, "--junit", "", "--assert", "limit=20", "--assert", "waiting=30")...).Expect(t, 0)
	})
}

func TestRecordingsOfReleasesKeepTheirClients(t *testing.T) {
	t.Parallel()
	eachReleased(t, "recording*.json", func(t *testing.T, file string) {
		t.Helper()
		listed := filepath.Join(filepath.Dir(file), "listed-"+filepath.Base(file))
		wantOutputOfRelease(t, listed, "connections", "list", "--snapshot", file, "--format", "json")
	})
}

// wantOutputOfRelease checks that a command prints all the JSON that a release printed, which is in a file.
func wantOutputOfRelease(t *testing.T, file string, args ...string) {
	t.Helper()
	var got, want any
	harness.Must(t, json.Unmarshal([]byte(harness.Brokerlab(t, args...).Stdout), &got))
	harness.Must(t, json.Unmarshal([]byte(harness.ReadFile(t, file)), &want))
	if !includes(got, want) {
		t.Errorf("%v lacks something that the release printed (-release +now):\n%s", args, cmp.Diff(want, got))
	}
}

// includes reports whether a JSON value has all that another has. It may have more keys and elements.
func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		got, _ := got.(map[string]any)
		for key, value := range want {
			if !includes(got[key], value) {
				return false
			}
		}
		return true
	case []any:
		got, _ := got.([]any)
		for _, element := range got {
			if len(want) > 0 && includes(element, want[0]) {
				want = want[1:]
			}
		}
		return len(want) == 0
	}
	return got == want
}
