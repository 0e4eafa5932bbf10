//go:build linux

package main

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestOnlyWhatHasNotPassedRunsAgain(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCheckout(t)
	c.write("build/a.fails", "")
	c.expectRows(c.expect("one two", statusFailed, "a b c"), "one FAILED", "two passed")
	c.must(os.Remove(c.path("build/a.fails")))
	c.expectRows(c.expect("one two", 0, "a"), "one passed", "two passed")
	c.expect("two", 0, "")
	c.write("bin/brokerlab", "another binary")
	c.expect("two", 0, "c")
	c.expectRows(c.expect("one/short", statusFailed, ""), "one/short FAILED")
}

func TestASkippedTestIsTriedUntilItPasses(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCheckout(t)
	expectSkipped := func(want ...string) {
		t.Helper()
		if got, found := readRecord(c.path(job{name: "two/c"}.resultFile(".passed"))); !found || !slices.Equal(got.Skipped, want) {
			t.Fatalf("the record = %+v (found: %t), want the skipped tests %q", got, found, want)
		}
	}
	c.write("build/c.lacks", "")
	c.expect("two", 0, "c")
	c.expect("two", 0, "")
	expectSkipped("TestCases/cgroup_(v2)")
	c.must(os.Rename(c.path("build/c.lacks"), c.path("build/c.broken")))
	c.expect("two", statusFailed, "")
	expectSkipped("TestCases/cgroup_(v2)")
	c.must(os.Remove(c.path("build/c.broken")))
	c.expect("two", 0, "")
	expectSkipped()
}

func TestAPassOnUnknownInputsIsNotRecorded(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCheckout(t)
	c.write("build/c.sh", "echo rebuilt >bin/brokerlab")
	c.expect("two", 0, "c")
	c.write("build/c.sh", "")
	c.write("bin/brokerlab", "binary")
	c.expect("two", 0, "c")

	c.env = append(c.env, "BROKERLAB_TARGET=/my/kafka")
	c.expect("two", 0, "c")
	c.expect("two", 0, "c")
}

func TestAnInterruptedRunLeavesNoProcessAndGoesOnWhereItStopped(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCheckout(t)
	c.write("build/b.sh", `setsid -f sh -c 'echo $$ >build/detached; exec sleep 600'; echo $PPID >build/test; exec sleep 600`)
	cmd := c.parts("one two")
	out, err := os.Create(c.path("build/output"))
	c.must(err)
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	c.must(cmd.Start())
	testenv.Eventually(t, "the second package runs", func() bool { return c.read("build/detached") != "" && c.read("build/test") != "" })
	c.must(cmd.Process.Signal(syscall.SIGTERM))
	if err = cmd.Wait(); cmd.ProcessState.ExitCode() != statusInterrupted {
		t.Errorf("longtier = %v, want exit %d", err, statusInterrupted)
	}
	for _, file := range []string{"build/detached", "build/test"} {
		if pid, _ := strconv.Atoi(c.read(file)); proc.PID(pid).Alive() == nil {
			t.Errorf("the process %d of %s is still there", pid, file)
		}
	}
	c.expectRows(c.read("build/output"), "one interrupted", "two not run")
	c.write("build/b.sh", "")
	c.expect("one two", 0, "b c")
}

func TestALabThatATestLeavesIsRemoved(t *testing.T) {
	testenv.NeedRoot(t)
	skipIfShort(t)
	t.Parallel()
	c := newCheckout(t)
	binary, name := testenv.Binary(t), "longtier-"+strconv.Itoa(os.Getpid())
	c.env = append(c.env, "BROKERLAB_BINARY="+binary)
	c.write("lab.yaml", "name: "+name+"\nnodes: {idle: {kind: exec, cmd: [sleep, '600']}}\n")
	if out, err := c.longtier("--", binary, "lab", "up", "lab.yaml").CombinedOutput(); err != nil {
		t.Fatalf("longtier -- brokerlab lab up = %v\n%s", err, out)
	}
	if labs, err := output(t.Context(), binary, "lab", "list"); err != nil || strings.Contains(labs, name) {
		_, _ = output(t.Context(), binary, "lab", "down", name)
		t.Errorf("lab list = %v, want no lab %s:\n%s", err, name, labs)
	}
}

func TestRunsDoNotOverlap(t *testing.T) {
	t.Parallel()
	c := newCheckout(t)
	const script = "echo begin >>build/ran; until [ -e build/go-on ]; do sleep 0.05; done; echo end >>build/ran"
	first, second := c.longtier("--", "sh", "-c", script), c.longtier("--", "sh", "-c", script)
	out, err := os.Create(c.path("build/output"))
	c.must(err)
	defer out.Close()
	second.Stdout = out
	c.must(first.Start())
	testenv.Eventually(t, "the first run begins", func() bool { return c.read("build/ran") != "" })
	c.must(second.Start())
	testenv.Eventually(t, "the second run waits or begins", func() bool { return c.read("build/output") != "" || c.read("build/ran") != "begin" })
	c.write("build/go-on", "")
	c.must(first.Wait())
	c.must(second.Wait())
	if got, want := c.read("build/ran"), "begin\nend\nbegin\nend"; got != want {
		t.Errorf("the runs wrote %q, want %q", got, want)
	}
}
