package lab

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// onMachine runs brokerlab with mounts, a network and a /run of its own, after a shell command has changed them.
func onMachine(t *testing.T, change string, args ...string) harness.Result {
	t.Helper()
	harness.NeedRoot(t)
	script := "mount -t tmpfs none /run\nip link set lo up\n" + change + "\nexec \"$@\""
	prefix := []string{"-mn", "sh", "-ec", script, "sh", harness.BinaryPath(t)}
	return harness.Run(t, "", "unshare", append(prefix, args...)...)
}

type doctorFinding struct {
	Feature, Missing, Get string
	Works                 bool
}

// doctorOn returns the exit status of doctor, and its features and tools by name.
func doctorOn(t *testing.T, change string) (int, map[string]doctorFinding) {
	t.Helper()
	got := onMachine(t, change, "doctor", "--format", "json")
	var d struct{ Features, Tools []doctorFinding }
	if err := json.Unmarshal([]byte(got.Stdout), &d); err != nil {
		t.Fatalf("doctor = %+v: %v", got, err)
	}
	findings := map[string]doctorFinding{}
	for _, f := range slices.Concat(d.Features, d.Tools) {
		findings[f.Feature] = f
	}
	return got.Code, findings
}

type specResult struct {
	State, Message string
	Inconclusive   bool
}

// specOn runs one spec, and returns the exit status and the spec's result.
func specOn(t *testing.T, change, focus string) (int, specResult) {
	t.Helper()
	dir := t.TempDir()
	got := onMachine(t, change, "run", "--focus", focus, "--report", dir)
	t.Log(got.Stdout, got.Stderr)
	var report struct{ Specs []specResult }
	if err := json.Unmarshal([]byte(harness.ReadFile(t, filepath.Join(dir, "report.json"))), &report); err != nil || len(report.Specs) != 1 {
		t.Fatalf("report.json = %+v, %v, want one spec", report, err)
	}
	return got.Code, report.Specs[0]
}

const quickIPv4Spec = "client.config.max.bytes"

func TestDoctorAndRunGiveTheNextStepIfNoLabCanStart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ change, step string }{
		"read-only sysctls": {"mount --bind -o ro /proc/sys /proc/sys", "/proc/sys"},
		"read-only run":     {"mount -t tmpfs -o ro none /run", "/run"},
		"small run":         {"mount -t tmpfs -o size=64k none /run", "/run"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, findings := doctorOn(t, c.change)
			lab := findings["lab"]
			if code != 3 || lab.Works || !strings.Contains(lab.Get, c.step) {
				t.Errorf("doctor = exit %d, %+v, want 3 and a step about %s", code, lab, c.step)
			}
			code, spec := specOn(t, c.change, quickIPv4Spec)
			if code != 2 || !spec.Inconclusive || !strings.Contains(spec.Message, lab.Get) {
				t.Errorf("run = exit %d, %+v, want 2 and an inconclusive spec with doctor's step", code, spec)
			}
		})
	}
}

func TestRootWithoutCgroupsOrCapabilitiesGetsALabInAUserNamespace(t *testing.T) {
	t.Parallel()
	scenario := harness.WriteFile(t, t.TempDir(), "limit.yaml", harness.LimitScenario)
	for name, change := range map[string]string{
		"read-only cgroups": `for m in $(findmnt -nt cgroup2 -o TARGET); do mount -o remount,bind,ro "$m"; done`,
		"hidden cgroups":    "mount -t tmpfs none /sys/fs/cgroup; export TMPDIR=/none",
		"no capabilities":   `set -- setpriv --bounding-set -sys_admin,-net_admin "$@"`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := onMachine(t, change, "run", scenario, "--wait", "no"); got.Code != 0 || !strings.Contains(got.Stderr, "user namespace") {
				t.Errorf("run = %+v, want a pass and a note on the user namespace", got)
			}
			for _, args := range [][]string{{"run", scenario, "--keep", "--wait", "no"}, {"lab", "up", scenario}} {
				if got := onMachine(t, change, args...); got.Code == 0 || strings.Contains(got.Stderr, "user namespace") {
					t.Errorf("%v = %+v, want a refusal, and no user namespace", args, got)
				}
			}
		})
	}
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestABrokerThatExitsAtStartFailsTheSpec(t *testing.T) {
	harness.NeedIdleMachine(t)
	broken := harness.WriteFile(t, t.TempDir(), "broken", `#!/bin/sh
[ "$1" != broker ] || exit 1
exec "$REAL_BINARY" "$@"
`)
	harness.Must(t, os.Chmod(broken, 0o700))
	code, spec := specOn(t, "export REAL_BINARY='"+harness.BinaryPath(t)+"' BROKERLAB_BINARY='"+broken+"'", quickIPv4Spec)
	if code != 1 || spec.State != "failed" || spec.Inconclusive {
		t.Errorf("run = exit %d, %+v, want 1 and a failed spec", code, spec)
	}
}

// SIGKILL would leave such files behind.
func TestSpecsCreateNothingInTheTemporaryDirectory(t *testing.T) {
	t.Parallel()
	t.Run("kernel counts", func(t *testing.T) {
		harness.NeedEveryFeature(t)
		const roomForTheLockOnly = "export TMPDIR=/run/tmp; mkdir $TMPDIR; mount -t tmpfs -o nr_inodes=2 none $TMPDIR"
		if code, spec := specOn(t, roomForTheLockOnly, "admits only the addresses that have overrides"); code != 0 {
			t.Errorf("run = exit %d, %+v, want 0", code, spec)
		}
	})
	t.Run("a broker outside a lab, without root", func(t *testing.T) {
		newOrdinaryUser(t).shell(t, 0, "mkdir -m 500 full; TMPDIR=$PWD/full brokerlab run limits --focus 'at startup without overrides'")
	})
}

func TestMissingJavaToolsDoNotChangeDoctorsStatus(t *testing.T) {
	t.Parallel()
	want, _ := doctorOn(t, "")
	dir := t.TempDir()
	harness.MustRun(t, "", "ln", "-s", "/bin/true", dir)
	code, findings := doctorOn(t, "unset JAVA_HOME; PATH="+dir)
	if code != want || !findings["lab"].Works {
		t.Errorf("doctor without Java = exit %d, %+v, want %d and a lab", code, findings, want)
	}
	for _, tool := range []string{"java", "maven", "jcmd"} {
		if f := findings[tool]; f.Works || f.Get == "" {
			t.Errorf("%s = %+v, want it missing, with a next step", tool, f)
		}
	}
}

func TestTooFewFileDescriptorsMakeASpecInconclusive(t *testing.T) {
	t.Parallel()
	code, spec := specOn(t, "ulimit -n 1024", "3,000 clients")
	if code != 2 || !spec.Inconclusive || !strings.Contains(spec.Message, "ulimit") || strings.Contains(spec.Message, "ShortageError") {
		t.Errorf("run = exit %d, %+v, want 2 and an inconclusive spec that names ulimit", code, spec)
	}
}

func TestWithoutIPv6OnlyTheSpecsThatNeedItAreSkipped(t *testing.T) {
	t.Parallel()
	const noIPv6 = "[ ! -d /proc/sys/net/ipv6 ] || echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6"
	if code, spec := specOn(t, noIPv6, quickIPv4Spec); code != 0 || spec.State != "passed" {
		t.Errorf("an IPv4 spec = exit %d, %+v, want it passed", code, spec)
	}
	if code, spec := specOn(t, noIPv6, "distinguishes TLS from plaintext by the first bytes, on any port and in any segment size"); code != 2 || spec.State != "skipped" {
		t.Errorf("a spec that connects to ::1 = exit %d, %+v, want it skipped and 2, because nothing ran", code, spec)
	}
}

func TestWithoutRootARunSaysOnceHowManySpecsNeedIt(t *testing.T) {
	t.Parallel()
	u := newOrdinaryUser(t)
	got := u.shell(t, 3, "brokerlab run limits --focus 'overrides' --label-filter '!long' --scale 0.05 --report report")
	var report struct{ Specs []struct{ NeedsRoot bool } }
	u.decode(t, "report/report.json", &report)
	needRoot := slices.DeleteFunc(report.Specs, func(s struct{ NeedsRoot bool }) bool { return !s.NeedsRoot })
	output := got.Stdout + got.Stderr
	t.Log(output)
	if len(needRoot) == 0 || strings.Count(output, "sudo") != 1 || strings.Contains(output, "kernel lacks") {
		t.Errorf("%d specs need root; want some, one advice to use sudo, and no blame for the kernel", len(needRoot))
	}
}
