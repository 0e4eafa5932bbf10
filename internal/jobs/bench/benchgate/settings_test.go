package benchgate

import (
	"math"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
)

func TestABaselineIsComparableUnlessItsHeapOrLoadIsKnownToDiffer(t *testing.T) {
	kafka := func(r *connbench.Result) { r.Target.Product = "kafka:4.4.0" }
	recorded := func(heapMiB int64, option, threads string) change {
		return func(r *connbench.Result) {
			r.Target.MaxHeap = heapMiB << 20
			r.Target.JVMOptions = []string{option}
			r.Target.Configs = map[string]string{"num.io.threads": threads}
		}
	}
	usual := recorded(1024, "-XX:+UseG1GC", "8")
	labOverride := func(r *connbench.Result) {
		r.Limits = append(r.Limits, connbench.LimitValue{Name: connbench.MaxPerIP, Key: "max.connections.per.ip.overrides 127.0.0.1", Value: math.MaxInt32})
	}
	for name, c := range map[string]struct {
		baseline, run change
		allowed       []string
		want          outcome.Outcome
	}{
		"the same":                   {usual, usual, nil, passed},
		"an earlier release":         {nil, usual, nil, passed},
		"the lab's own override":     {labOverride, nil, nil, passed},
		"another heap":               {usual, recorded(1030, "-XX:+UseG1GC", "8"), nil, unmeasured},
		"another heap, allowed":      {usual, recorded(512, "-Xmx512m", "8"), []string{"heap"}, passed},
		"another config, collector":  {usual, recorded(1024, "-XX:+UseZGC", "2"), nil, passed},
		"active clients":             {nil, func(r *connbench.Result) { r.Load.Behaviour = "produce" }, nil, unmeasured},
		"clients on other computers": {nil, func(r *connbench.Result) { r.Load.Remote = true }, nil, unmeasured},
	} {
		options := &Options{Baseline: saveBaseline(t, run(t, complete, kafka, c.baseline)), AllowChanges: c.allowed}
		if got := check(t, options, run(t, complete, kafka, c.run)); got.Outcome != c.want {
			t.Errorf("%s: the gate is %s, want %s: %+v", name, got.Outcome, c.want, got.Checks[0])
		}
	}
}
