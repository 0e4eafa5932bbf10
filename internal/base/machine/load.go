package machine

import "fmt"

// Load is the use of the CPUs in one interval.
type Load struct {
	Processors  int     `json:"processors"`            // the CPUs that this process may run on
	BusyCores   float64 `json:"busyCores"`             // of those, by any process; it includes StolenCores
	StolenCores float64 `json:"stolenCores,omitempty"` // taken by the host of a virtual machine
	QuotaCores  float64 `json:"quotaCores,omitempty"`  // the lowest CPU quota of the cgroups; 0 without a quota
	Throttled   float64 `json:"throttled,omitempty"`   // the share of the periods in which a quota ran out
}

const (
	// At or above either of these shares, the CPUs are saturated.
	fullyBusy       = 0.9
	mostlyThrottled = 0.5
	// substantial is the share of the CPU time whose loss distorts a measurement.
	substantial = 0.25
)

// Busy returns the busy share of the CPUs, from 0 to 1.
func (l Load) Busy() float64 { return l.BusyCores / float64(max(l.Processors, 1)) }

// Saturated reports whether the CPUs were fully busy, or a quota ran out in most of its periods.
func (l Load) Saturated() bool { return l.Busy() >= fullyBusy || l.Throttled >= mostlyThrottled }

// String describes the load: the quota if it was the limit, and otherwise the busy share.
func (l Load) String() string {
	if l.Throttled >= mostlyThrottled {
		return l.quotaShortage().Evidence
	}
	return fmt.Sprintf("the CPUs were %.0f%% busy", 100*l.Busy())
}

// Shortage returns the shortage of CPU time, or nil if the CPUs were not saturated.
func (l Load) Shortage() *Shortage {
	switch {
	case l.Throttled >= mostlyThrottled:
		return l.quotaShortage()
	case l.Saturated():
		return &Shortage{Kind: CPU, Evidence: l.String(), Remedy: "use more CPUs"}
	}
	return nil
}

// ShortageBeside is for a benchmark whose processes used ownCores, and for which that load is the measurement. It
// returns a shortage only if a quota, the host or other programs took a substantial part of the CPU time. Other
// programs take nothing away while CPUs are idle.
func (l Load) ShortageBeside(ownCores float64) *Shortage {
	others := l.BusyCores - l.StolenCores - ownCores
	switch {
	case l.Throttled >= substantial:
		return l.quotaShortage()
	case l.StolenCores >= substantial*max(l.BusyCores, 1):
		return &Shortage{
			Kind:     CPU,
			Evidence: fmt.Sprintf("the host took %.1f of %d CPUs (steal time)", l.StolenCores, l.Processors),
			Remedy:   "use a machine with dedicated CPUs",
		}
	case l.Busy() >= fullyBusy && others >= substantial*float64(l.Processors):
		return &Shortage{
			Kind:     CPU,
			Evidence: fmt.Sprintf("%v, and other programs used %.1f of %d", l, others, l.Processors),
			Remedy:   "stop them, or use more CPUs",
		}
	}
	return nil
}

func (l Load) quotaShortage() *Shortage {
	return &Shortage{
		Kind: CPU,
		Evidence: fmt.Sprintf("the cgroup's CPU quota ran out in %.0f%% of its periods (%.3g CPUs)",
			100*l.Throttled, l.QuotaCores),
		Remedy: "raise the quota",
	}
}
