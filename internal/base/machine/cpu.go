package machine

import (
	"sync"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Sample holds the cumulative CPU counters at one moment. Counters that cannot be read give no load.
type Sample struct {
	at     time.Time
	cpus   cpuTimes
	quotas []quota // one for each cgroup
}

// cpuTimes are the cumulative times, in seconds, of the CPUs that this process may run on.
type cpuTimes struct {
	processors          int
	busy, stolen, total float64 // busy includes stolen
}

//nolint:gochecknoglobals // resolved once, because samples are frequent
var cpuCgroups = sync.OnceValue(func() []cgroup { return ownCgroups("cpu") })

// ReadSample reads the counters of the CPUs that this process may run on, and of its cgroups' CPU quotas.
func ReadSample() Sample { return readSample(cpuCgroups()) }

func readSample(groups []cgroup) Sample {
	s := Sample{at: time.Now(), cpus: readCPUTimes()}
	for _, group := range groups {
		s.quotas = append(s.quotas, group.readQuota())
	}
	return s
}

func readCPUTimes() cpuTimes {
	var allowed unix.CPUSet
	fs, err := procfs.NewDefaultFS()
	if err != nil || unix.SchedGetaffinity(0, &allowed) != nil {
		return cpuTimes{}
	}
	stat, _ := fs.Stat() // after an error, stat has no CPUs
	var sum cpuTimes
	for id, times := range stat.CPU {
		if !allowed.IsSet(int(id)) {
			continue
		}
		busy := times.User + times.Nice + times.System + times.IRQ + times.SoftIRQ + times.Steal
		sum.processors++
		sum.busy += busy
		sum.stolen += times.Steal
		sum.total += busy + times.Idle + times.Iowait
	}
	return sum
}

// BusyTime returns for how long the CPUs that this process may run on have been busy together, with steal time.
func (s Sample) BusyTime() time.Duration { return time.Duration(s.cpus.busy * float64(time.Second)) }

// Since returns the load from an earlier sample to s. The kernel counts CPU time in units of 10 ms, and a quota's
// periods last 100 ms by default, so the load of a shorter interval is coarse.
func (s Sample) Since(earlier Sample) Load {
	load := Load{Processors: s.cpus.processors}
	sameCPUs := s.cpus.processors == earlier.cpus.processors
	if total := s.cpus.total - earlier.cpus.total; sameCPUs && total > 0 {
		elapsed := total / float64(load.Processors)
		load.BusyCores = max(s.cpus.busy-earlier.cpus.busy, 0) / elapsed
		load.StolenCores = max(s.cpus.stolen-earlier.cpus.stolen, 0) / elapsed
	}
	for i, q := range s.quotas {
		if q.cores == 0 {
			continue
		}
		if load.QuotaCores == 0 || q.cores < load.QuotaCores {
			load.QuotaCores = q.cores
		}
		if i < len(earlier.quotas) && earlier.quotas[i].cores > 0 {
			load.Throttled = max(load.Throttled, q.throttledSince(earlier.quotas[i], s.at.Sub(earlier.at)))
		}
	}
	return load
}

// throttledSince returns the share of the periods in which the quota ran out. The kernel does not count the periods in
// which a cgroup is idle. They count here, so that one short burst does not stand for a whole interval.
func (q quota) throttledSince(earlier quota, elapsed time.Duration) float64 {
	periods := max(q.periods-earlier.periods, int64(elapsed/q.period), 1)
	return float64(q.throttled-earlier.throttled) / float64(periods)
}
