package benchgate

import (
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

// workerFailed reports whether a client process ended the run.
func workerFailed(r *connbench.Result) bool {
	kind := r.Verdict.Kind
	return kind == connbench.EndWorkerLost || kind == connbench.EndWorkerOverloaded || kind == connbench.EndWorkerUnconnected
}

// delayedReason is why a metric or figure of r may be a worker's and not the target's, or "". That applies to the times and rates
// that clients measure.
func delayedReason(r *connbench.Result, name string) string {
	worker := r.SaturatedWorker()
	if !isTimed(name) || worker == "" {
		return ""
	}
	return "it includes the delays of " + worker + ": add workers, or lower the load with --rate"
}

// observeTarget is like observe, but allows for a saturated worker and for a shortage of CPU time.
func observeTarget(r *connbench.Result, m *condition.Metric) condition.Observation {
	if reason := delayedReason(r, m.Name); reason != "" {
		return condition.Unavailable(reason)
	}
	return allowForShortage(r, m, observe(r, m))
}
