package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const (
	benchLongSeeds       = 60
	benchBusySeeds       = 10
	benchRepeats         = 10
	benchUndeterminedPer = 20 // one of so many draws may be undetermined

	// A benchmark at a limit mostly waits. A JVM does not wait while it starts.
	benchesAtOnce   = 3
	benchJVMsAtOnce = 1
)

// benchDefaultSeeds have a limit, a rate and an IP quota. Their waits are short, and they do not need Kafka.
var benchDefaultSeeds = []uint64{1, 9, 34}

// benchSeeds returns BROKERLAB_BENCHES seeds from BROKERLAB_BENCHES_SEED on. By default they are 1 to count.
func benchSeeds(t *testing.T, count uint64) []uint64 {
	t.Helper()
	first := positiveFromEnv(t, "BROKERLAB_BENCHES_SEED", 1)
	var seeds []uint64
	for i := range positiveFromEnv(t, "BROKERLAB_BENCHES", count) {
		seeds = append(seeds, first+i)
	}
	return seeds
}

// To repeat one seed, set BROKERLAB_BENCHES=1 and BROKERLAB_BENCHES_SEED. With -artifacts, go test keeps the whole
// result of each run that was not right.
func TestGeneratedBenchmarksNameTheLimitThatBinds(t *testing.T) {
	needRoot(t)
	seeds := benchDefaultSeeds
	if kit.RunsLong() {
		seeds = benchSeeds(t, benchLongSeeds)
	} else if os.Getenv("BROKERLAB_BENCHES") != "" || os.Getenv("BROKERLAB_BENCHES_SEED") != "" {
		seeds = benchSeeds(t, uint64(len(seeds)))
	}
	counts := runBenchDraws(t, seeds)
	if allowed := len(seeds) / benchUndeterminedPer; counts[benchUndetermined] > allowed {
		t.Errorf("undetermined verdicts = %d of %d, want at most %d", counts[benchUndetermined], len(seeds), allowed)
	}
}

// Any number of these verdicts may be undetermined.
func TestGeneratedBenchmarksNameNoWrongLimitOnBusyCPUs(t *testing.T) {
	kit.Long(t, "it keeps every CPU busy, and starts Apache Kafka")
	needRoot(t)
	binaryPath(t) // builds it while the CPUs are free
	keepCPUsBusy(t)
	runBenchDraws(t, benchSeeds(t, benchBusySeeds))
}

// The first client that waits for this rate times out at about the moment when the burst leaves the quota windows.
func TestTheOnlyRateOfALabIsNamedInEveryRun(t *testing.T) {
	kit.Long(t, "each run waits for the default timeout")
	needRoot(t)
	const key = "max.connection.creation.rate"
	args := strings.Fields("bench connections --target brokerlab --listener SSL --set " + key + "=20 " +
		"--max 1000 --settle 0 --format json")
	var jobs []benchJob
	for i := range benchRepeats {
		jobs = append(jobs, benchJob{name: strconv.Itoa(i + 1), run: func(t *testing.T) benchOutcome {
			t.Helper()
			return checkBench(t, key, "", args)
		}})
	}
	if counts := runBenchJobs(t, jobs); counts[benchUndetermined] > 0 {
		t.Errorf("undetermined verdicts = %d of %d, want none", counts[benchUndetermined], benchRepeats)
	}
}

// keepCPUsBusy runs a busy loop on each CPU that this process may use, until t or this process ends.
func keepCPUsBusy(t *testing.T) {
	t.Helper()
	var remaining unix.CPUSet
	must(t, unix.SchedGetaffinity(0, &remaining))
	for cpu := 0; remaining.Count() > 0; cpu++ {
		if !remaining.IsSet(cpu) {
			continue
		}
		remaining.Clear(cpu)
		loop := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
		loop.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		must(t, loop.Start())
		t.Cleanup(func() { _ = loop.Wait() }) // the context has killed it
		var only unix.CPUSet
		only.Set(cpu)
		must(t, unix.SchedSetaffinity(loop.Process.Pid, &only))
	}
}

// runBenchDraws runs the benchmark of each seed, and counts the outcomes.
func runBenchDraws(t *testing.T, seeds []uint64) map[benchOutcome]int {
	t.Helper()
	var jobs []benchJob
	for _, seed := range seeds {
		d := newBenchDraw(seed)
		name := fmt.Sprintf("%d-%s-%s", seed, d.kind, d.nodeKind())
		jobs = append(jobs, benchJob{name: name, startsJVM: d.onKafka, run: d.run})
	}
	if slices.ContainsFunc(jobs, func(job benchJob) bool { return job.startsJVM }) {
		needKafka(t, "4.4.0")
		t.Setenv("KAFKA_JVM_PERFORMANCE_OPTS", "-XX:+UseSerialGC -XX:TieredStopAtLevel=1") // for a cheaper start
	}
	return runBenchJobs(t, jobs)
}

// benchJob is one benchmark whose verdict is checked.
type benchJob struct {
	name      string // of its subtest
	startsJVM bool
	run       func(t *testing.T) benchOutcome
}

// runBenchJobs runs each job as a subtest, and counts the outcomes. It does not use t.Parallel, whose limit holds for
// the whole package.
func runBenchJobs(t *testing.T, jobs []benchJob) map[benchOutcome]int {
	t.Helper()
	withJVM := make(chan benchJob, len(jobs))
	withoutJVM := make(chan benchJob, len(jobs))
	for _, job := range jobs {
		if job.startsJVM {
			withJVM <- job
		} else {
			withoutJVM <- job
		}
	}
	close(withJVM)
	close(withoutJVM)
	outcomes := make(chan benchOutcome, len(jobs))
	drain := func(queue <-chan benchJob) {
		for job := range queue {
			t.Run(job.name, func(t *testing.T) { outcomes <- job.run(t) })
		}
	}
	var workers sync.WaitGroup
	for i := range benchesAtOnce {
		workers.Go(func() {
			if i < benchJVMsAtOnce {
				drain(withJVM)
			}
			drain(withoutJVM)
		})
	}
	workers.Wait()
	close(outcomes)

	counts := map[benchOutcome]int{}
	without := len(jobs) - len(outcomes)
	for outcome := range outcomes {
		counts[outcome]++
	}
	t.Logf("%d benchmarks: %d right, %d wrong, %d undetermined, %d without a verdict",
		len(jobs), counts[benchRight], counts[benchWrong], counts[benchUndetermined], without)
	return counts
}

// run starts the lab of a draw if it has one, and checks the verdict of its benchmark.
func (d *benchDraw) run(t *testing.T) benchOutcome {
	t.Helper()
	setup := fmt.Sprintf("seed %d\n", d.seed)
	if d.subnet == "" {
		return checkBench(t, d.want, setup, d.args(""))
	}
	lab := upBenchLabFromText(t, d.nodeKind(), t.TempDir(), d.labFile())
	setup += fmt.Sprintf("brokerlab lab up, with this file:\nname: %s\n%s", lab.name, d.labFile())
	var quotas strings.Builder
	for _, address := range slices.Sorted(maps.Keys(d.ipRates)) {
		fmt.Fprintln(&quotas, lab.setIPRate(t, address, d.ipRates[address]))
	}
	return checkBench(t, d.want, setup+quotas.String(), d.args(lab.name))
}

// setIPRate sets the quota of an address, or of "default", for the life of the lab. It returns the command line.
func (l benchLab) setIPRate(t *testing.T, address string, rate int) string {
	t.Helper()
	configs := []string{"configs", "--bootstrap-server", "broker:9092", "--entity-type", "ips"}
	if address == "default" {
		configs = append(configs, "--entity-default")
	} else {
		configs = append(configs, "--entity-name", address)
	}
	quota := fmt.Sprintf("connection_creation_rate=%d", rate)
	alter := slices.Concat(configs, []string{"--alter", "--add-config", quota})
	l.run(t, alter...).expect(t, 0)
	kit.Eventually(t, "the broker has the quota", func() bool {
		return strings.Contains(l.run(t, slices.Concat(configs, []string{"--describe"})...).stdout, quota)
	})
	return fmt.Sprintf("brokerlab lab exec %s office -- brokerlab %s", l.name, strings.Join(alter, " "))
}

// benchOutcome says how a verdict relates to the limit that binds.
type benchOutcome string

const (
	benchRight        benchOutcome = "right"
	benchWrong        benchOutcome = "wrong" // it names another limit, or is certain of another cause
	benchUndetermined benchOutcome = "undetermined"
)

// benchVerdict holds the fields of a verdict that decide its outcome.
type benchVerdict struct {
	Kind    string
	Certain bool
	Limit   struct{ Key string }
}

// outcome compares the verdict with the key of the limit that binds.
func (v benchVerdict) outcome(want string) benchOutcome {
	leavesLimitsOpen := slices.Contains([]string{"undetermined", "unexplained", "target slow"}, v.Kind)
	switch {
	case v.Kind == "limit" && v.Limit.Key == want:
		return benchRight
	case v.Kind == "limit", v.Certain && !leavesLimitsOpen:
		return benchWrong
	default:
		return benchUndetermined
	}
}

// checkBench runs a benchmark that should name the limit want. A wrong verdict fails t, and an undetermined one is
// logged. Either message starts with setup, which says what else is needed to repeat the run.
func checkBench(t *testing.T, want, setup string, args []string) benchOutcome {
	t.Helper()
	got := brokerlab(t, args...)
	command := setup + "brokerlab " + strings.Join(args, " ")
	var output struct{ Verdict json.RawMessage }
	var verdict benchVerdict
	err := json.Unmarshal([]byte(got.stdout), &output)
	if err == nil {
		err = json.Unmarshal(output.Verdict, &verdict)
	}
	if err != nil || got.code != 0 {
		t.Fatalf("%s\n= exit %d (%v), want 0 and a verdict\n%s%s", command, got.code, err, output.Verdict, got.stderr)
	}
	outcome := verdict.outcome(want)
	if outcome == benchRight {
		return outcome
	}
	oneLine, err := json.Marshal(output.Verdict)
	must(t, err)
	miss := fmt.Sprintf("%s: %s\nwant: %s\nverdict: %s\n", outcome, command, want, oneLine)
	writeFile(t, t.ArtifactDir(), "result.json", got.stdout)
	writeFile(t, t.ArtifactDir(), "miss.txt", miss)
	if outcome == benchWrong {
		t.Error(miss)
	} else {
		t.Log(miss)
	}
	return outcome
}
