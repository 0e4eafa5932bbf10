package harness

import (
	"flag"
	"testing"
)

// There are three kinds of test:
//
//   - A test that waits for a state calls t.Parallel. It must pass while the CPUs are saturated.
//   - If it starts Kafka or a Java client, it also calls HoldJVMSlot.
//   - A test whose verdict depends on CPU time or on machine-wide state is serial, and says why. Go runs the serial
//     tests first, one at a time. Their subtests may call RunThreeAtOnce. If other packages would disturb it too,
//     and it is not long, it calls NeedIdleMachine.

// testsAtOnce is the default of -parallel. It exceeds the number of cores, because the tests mostly wait.
const testsAtOnce = "8"

var (
	jvmSlots     = make(CaseSlots, 2)
	subtestSlots = make(CaseSlots, 3)
)

// CaseSlots bounds how many parallel tests run at once. Its capacity is the bound.
type CaseSlots chan struct{}

// Hold waits for a slot, and keeps it until t and its later cleanups have ended.
func (s CaseSlots) Hold(t *testing.T) {
	t.Helper()
	s <- struct{}{}
	t.Cleanup(func() { <-s })
}

// setParallelism applies testsAtOnce, unless the command line has -parallel.
func setParallelism() error {
	if isFlagGiven("test.parallel") {
		return nil
	}
	return flag.Lookup("test.parallel").Value.Set(testsAtOnce)
}

func isFlagGiven(name string) bool {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}

// WithDefaultJVMs returns a command line in which JVMs have their optimizing compiler, as in production. It is for
// tests that depend on a JVM's speed or memory. The arguments may start with variables, as NAME=VALUE.
func WithDefaultJVMs(args ...string) []string {
	return append([]string{"env", "-u", "JAVA_TOOL_OPTIONS"}, args...)
}

// OwnRunLock returns the variables that give runs a lock of their own, for which they wait. The lock is in TMPDIR.
func OwnRunLock(t *testing.T) []string {
	t.Helper()
	return []string{"TMPDIR=" + t.TempDir(), "BROKERLAB_WAIT="}
}

// HoldJVMSlot waits for one of two slots, and holds it until t ends. Call it once, after t.Parallel and before any
// timeout starts. t must have no parallel subtests: the tests that wait for its slot could leave them no place to run.
func HoldJVMSlot(t *testing.T) {
	t.Helper()
	jvmSlots.Hold(t)
}

// NeedIdleMachine skips t unless the command line has -run, as in all make targets. go test ./... runs and compiles other
// packages beside this one, and its default timeout is too short for these tests. A short test of any kind calls it before it
// compiles another program.
func NeedIdleMachine(t *testing.T) {
	t.Helper()
	if !isFlagGiven("test.run") {
		t.Skip("missing dependency: an idle machine: run make e2e, or select the test with -run")
	}
}

// RunThreeAtOnce is t.Parallel for a subtest that tolerates only a little load beside it. Like HoldJVMSlot, it is for
// tests without parallel subtests.
func RunThreeAtOnce(t *testing.T) {
	t.Helper()
	t.Parallel()
	subtestSlots.Hold(t)
}
