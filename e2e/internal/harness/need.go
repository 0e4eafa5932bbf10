package harness

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// NeedKcat skips t if kcat is not installed.
func NeedKcat(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("missing dependency: kcat is not installed: make deps installs it")
	}
}

// NeedRoot skips t unless the tests run as the host's root, with its capabilities, on a kernel that can build labs.
func NeedRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root: it makes network namespaces")
	}
	if lack := rootLacks(); lack != "" {
		t.Skip("missing dependency:", lack)
	}
}

// NeedProgram skips t if a program that an example runs as a node is missing.
func NeedProgram(t *testing.T, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skip("missing dependency: " + name + " is not installed")
	}
}

// NeedKafka skips t unless Java and the given version of Apache Kafka are installed.
func NeedKafka(t *testing.T, version string) {
	t.Helper()
	if r := Brokerlab(t, "kafka", "path", version); r.Code != 0 {
		t.Skip("missing dependency:", strings.TrimSpace(r.Stderr))
	}
	if _, err := exec.LookPath("java"); err != nil {
		t.Skip("missing dependency: java is not installed")
	}
}

// NeedEveryFeature skips t if brokerlab doctor reports a missing feature. That is a missing dependency, except for
// seeding, which needs a newer kernel than many CI runners have.
func NeedEveryFeature(t *testing.T) {
	t.Helper()
	const featureMissing = 3
	r := Brokerlab(t, "doctor", "--format", "json")
	if r.Code == 0 {
		return
	}
	var report struct {
		Features []struct {
			Feature string `json:"feature"`
			Works   bool   `json:"works"`
		} `json:"features"`
	}
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil || r.Code != featureMissing {
		t.Fatalf("doctor: exit %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
	for _, f := range report.Features {
		if !f.Works && f.Feature != "seeding" {
			t.Skipf("missing dependency: the feature %s: brokerlab doctor says why", f.Feature)
		}
	}
	t.Skip("needs Linux 6.12 or later, for the feature seeding")
}

// NeedInstalledPython skips t unless the Python with confluent-kafka is installed.
func NeedInstalledPython(t *testing.T) {
	t.Helper()
	if _, err := os.Stat(os.Getenv("BROKERLAB_PYTHON")); err != nil {
		t.Skip("missing dependency: confluent-kafka is not installed: make client-libraries installs it")
	}
}

// NeedLibrdkafka skips t unless a scenario can run real librdkafka groups.
func NeedLibrdkafka(t *testing.T) {
	t.Helper()
	NeedRoot(t)
	NeedInstalledPython(t)
}

// NeedRealLibraries skips t unless a scenario can run real librdkafka and Java groups.
func NeedRealLibraries(t *testing.T) {
	t.Helper()
	NeedLibrdkafka(t)
	NeedKafka(t, "4.4.0")
}
