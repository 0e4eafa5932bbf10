package connbench

import (
	"context"
	"errors"
	"math"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestClientProcessesStartWhenAStepNeedsThem(t *testing.T) {
	o := against(t, fleet.Plaintext, "listener.name.clients.max.connections=25")
	o.PerProcess = 10
	o.Steps = []int{5, 15, 30, 200}
	o.Timeout = timeoutAtLimit
	r := ran(t, o)
	if v := r.Verdict; v.Kind != EndLimit || v.Connections != 25 || r.Load.Processes != 3 {
		t.Errorf("verdict = %+v with %d processes, want the limit of 25, and the 3 of the third step", v, r.Load.Processes)
	}
}

func TestAnInterruptEndsTheStartOfClientProcesses(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	o := against(t, fleet.Plaintext)
	o.PerProcess = 1
	o.Steps = []int{20}
	var started []*exec.Cmd
	o.Worker = func(ctx context.Context) *exec.Cmd {
		started = append(started, worker(ctx))
		if len(started) == 2 {
			interrupt()
		}
		return started[len(started)-1]
	}
	r, err := Run(ctx, o)
	if err != nil || r.Verdict.Kind != EndInterrupted || len(started) != 2 {
		t.Fatalf("Run() = %+v, %v after %d processes, want an interrupted run with 2", r, err, len(started))
	}
	for _, cmd := range started {
		if cmd.ProcessState == nil {
			t.Errorf("process %d still runs", cmd.Process.Pid)
		}
	}
}

func TestALateProcessTakesTheNewClientsWithTheWholeRateAndParallel(t *testing.T) {
	r := newRun(against(t, fleet.Plaintext))
	r.options.Rate = 90
	r.options.Parallel = 6
	for _, step := range []struct {
		clients int
		want    []int
	}{{10, []int{10}}, {9, []int{0, 9}}, {10, []int{0, 1, 9}}, {4, []int{1, 1, 2}}} {
		r.workers = fleet.NewWorkers(make([]fleet.Pipe, len(step.want))...)
		var got []int
		rate, parallel := 0.0, 0
		for _, plan := range r.workerPlans(step.clients, nil) {
			got = append(got, plan.Connections())
			rate += plan.Rate
			parallel += min(plan.Parallel, plan.Connections())
		}
		if !slices.Equal(got, step.want) || rate != 90 || parallel != min(6, step.clients) {
			t.Errorf("%d clients = %v at %v/s, %d at a time, want %v at 90/s, up to 6", step.clients, got, rate, parallel, step.want)
		}
	}
}

func TestACountThatDoesNotFitIsRefusedWithOneThatDoes(t *testing.T) {
	const plenty = machine.Unlimited
	for want, limits := range map[machine.Kind]machine.Limits{
		machine.Memory:      {Memory: 1 << 30, Descriptors: 20000, Threads: plenty},
		machine.Descriptors: {Memory: 1 << 40, Descriptors: 1024, Threads: plenty},
		machine.Threads:     {Memory: 1 << 40, Descriptors: 20000, Threads: 100},
	} {
		shortage, ok := errors.AsType[*machine.Shortage](checkCapacity(limits, 1_000_000, 48))
		if !ok || shortage.Kind != want {
			t.Fatalf("shortage of %+v = %v, want %s", limits, shortage, want)
		}
		words := strings.Fields(shortage.Evidence)
		fits, _ := strconv.Atoi(words[len(words)-1])
		if fits < 10000 || checkCapacity(limits, fits, 48) != nil || checkCapacity(limits, fits+fits/10, 48) == nil {
			t.Errorf("%v: want nearly the largest count that fits, and at least the default of 10000", shortage)
		}
		if checkCapacity(limits, math.MaxInt, math.MaxInt) == nil {
			t.Errorf("the largest integer fits %+v", limits)
		}
	}
}
