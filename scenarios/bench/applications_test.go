package bench

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// BenchmarkApplications runs the example 5000-consumers with the real binary, and then the same file with 50 real consumers. Both
// must pass. It reports the sum of the peak resident sizes of the processes that hold the clients: runner, workers and JVM.
func BenchmarkApplications(b *testing.B) {
	testenv.NeedRoot(b)
	testenv.NeedDescriptors(b, 18000)
	example, err := os.ReadFile("../../examples/scale/5000-consumers.yaml")
	if err != nil {
		b.Fatal(err)
	}
	for _, c := range []struct {
		name  string
		count int
		flags []string
	}{{"model", fullOrShort(5000, 500), nil}, {"real", fullOrShort(50, 5), []string{"--real"}}} {
		b.Run(c.name, func(b *testing.B) {
			file := filepath.Join(b.TempDir(), "consumers.yaml")
			text := strings.NewReplacer(": 5000", ": "+strconv.Itoa(c.count), ">= 25000", ">= "+strconv.Itoa(5*c.count)).Replace(string(example))
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				b.Fatal(err)
			}
			binary := testenv.Binary(b)
			for b.Loop() {
				began := time.Now()
				generator, java := peakMemory(b, exec.Command(binary, append([]string{"run", file}, c.flags...)...))
				b.ReportMetric(generator/(1<<20), "MiB-generator")
				b.ReportMetric(java/(1<<20), "MiB-jvm")
				b.ReportMetric(time.Since(began).Seconds(), "s-run")
			}
		})
	}
}

// peakMemory runs a scenario, and fails the benchmark unless the scenario passes. It returns the peak resident memory
// (VmHWM) in bytes of two sets of processes: generator is the sum for the runner and its workers, and java the sum for
// the JVMs.
func peakMemory(b *testing.B, cmd *exec.Cmd) (generator, java float64) {
	b.Helper()
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for {
		select {
		case err := <-exited:
			if err != nil {
				b.Fatalf("the run ended with %v:\n%s", err, &out)
			}
			return generator, java
		case <-time.After(250 * time.Millisecond):
		}
		roles := processRoles(cmd.Process.Pid)
		sumPeaks := func(processes []procfs.Proc, match func(procfs.Proc, string) bool) (sum float64) {
			for _, p := range processes {
				if status, err := p.NewStatus(); err == nil && match(p, status.Name) {
					sum += float64(status.VmHWM)
				}
			}
			return sum
		}
		isJVM := func(_ procfs.Proc, name string) bool { return name == "java" }
		isRunnerOrWorker := func(p procfs.Proc, _ string) bool {
			isWorker := slices.ContainsFunc(roles["workers"], func(w procfs.Proc) bool { return w.PID == p.PID })
			return p.PID == cmd.Process.Pid || isWorker
		}
		java = max(java, sumPeaks(roles["others"], isJVM))
		nonBrokers := slices.Concat(roles["others"], roles["workers"])
		generator = max(generator, sumPeaks(nonBrokers, isRunnerOrWorker))
	}
}
