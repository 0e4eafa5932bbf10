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

// usage is two counters that only grow: all time, and the part of it without CPU time to spare.
type usage struct{ full, total float64 }

// since returns the share of the time after earlier that had no CPU time to spare.
func (u usage) since(earlier usage) float64 {
	if earlier.total == 0 || u.total <= earlier.total { // one of them could not be read
		return 0
	}
	return (u.full - earlier.full) / (u.total - earlier.total)
}

// readCPUs reads the usage of the CPUs that this process may run on. Time that a hypervisor took counts as used.
func readCPUs() usage {
	var allowed unix.CPUSet
	fs, err := procfs.NewDefaultFS()
	if err != nil || unix.SchedGetaffinity(0, &allowed) != nil {
		return usage{}
	}
	stat, _ := fs.Stat() // no CPUs after an error
	var u usage
	for id, c := range stat.CPU {
		if allowed.IsSet(int(id)) {
			used := c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ + c.Steal
			u.full += used
			u.total += used + c.Idle + c.Iowait
		}
	}
	return u
}

// readQuota reads in how many periods a cgroup has used up its CPU quota. Both versions of cgroups have these fields.
func readQuota(dir string) usage {
	text, _ := os.ReadFile(filepath.Join(dir, "cpu.stat")) // missing without the CPU controller
	var u usage
	for line := range strings.Lines(string(text)) {
		_, _ = fmt.Sscanf(line, "nr_periods %g", &u.total) // other lines change nothing
		_, _ = fmt.Sscanf(line, "nr_throttled %g", &u.full)
	}
	return u
}

// quotaCgroups returns the directories of the cgroups whose CPU quota would apply to this process.
func quotaCgroups() []string {
	self, err := procfs.Self()
	if err != nil {
		return nil
	}
	groups, _ := self.Cgroups() // none after an error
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

// CPU is the load during some time, as shares from 0 to 1.
type CPU struct {
	Busy      float64 // of the time of the CPUs that this process may use
	Throttled float64 // of the periods of a cgroup's quota
}

// From these shares on, CPU time is short.
const (
	fullyBusy       = 0.9
	mostlyThrottled = 0.5
)

func (c CPU) short() bool { return c.Busy >= fullyBusy || c.Throttled >= mostlyThrottled }

func (c CPU) String() string {
	if c.Throttled >= mostlyThrottled {
		return fmt.Sprintf("the cgroup's CPU quota ran out in %.0f%% of its periods", 100*c.Throttled)
	}
	return fmt.Sprintf("the CPUs were %.0f%% busy", 100*c.Busy)
}

// loadBetween returns the load from one sample to a later one.
func loadBetween(first, last sample) CPU {
	c := CPU{Busy: last.cpus.since(first.cpus)}
	for i, quota := range last.quotas {
		c.Throttled = max(c.Throttled, quota.since(first.quotas[i]))
	}
	return c
}

// Watch samples the CPU load every second. Its goroutine owns samples until [Watch.Stop].
type Watch struct {
	cgroups []string
	samples []sample
	stop    chan struct{}
}

// StartWatch starts to sample. Call [Watch.Stop] exactly once.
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

// Before returns the load of the ten seconds before a moment if CPU time was short in them, and otherwise that of all the time until
// then. Call it after [Watch.Stop].
func (w *Watch) Before(moment time.Time) CPU {
	last := w.sampleAt(moment)
	if recent := loadBetween(w.sampleAt(moment.Add(-10*time.Second)), last); recent.short() {
		return recent
	}
	return loadBetween(w.samples[0], last)
}

// sampleAt returns the first sample from a moment on, or else the last one.
func (w *Watch) sampleAt(moment time.Time) sample {
	i, _ := slices.BinarySearchFunc(w.samples, moment, func(s sample, t time.Time) int { return s.at.Compare(t) })
	return w.samples[min(i, len(w.samples)-1)]
}
