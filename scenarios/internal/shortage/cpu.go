package shortage

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// usage holds two cumulative counters. For CPUs, total is all CPU time in seconds, and saturated is the busy part. For
// a cgroup, total is the number of quota periods, and saturated counts those in which the cgroup was throttled.
type usage struct{ saturated, total float64 }

// saturationSince returns the busy or throttled fraction of the interval from the earlier sample to u.
func (u usage) saturationSince(earlier usage) float64 {
	if earlier.total == 0 || u.total <= earlier.total { // a sample could not be read, or the counter has not advanced
		return 0
	}
	return (u.saturated - earlier.saturated) / (u.total - earlier.total)
}

// readCPUs reads the usage of the CPUs that this process may run on. Steal time counts as busy.
func readCPUs() usage {
	var allowed unix.CPUSet
	fs, err := procfs.NewDefaultFS()
	if err != nil || unix.SchedGetaffinity(0, &allowed) != nil {
		return usage{}
	}
	stat, _ := fs.Stat() // after an error, stat has no CPUs
	var u usage
	for id, times := range stat.CPU {
		if allowed.IsSet(int(id)) {
			used := times.User + times.Nice + times.System + times.IRQ + times.SoftIRQ + times.Steal
			u.saturated += used
			u.total += used + times.Idle + times.Iowait
		}
	}
	return u
}

// readQuota reads from cpu.stat how many CPU quota periods the cgroup at dir has had, and in how many it was throttled.
// cgroup v1 and v2 both have these fields.
func readQuota(dir string) usage {
	text, _ := os.ReadFile(filepath.Join(dir, "cpu.stat")) // without the CPU controller, both counters stay 0
	var u usage
	for line := range strings.Lines(string(text)) {
		_, _ = fmt.Sscanf(line, "nr_periods %g", &u.total) // a line that does not match changes nothing
		_, _ = fmt.Sscanf(line, "nr_throttled %g", &u.saturated)
	}
	return u
}

// quotaCgroups returns the directories of this process's cgroup and of its ancestors, since a CPU quota on any of them
// limits the process.
func quotaCgroups() []string {
	self, err := procfs.Self()
	if err != nil {
		return nil
	}
	cgroups, _ := self.Cgroups() // after an error there are no groups, and so no directories
	var dirs []string
	for _, cgroup := range cgroups {
		mount := "/sys/fs/cgroup"
		if slices.Contains(cgroup.Controllers, "cpu") {
			mount += "/cpu" // cgroup v1 mounts each controller separately
		} else if cgroup.HierarchyID != 0 {
			continue // another controller of cgroup v1; the hierarchy of cgroup v2 has the ID 0
		}
		for dir := filepath.Join(mount, cgroup.Path); strings.HasPrefix(dir, mount); dir = filepath.Dir(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// sample holds the CPU counters at one moment.
type sample struct {
	at     time.Time
	cpus   usage
	quotas []usage // one for each cgroup
}

// takeSample reads the usage of the CPUs, and of the CPU quota of each cgroup directory.
func takeSample(cgroups []string) sample {
	s := sample{at: time.Now(), cpus: readCPUs()}
	for _, dir := range cgroups {
		s.quotas = append(s.quotas, readQuota(dir))
	}
	return s
}

// CPU is the CPU load over an interval, as fractions from 0 to 1.
type CPU struct {
	Busy      float64 // busy fraction of the CPUs that this process may use
	Throttled float64 // fraction of quota periods that were throttled, in the most throttled cgroup
}

// At or above either of these fractions, the machine is short of CPU time.
const (
	fullyBusy       = 0.9
	mostlyThrottled = 0.5
)

func (c CPU) isSaturated() bool { return c.Busy >= fullyBusy || c.Throttled >= mostlyThrottled }

// String describes the load: the throttled fraction if that is high, and otherwise the busy fraction.
func (c CPU) String() string {
	if c.Throttled >= mostlyThrottled {
		return fmt.Sprintf("the cgroup's CPU quota ran out in %.0f%% of its periods", 100*c.Throttled)
	}
	return fmt.Sprintf("the CPUs were %.0f%% busy", 100*c.Busy)
}

// loadBetween returns the load from one sample to a later one.
func loadBetween(first, last sample) CPU {
	c := CPU{Busy: last.cpus.saturationSince(first.cpus)}
	for i, quota := range last.quotas {
		c.Throttled = max(c.Throttled, quota.saturationSince(first.quotas[i]))
	}
	return c
}

// Watch samples the CPU load every second in a background goroutine. It has no lock, so its samples may be read only
// after [Watch.Stop].
type Watch struct {
	cgroups []string
	samples []sample
	stop    chan struct{}
}

// StartWatch starts sampling. Call [Watch.Stop] exactly once.
func StartWatch() *Watch {
	w := &Watch{cgroups: quotaCgroups(), stop: make(chan struct{})}
	w.sample()
	go func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				w.sample()
			case <-w.stop:
				return
			}
		}
	}()
	return w
}

func (w *Watch) sample() { w.samples = append(w.samples, takeSample(w.cgroups)) }

// Stop ends the sampling, and takes a last sample.
func (w *Watch) Stop() {
	w.stop <- struct{}{}
	w.sample()
}

// Before returns the CPU load that preceded a moment, such as a failure. If the CPUs were saturated in the ten seconds
// before the moment, the result is the load of those ten seconds. Otherwise it is the load from the start of the watch
// to the moment. Call Before after [Watch.Stop].
func (w *Watch) Before(moment time.Time) CPU {
	last := w.sampleAt(moment)
	tenSecondsEarlier := w.sampleAt(moment.Add(-10 * time.Second))
	if recent := loadBetween(tenSecondsEarlier, last); recent.isSaturated() {
		return recent
	}
	return loadBetween(w.samples[0], last)
}

// sampleAt returns the first sample at or after moment, or the last sample if there is none.
func (w *Watch) sampleAt(moment time.Time) sample {
	i, _ := slices.BinarySearchFunc(w.samples, moment, func(s sample, t time.Time) int { return s.at.Compare(t) })
	return w.samples[min(i, len(w.samples)-1)]
}
