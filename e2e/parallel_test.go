package e2e

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
)

// There are three kinds of test:
//
//   - A test that waits for a state calls t.Parallel. It must pass while the CPUs are saturated.
//   - If it starts Kafka or a Java client, it also calls holdJVMSlot.
//   - A test whose verdict depends on CPU time or on machine-wide state is serial, and says why. Go runs the serial
//     tests first, one at a time. Their subtests may call runThreeAtOnce. If other packages would disturb it too,
//     and it is not long, it calls needIdleMachine.

// testsAtOnce is the default of -parallel. It exceeds the number of cores, because the tests mostly wait.
const testsAtOnce = "8"

var (
	jvmSlots     = make(caseSlots, 2)
	subtestSlots = make(caseSlots, 3)
)

// caseSlots bounds how many parallel tests run at once. Its capacity is the bound.
type caseSlots chan struct{}

// hold waits for a slot, and keeps it until t and its later cleanups have ended.
func (s caseSlots) hold(t *testing.T) {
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

// setSharedEnvironment sets the variables that all tests need, because a parallel test cannot call t.Setenv. Runs do
// not wait for the run lock, and real librdkafka groups default to the Python of make client-libraries. JVMs leave out
// their optimizing compiler, which takes much of the CPU time of one that runs for a minute.
func setSharedEnvironment() error {
	python, err := filepath.Abs(cmp.Or(os.Getenv("BROKERLAB_PYTHON"), "../build/clients/venv/bin/python"))
	if err != nil {
		return err
	}
	return errors.Join(os.Setenv("BROKERLAB_PYTHON", python), os.Setenv("BROKERLAB_WAIT", "no"),
		os.Setenv("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1"))
}

// withDefaultJVMs returns a command line in which JVMs have their optimizing compiler, as in production. It is for
// tests that depend on a JVM's speed or memory. The arguments may start with variables, as NAME=VALUE.
func withDefaultJVMs(args ...string) []string {
	return append([]string{"env", "-u", "JAVA_TOOL_OPTIONS"}, args...)
}

// ownRunLock returns the variables that give runs a lock of their own, for which they wait. The lock is in TMPDIR.
func ownRunLock(t *testing.T) []string {
	t.Helper()
	return []string{"TMPDIR=" + t.TempDir(), "BROKERLAB_WAIT="}
}

var labCount atomic.Int64

// labName returns a name that no other lab of this machine has.
func labName(prefix string) string {
	return fmt.Sprintf("%s-%d-%d", prefix, os.Getpid(), labCount.Add(1))
}

// holdJVMSlot waits for one of two slots, and holds it until t ends. Call it once, after t.Parallel and before any
// timeout starts. t must have no parallel subtests: the tests that wait for its slot could leave them no place to run.
func holdJVMSlot(t *testing.T) {
	t.Helper()
	jvmSlots.hold(t)
}

// needIdleMachine skips t unless the command line has -run, as in all make targets. go test ./... runs and compiles other
// packages beside this one, and its default timeout is too short for these tests. A short test of any kind calls it before it
// compiles another program.
func needIdleMachine(t *testing.T) {
	t.Helper()
	if !isFlagGiven("test.run") {
		t.Skip("missing dependency: an idle machine: run make e2e, or select the test with -run")
	}
}

// runThreeAtOnce is t.Parallel for a subtest that tolerates only a little load beside it. Like holdJVMSlot, it is for
// tests without parallel subtests.
func runThreeAtOnce(t *testing.T) {
	t.Helper()
	t.Parallel()
	subtestSlots.hold(t)
}
