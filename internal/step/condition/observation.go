package condition

import (
	"math"
	"slices"
	"time"
)

// Observation is what is known about a metric. The zero Observation is not measured.
type Observation struct {
	Measured bool
	// Low and High enclose the value, in the base unit of the metric. They are equal for an exact value. High may be +Inf.
	Low, High float64
	// Name is the value of a metric that has names, see [Metric.Names].
	Name string
	// Note is the source of the value, or the reason why there is none.
	Note string
	// Gaps are what the observation does not cover.
	Gaps []Gap
	// Empty is set for a count of nothing, such as the refusals among no attempts. It can fail a condition, but not pass one.
	Empty bool
}

// Gap describes missing evidence. A condition passes only if it also holds for every value from Low to High.
type Gap struct {
	Why       string
	Low, High float64       // the range of values that the missing evidence could show
	Wait      time.Duration // how long the evidence may still take; 0 if none is expected
	Model     string        // the client group whose model causes the gap, if the real library would leave none
	Final     bool          // the model's gap stays for the rest of the step
}

// Exactly is a value that was measured by source.
func Exactly(v float64, source string) Observation { return Between(v, v, source) }

// AtLeast is a lower bound.
func AtLeast(v float64, source string) Observation { return Between(v, math.Inf(1), source) }

// Between is a value from low to high, both included.
func Between(low, high float64, source string) Observation {
	return Observation{Measured: true, Low: low, High: high, Note: source}
}

// Unavailable is a metric that could not be measured.
func Unavailable(reason string) Observation { return Observation{Note: reason} }

// Samples are the times that clients took for one thing, such as a handshake.
type Samples struct {
	Finished []time.Duration
	// Waiting are the waits so far of the clients that have not finished.
	Waiting []time.Duration
	// Unlisted is how many more have not finished, and have waited for an unknown time.
	Unlisted int
}

// Percentile is the nearest-rank percentile of all samples, in seconds; 100 is the maximum. Its Low counts each waiting client with its
// wait so far. Its High assumes that they never finish.
func (s *Samples) Percentile(percent int) Observation { return s.Quantile(percent * onePercent) }

// Quantile is [Samples.Percentile] for [Metric.PerMillion].
func (s *Samples) Quantile(perMillion int) Observation {
	all := slices.Concat(s.Finished, s.Waiting)
	if len(all) == 0 {
		return Unavailable("no samples")
	}
	slices.Sort(all)
	rank := rankOf(perMillion, len(all)+s.Unlisted)
	low := 0.0
	if rank > s.Unlisted {
		low = all[rank-s.Unlisted-1].Seconds()
	}
	if rank > len(s.Finished) {
		return AtLeast(low, "clients")
	}
	return Between(low, slices.Sorted(slices.Values(s.Finished))[rank-1].Seconds(), "clients")
}
