package jvm

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// filler is a running testdata/Filler.java with a heap of 64 MiB.
type filler struct {
	pid  int
	in   io.Writer
	done *bufio.Scanner
}

func needProgram(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Skip("missing dependency: " + name)
	}
	return path
}

// compile returns a function that starts fillers. Their standard output is a file unless an option is "-Dpipe".
func compile(t *testing.T) func(t *testing.T, options ...string) *filler {
	t.Helper()
	java := needProgram(t, "java")
	classes := t.TempDir()
	if out, err := exec.Command(needProgram(t, "javac"), "-d", classes, "testdata/Filler.java").CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return func(t *testing.T, options ...string) *filler {
		t.Helper()
		cmd := exec.Command(java, slices.Concat([]string{"-Xmx64m", "-cp", classes}, options, []string{"Filler"})...)
		if !slices.Contains(options, "-Dpipe") {
			log := must(os.Create(filepath.Join(t.TempDir(), "output")))
			defer log.Close()
			cmd.Stdout = log
		}
		f := &filler{in: must(cmd.StdinPipe()), done: bufio.NewScanner(must(cmd.StderrPipe()))}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		f.pid = cmd.Process.Pid
		t.Cleanup(func() {
			left, _ := filepath.Glob(fmt.Sprintf("/tmp/hsperfdata_*/%d", f.pid))
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
			for _, name := range append(left, fmt.Sprintf("/tmp/.java_pid%d", f.pid)) {
				_ = os.Remove(name)
			}
		})
		f.await(t)
		return f
	}
}

func (f *filler) await(t *testing.T) {
	t.Helper()
	for f.done.Scan() {
		if f.done.Text() == "done" {
			return
		}
	}
	t.Fatal("the JVM has ended")
}

func (f *filler) do(t *testing.T, commands ...string) {
	t.Helper()
	for _, command := range commands {
		must(fmt.Fprintln(f.in, command))
		f.await(t)
	}
}

func (f *filler) watch(t *testing.T) *Watch {
	t.Helper()
	w := Open(f.pid)
	t.Cleanup(w.Close)
	return w
}

func TestALoggedErrorNamesWhatRanOut(t *testing.T) {
	start := compile(t)
	for command, want := range map[string]string{"heap": "heap of 64 MiB is full", "direct": "direct memory is full"} {
		f := start(t, "-XX:MaxDirectMemorySize=8m")
		w := f.watch(t)
		f.do(t, "print Rejected client java.lang.OutOfMemoryError: Java heap space", "hold 10")
		if how := w.Exhausted(); how != "" || w.Unread() != "" {
			t.Errorf("a healthy JVM: exhausted %q, unread %q", how, w.Unread())
		}
		f.do(t, command)
		if how := w.Exhausted(); !strings.Contains(how, want) {
			t.Errorf("%s: Exhausted() = %q, want %q", command, how, want)
		}
		if log := w.Log(); len(log) != 2 || !strings.HasPrefix(log[1], "java.lang.OutOfMemoryError") {
			t.Errorf("%s: Log() = %q, want two lines without stack frames", command, log)
		}
		later := f.watch(t)
		if how := later.Exhausted(); how != "" {
			t.Errorf("an error from before the watch counts: %q", how)
		}
		later.IncludeOutput(0)
		if later.Exhausted() == "" {
			t.Error("an error in the included output does not count")
		}
	}
}

func TestARotatedServerLogIsFollowed(t *testing.T) {
	f := compile(t)(t, "-Dpipe", "-XX:+PerfDisableSharedMem")
	if unread := f.watch(t).Unread(); !strings.Contains(unread, "heap") || !strings.Contains(unread, "direct memory") {
		t.Errorf("without a log and counters, Unread() = %q", unread)
	}
	log := filepath.Join(t.TempDir(), "server.log")
	f.do(t, "log "+log)
	w := f.watch(t)
	for i := range 3 {
		if err := os.Rename(log, log+"."+strconv.Itoa(i)); err != nil {
			t.Fatal(err)
		}
		f.do(t, "log "+log)
		if how := w.Exhausted(); how != "" {
			t.Fatalf("Exhausted() = %q", how)
		}
	}
	f.do(t, "heap")
	if w.Exhausted() == "" {
		t.Error("the error in the new server.log was not seen")
	}
}

func TestCountersShowAFullHeapButNotABusyOne(t *testing.T) {
	start := compile(t)
	for _, collector := range []string{"G1", "Serial", "Parallel"} {
		t.Run(collector, func(t *testing.T) {
			f := start(t, "-Dpipe", "-XX:+Use"+collector+"GC")
			w := f.watch(t)
			for range 5 {
				f.do(t, "hold 35", "collect")
				if how := w.Exhausted(); how != "" {
					t.Fatalf("with room in the heap, Exhausted() = %q", how)
				}
				f.do(t, "drop")
			}
			f.do(t, "thrash")
			testenv.Eventually(t, "a full heap", func() bool { return w.Exhausted() != "" })
		})
	}
}

func TestCountersAreReadAsJstatReadsThem(t *testing.T) {
	f := compile(t)(t, "-XX:+UseG1GC")
	f.do(t, "hold 20", "collect")
	ours := must(readCounters(f.watch(t).counters))
	snapshot := must(exec.Command(needProgram(t, "jstat"), "-J-Djstat.showUnsupported=true", "-snap", strconv.Itoa(f.pid)).Output())
	compared := 0
	for line := range strings.Lines(string(snapshot)) {
		name, want, _ := strings.Cut(strings.TrimSpace(line), "=")
		if !strings.HasPrefix(name, "sun.gc.collector.") && !strings.HasPrefix(name, "sun.gc.generation.") {
			continue
		}
		got := strconv.FormatInt(ours.numbers[name], 10)
		if text, ok := ours.texts[name]; ok {
			got = strconv.Quote(text)
		}
		if got != want {
			t.Errorf("%s = %s, jstat reads %s", name, got, want)
		}
		compared++
	}
	if compared < 20 {
		t.Errorf("only %d counters were compared", compared)
	}
	data := must(io.ReadAll(io.NewSectionReader(f.watch(t).counters, 0, 2048)))
	for i := range data { // neither a short file nor a wrong byte panics
		if _, err := parseCounters(data[:i]); err == nil {
			t.Fatalf("the first %d bytes were accepted", i)
		}
		_, _ = parseCounters(slices.Concat(data[:i], []byte{0xff}, data[i+1:]))
	}
}

func TestTheLiveHeapHasNoGarbageWhateverTheFlags(t *testing.T) {
	testenv.SkipUnderRace(t, "it waits for a Java program")
	start := compile(t)
	for _, options := range [][]string{
		{"-XX:+UseG1GC", "-XX:+ExplicitGCInvokesConcurrent"},
		{"-XX:+UseSerialGC", "-XX:+DisableExplicitGC", "-XX:-UsePerfData"},
	} {
		f := start(t, options...)
		f.do(t, "hold 30", "drop", "hold 10")
		if live, err := LiveHeap(t.Context(), f.pid); err != nil || live < 10<<20 || live > 15<<20 {
			t.Errorf("%s: LiveHeap() = %d, %v, want a little over 10 MiB", options, live, err)
		}
		if sizes, err := ReadSizes(t.Context(), f.pid); sizes.MaxHeap != 64<<20 || sizes.MaxDirect == 0 {
			t.Errorf("%s: ReadSizes() = %+v, %v", options, sizes, err)
		}
	}
	f := start(t, "-XX:+DisableAttachMechanism")
	_, err := LiveHeap(t.Context(), f.pid)
	if refused, ok := errors.AsType[*kafkaagent.RefusedError](err); !ok || refused.Reason != kafkaagent.AttachDisabled {
		t.Errorf("with attach disabled, LiveHeap() = %v", err)
	}
}

func TestTheLiveHeapHasNoDeadObjectsThatACollectorLeavesInPlace(t *testing.T) {
	testenv.SkipUnderRace(t, "it waits for a Java program")
	start := compile(t)
	for _, collector := range []string{"Serial", "Parallel"} {
		f := start(t, "-XX:+Use"+collector+"GC", "-Xmx512m", "-Xms512m")
		empty := must(LiveHeap(t.Context(), f.pid))
		for round := range 2 {
			f.do(t, "hold 10", "collect", "pin", "collect", "drop")
			if live := must(LiveHeap(t.Context(), f.pid)); live > empty+(1<<20) {
				t.Errorf("%s, round %d: %d bytes are live, and %d were without the dropped objects", collector, round, live, empty)
			}
		}
	}
}

func TestTheLiveHeapNeedsOnlyOneOfTheTools(t *testing.T) {
	testenv.SkipUnderRace(t, "it waits for a Java program")
	f := compile(t)(t)
	jattach := needProgram(t, "jattach")
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if _, err := LiveHeap(t.Context(), f.pid); err != nil {
		t.Errorf("with the JDK's own jcmd: %v", err)
	}
	if err := os.Symlink(jattach, filepath.Join(dir, "jattach")); err != nil {
		t.Fatal(err)
	}
	if _, err := LiveHeap(t.Context(), f.pid); err != nil {
		t.Errorf("with jattach: %v", err)
	}
}

func TestTheHeapSizeAndOptionsComeFromAllSources(t *testing.T) {
	start := compile(t)
	t.Setenv("_JAVA_OPTIONS", "-Xmx96m")
	w := start(t, "-XX:+UseSerialGC", "-Dpassword=secret", "-XX:OnOutOfMemoryError=report secret").watch(t)
	if want := []string{"-Xmx64m", "-XX:+UseSerialGC", "-Xmx96m"}; w.MaxHeap != 96<<20 || !slices.Equal(w.Options, want) {
		t.Errorf("heap %d with options %q, want 96 MiB and %q", w.MaxHeap, w.Options, want)
	}
	if w.OldGeneration != 64<<20 {
		t.Errorf("old generation = %d, want two thirds of the heap", w.OldGeneration)
	}
	if size := must(readCounters(w.counters)).maxHeap(); size != 96<<20 {
		t.Errorf("the counters give a heap of %d", size)
	}
}

func TestOnlyAThrownErrorCounts(t *testing.T) {
	const thrown = "java.lang.OutOfMemoryError: Java heap space"
	for line, want := range map[string]bool{
		thrown:                 true,
		"Caused by: " + thrown: true,
		`Exception in thread "kafka-scheduler-1" ` + thrown:                                    true,
		"Exception: java.lang.OutOfMemoryError thrown from the UncaughtExceptionHandler":       true,
		"Terminating due to " + thrown:                                                         true,
		"java.util.concurrent.ExecutionException: " + thrown:                                   true,
		"[2026-01-01 00:00:00,000] INFO Principal = User:" + thrown + " is Denied":             false,
		"[2026-01-01 00:00:00,000] INFO JVM options: -XX:+HeapDumpOnOutOfMemoryError":          false,
		"[2026-01-01 00:00:00,000] INFO Stabilized group Caused by: " + thrown + " (kafka...)": false,
	} {
		if got := outOfMemory.MatchString(line); got != want {
			t.Errorf("%q counts: %t, want %t", line, got, want)
		}
	}
}

func TestAnErrorInTheHandlerOfAnotherIsAFullHeap(t *testing.T) {
	w := &Watch{MaxHeap: 64 << 20}
	if how := w.explain(`java.lang.OutOfMemoryError thrown from the UncaughtExceptionHandler in thread "main"`); !strings.Contains(how, "64 MiB") {
		t.Errorf("explain() = %q, want the size of the heap", how)
	}
}
