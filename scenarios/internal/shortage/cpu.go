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

// usage holds two cumulative counters, in seconds of CPU time or in cgroup periods: the total, and the part of it in
// which the CPU was busy or throttled.
type usage struct{ saturated, total float64 }

// saturationSince returns the fraction of the time since earlier in which the CPU was busy or throttled.
func (u usage) saturationSince(earlier usage) float64 {
	if earlier.total == 0 || u.total <= earlier.total { // one of the samples could not be read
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
	for id, c := range stat.CPU {
		if allowed.IsSet(int(id)) {
			used := c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ + c.Steal
			u.saturated += used
			u.total += used + c.Idle + c.Iowait
		}
	}
	return u
}

// readQuota reads the number of a cgroup's periods, and of those in which it used up its CPU quota. cgroup v1 and v2
// both have these fields.
func readQuota(dir string) usage {
	text, _ := os.ReadFile(filepath.Join(dir, "cpu.stat")) // missing without the CPU controller
	var u usage
	for line := range strings.Lines(string(text)) {
		_, _ = fmt.Sscanf(line, "nr_periods %g", &u.total) // a line that does not match changes nothing
		_, _ = fmt.Sscanf(line, "nr_throttled %g", &u.saturated)
	}
	return u
}

// quotaCgroups returns the directories of the cgroups whose CPU quota would apply to this process.
func quotaCgroups() []string {
	self, err := procfs.Self()
	if err != nil {
		return nil
	}
	groups, _ := self.Cgroups() // empty after an error
	var dirs []string
	for _, group := range groups {
		mount := "/sys/fs/cgroup"
		if slices.Contains(group.Controllers, "cpu") {
			mount += "/cpu"
		} else if group.HierarchyID != 0 {
			continue
		}
		for dir := filepath.Join(mount, group.Path); strings.HasPrefix(dir, mount); dir = filepath.Dir(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

type sample struct {
	at     time.Time
	cpus   usage
	quotas []usage // one for each cgroup
}

func takeSample(cgroups []string) sample {
	s := sample{at: time.Now(), cpus: readCPUs()}
	for _, dir := range cgroups {
		s.quotas = append(s.quotas, readQuota(dir))
	}
	return s
}

// CPU is the CPU load over an interval, as fractions from 0 to 1.
type CPU struct {
	Busy      float64 // fraction of the time of the CPUs that this process may use
	Throttled float64 // fraction of quota periods, in the most throttled cgroup
}

// At or above either of these fractions, the machine is short of CPU time.
const (
	fullyBusy       = 0.9
	mostlyThrottled = 0.5
)

func (c CPU) isSaturated() bool { return c.Busy >= fullyBusy || c.Throttled >= mostlyThrottled }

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

// Watch samples the CPU load every second. Only its goroutine may access the samples until [Watch.Stop] is called.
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

// Stop ends the sampling.
func (w *Watch) Stop() {
	w.stop <- struct{}{}
	w.sample()
}

// Before returns the load in the ten seconds before moment if the CPUs were saturated then. Otherwise it returns the
// load from the start of the watch until moment. Call it after [Watch.Stop].
func (w *Watch) Before(moment time.Time) CPU {
	last := w.sampleAt(moment)
	if recent := loadBetween(w.sampleAt(moment.Add(-10*time.Second)), last); recent.isSaturated() {
		return recent
	}
	return loadBetween(w.samples[0], last)
}

// sampleAt returns the first sample at or after moment, or the last sample if there is none.
func (w *Watch) sampleAt(moment time.Time) sample {
	i, _ := slices.BinarySearchFunc(w.samples, moment, func(s sample, t time.Time) int { return s.at.Compare(t) })
	return w.samples[min(i, len(w.samples)-1)]
}
