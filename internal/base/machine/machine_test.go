package machine

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/prometheus/procfs"
)

func writeFiles(t *testing.T, root string, files map[string]string) {
	t.Helper()
	g := NewWithT(t)
	for name, text := range files {
		path := filepath.Join(root, name)
		g.Expect(os.MkdirAll(filepath.Dir(path), 0o700)).To(Succeed())
		g.Expect(os.WriteFile(path, []byte(text+"\n"), 0o600)).To(Succeed())
	}
}

func TestTheLowestLimitOfTheHostAndTheCgroupsApplies(t *testing.T) {
	host := Limits{CPUs: 4, Memory: 5000, Descriptors: 1024, Threads: 900}
	limited := Limits{CPUs: 0.5, Memory: 700, Descriptors: 1024, Threads: 64}
	v2 := []procfs.Cgroup{{Path: "/pod/app"}}
	v1 := []procfs.Cgroup{
		{HierarchyID: 1, Controllers: []string{"cpu", "cpuacct"}, Path: "/pod/app"},
		{HierarchyID: 2, Controllers: []string{"memory"}, Path: "/pod/app"},
		{HierarchyID: 3, Controllers: []string{"pids"}, Path: "/pod/app"},
	}
	for name, c := range map[string]struct {
		memberships []procfs.Cgroup
		files       map[string]string
		want        Limits
	}{
		"v2, in an ancestor": {v2, map[string]string{
			"pod/app/cpu.max": "max 100000", "pod/app/memory.max": "max", "pod/app/memory.current": "10",
			"pod/cpu.max": "50000 100000", "pod/pids.max": "200", "pod/pids.current": "136",
			"pod/memory.max": "1000", "pod/memory.current": "900",
			"pod/memory.stat": "anon 300\nactive_file 100\ninactive_file 450\nslab_reclaimable 50",
		}, limited},
		"v2, with memory.high below memory.max": {v2, map[string]string{
			"cpu.max": "50000 100000", "pids.max": "64", "pids.current": "0", "memory.max": "3000", "memory.high": "800", "memory.current": "100",
		}, limited},
		"v2, above the host's": {v2, map[string]string{
			"cpu.max": "800000 100000", "memory.max": "9000", "memory.current": "10", "pids.max": "max",
		}, host},
		"v1, with only the container's cgroup mounted": {v1, map[string]string{
			"cpu/cpu.cfs_quota_us": "50000", "cpu/cpu.cfs_period_us": "100000", "pids/pids.max": "65", "pids/pids.current": "1",
			"memory/memory.limit_in_bytes": "1000", "memory/memory.usage_in_bytes": "900",
			"memory/memory.stat": "inactive_file 1\ntotal_active_file 100\ntotal_inactive_file 500",
		}, limited},
		"v1, without limits": {v1, map[string]string{
			"cpu/pod/app/cpu.cfs_quota_us": "-1", "cpu/pod/app/cpu.cfs_period_us": "100000",
			"memory/pod/memory.limit_in_bytes": "9223372036854771712", "memory/pod/memory.usage_in_bytes": "900",
		}, host},
	} {
		root := t.TempDir()
		writeFiles(t, root, c.files)
		got := host
		for _, controller := range []string{"cpu", "memory", "pids"} {
			for _, group := range cgroupsBelow(root, c.memberships, controller) {
				got.lowerTo(group)
			}
		}
		if got != c.want {
			t.Errorf("%s: limits = %+v, want %+v", name, got, c.want)
		}
	}
}

func TestThisMachineHasLimits(t *testing.T) {
	g := NewWithT(t)
	limits, err := ReadLimits()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect([]any{limits.CPUs, limits.Memory, limits.Threads}).To(HaveEach(BeNumerically(">", 0)))
	g.Expect(FreeDescriptors()).To(And(BeNumerically(">", 0), BeNumerically("<", limits.Descriptors)))
}

func TestThrottlingIsAShareOfAllPeriodsOfTheInterval(t *testing.T) {
	g := NewWithT(t)
	dir := t.TempDir()
	groups := []cgroup{cgroup(dir), cgroup(filepath.Join(dir, "absent"))}
	writeFiles(t, dir, map[string]string{"cpu.max": "10000 100000", "cpu.stat": "nr_periods 10\nnr_throttled 1"})
	first := readSample(groups)
	writeFiles(t, dir, map[string]string{"cpu.stat": "usage_usec 5\nnr_periods 110\nnr_throttled 76"})
	last := readSample(groups)

	last.at = first.at.Add(10 * time.Second)
	g.Expect(last.Since(first)).To(And(HaveField("Throttled", 0.75), HaveField("QuotaCores", 0.1)))
	last.at = first.at.Add(30 * time.Second) // the cgroup was idle for 200 periods
	g.Expect(last.Since(first).Throttled).To(Equal(0.25))
	g.Expect(first.cpus.busy).To(And(BeNumerically(">", 0), BeNumerically("<=", first.cpus.total)))
}

func TestABenchmarksOwnLoadIsNoShortage(t *testing.T) {
	for name, c := range map[string]struct {
		load                   Load
		own                    float64
		saturated, shortBeside bool
	}{
		"not measured":                {},
		"own load fills the CPUs":     {Load{Processors: 2, BusyCores: 2}, 1.8, true, false},
		"others fill the CPUs":        {Load{Processors: 2, BusyCores: 2}, 1, true, true},
		"others leave CPUs idle":      {Load{Processors: 8, BusyCores: 5}, 1, false, false},
		"the host takes half":         {Load{Processors: 8, BusyCores: 2, StolenCores: 1}, 1, false, true},
		"the host takes a little":     {Load{Processors: 2, BusyCores: 0.2, StolenCores: 0.1}, 0.1, false, false},
		"the quota runs out":          {Load{Processors: 2, QuotaCores: 0.1, Throttled: 0.9}, 0.1, true, true},
		"the quota is large enough":   {Load{Processors: 2, QuotaCores: 1, Throttled: 0.02}, 0.5, false, false},
		"the quota often falls short": {Load{Processors: 2, QuotaCores: 1, Throttled: 0.3}, 0.9, false, true},
	} {
		if got := c.load.Shortage(); (got != nil) != c.saturated || c.load.Saturated() != c.saturated {
			t.Errorf("%s: Shortage() = %v, want one: %v", name, got, c.saturated)
		}
		if got := c.load.ShortageBeside(c.own); (got != nil) != c.shortBeside {
			t.Errorf("%s: ShortageBeside(%v) = %v, want one: %v", name, c.own, got, c.shortBeside)
		}
	}
}

func TestLoadLongBeforeOrAfterAFailureDoesNotExplainIt(t *testing.T) {
	w := Watch{stopped: true}
	for second := range 100 { // busy from second 30 to 50
		cpus := cpuTimes{processors: 1, busy: float64(min(max(second, 30), 50)), total: float64(100 + second)}
		w.samples = append(w.samples, Sample{at: time.Unix(int64(second), 0), cpus: cpus})
	}
	for second, want := range map[int64]bool{0: false, 29: false, 45: true, 70: false, 200: false} {
		if got := w.Before(time.Unix(second, 0)); got.Saturated() != want {
			t.Errorf("Before(second %d) = %v, want saturated to be %v", second, got, want)
		}
	}
}

func TestOneSaturatedSecondIsAShortageButAShorterBurstIsNot(t *testing.T) {
	watch := func(interval time.Duration, busyShares ...float64) *Watch {
		s := Sample{at: time.Unix(0, 0), cpus: cpuTimes{processors: 1}}
		w := &Watch{stopped: true, samples: []Sample{s}}
		for _, share := range busyShares {
			s.at = s.at.Add(interval)
			s.cpus.busy += share * interval.Seconds()
			s.cpus.total += interval.Seconds()
			w.samples = append(w.samples, s)
		}
		return w
	}
	g := NewWithT(t)
	g.Expect(watch(time.Second, 0, 1, 0, 0).Shortage()).To(HaveField("Kind", CPU))
	g.Expect(watch(time.Second, 0.8, 0.8).Shortage()).To(Succeed())
	g.Expect(watch(200*time.Millisecond, 1).Shortage()).To(Succeed())
}

func TestARunningWatchAnswersUpToNow(t *testing.T) {
	began := time.Now()
	w := StartWatch()
	defer w.Stop()
	busyCores := func() float64 { return w.Between(began, time.Now()).BusyCores }
	NewWithT(t).Eventually(busyCores).WithPolling(time.Microsecond).WithTimeout(time.Minute).Should(BeNumerically(">", 0))
}
