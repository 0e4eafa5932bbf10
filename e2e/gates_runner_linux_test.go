package e2e

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// Labs mostly wait, so many run at once on few cores. A JVM does not wait while it starts.
const (
	gateLabsAtOnce = 8
	gateJVMsAtOnce = 2
)

// gateLogLines is enough of a run's output to show its last step.
const gateLogLines = 8

// gateJob is one run of a generated file.
type gateJob struct {
	name      string // of its subtest
	file      *gateFile
	flags     []string
	startsJVM bool
	check     func(t *testing.T, got gateResult) // runs beside the checks of other jobs
}

// gateResult is the exit status of a run, and the JSON result of its scenario.
type gateResult struct {
	code    int
	Message string
	Steps   []struct {
		Checks []struct{ Metric, Observed, Outcome, Note string }
	}
	log string
}

// explanation returns the scenario's message, or the end of the run's output if it has none.
func (r gateResult) explanation() string {
	if r.Message != "" {
		return r.Message
	}
	return r.log
}

// runGateJobs runs each job as a subtest, and returns when all have ended. It does not use t.Parallel, whose limit
// holds for the whole package.
func runGateJobs(t *testing.T, jobs []gateJob) {
	t.Helper()
	withJVM := make(chan gateJob, len(jobs))
	withoutJVM := make(chan gateJob, len(jobs))
	for _, job := range jobs {
		if job.startsJVM {
			withJVM <- job
		} else {
			withoutJVM <- job
		}
	}
	close(withJVM)
	close(withoutJVM)
	drain := func(queue <-chan gateJob) {
		for job := range queue {
			t.Run(job.name, func(t *testing.T) { job.check(t, runGateFile(t, job.file, job.flags)) })
		}
	}
	var workers sync.WaitGroup
	for i := range gateLabsAtOnce {
		workers.Go(func() {
			if i < gateJVMsAtOnce {
				drain(withJVM)
			}
			drain(withoutJVM)
		})
	}
	workers.Wait()
}

// runGateFile runs a file with --strict. It fails t if no step ran, because such a file tests nothing.
func runGateFile(t *testing.T, file *gateFile, flags []string) gateResult {
	t.Helper()
	text := file.text()
	if strings.Contains(text, "haproxy") {
		needProgram(t, "haproxy")
	}
	dir := t.TempDir()
	writeFile(t, dir, "lb.cfg", gateBalancerConfig)
	args := []string{"run", "--strict", "--wait", "no", "--format", "json", writeFile(t, dir, "gate.yaml", text)}
	got := brokerlab(t, append(args, flags...)...)

	var output struct{ Scenarios []gateResult }
	if err := json.Unmarshal([]byte(got.stdout), &output); err != nil || len(output.Scenarios) == 0 {
		t.Fatalf("run %v = exit %d without a result, want a valid file:\n%s%s", flags, got.code, text, got.stderr)
	}
	last := output.Scenarios[len(output.Scenarios)-1]
	if len(last.Steps) == 0 {
		t.Fatalf("run %v = exit %d before the first step, want it to run:\n%s%s", flags, got.code, text, last.Message)
	}
	last.code = got.code
	last.log = kit.LastLines(strings.ReplaceAll(got.stderr, dir+"/", ""), gateLogLines)
	last.Message = strings.ReplaceAll(last.Message, dir+"/", "")
	return last
}
