package machine

import (
	"math"
	"os"
	"testing"

	. "github.com/onsi/gomega"
	"github.com/prometheus/procfs"
)

func TestAProcessHasTheLowestMemoryLimitOfItsCgroups(t *testing.T) {
	v2 := []procfs.Cgroup{{Path: "/pod/app"}}
	v1 := []procfs.Cgroup{{HierarchyID: 2, Controllers: []string{"memory"}, Path: "/pod/app"}}
	for name, c := range map[string]struct {
		memberships []procfs.Cgroup
		files       map[string]string
		want        MemoryLimit
	}{
		"v2, full of page cache": {v2, map[string]string{
			"pod/app/cgroup.procs": "3\n7", "pod/app/memory.max": "1000", "pod/app/memory.current": "1000",
			"pod/app/memory.stat": "active_file 200\ninactive_file 500\nshmem 100",
			"pod/memory.max":      "2000", "pod/memory.current": "1900",
		}, MemoryLimit{1000, 300}},
		"v2, in an ancestor": {v2, map[string]string{
			"pod/app/cgroup.procs": "7", "pod/app/memory.max": "max", "pod/app/memory.current": "10",
			"pod/memory.max": "2000", "pod/memory.current": "900",
		}, MemoryLimit{2000, 900}},
		"v1, inside its container": {v1, map[string]string{
			"memory/cgroup.procs": "7", "memory/memory.limit_in_bytes": "1000", "memory/memory.usage_in_bytes": "900",
			"memory/memory.stat": "total_active_file 100\ntotal_inactive_file 500",
		}, MemoryLimit{1000, 300}},
		"v1, from another container": {v1, map[string]string{
			"memory/cgroup.procs": "8", "memory/memory.limit_in_bytes": "1000", "memory/memory.usage_in_bytes": "900",
		}, MemoryLimit{}},
		"v1, without a limit": {v1, map[string]string{
			"memory/pod/app/cgroup.procs": "7", "memory/pod/app/memory.usage_in_bytes": "900",
			"memory/pod/app/memory.limit_in_bytes": "9223372036854771712",
		}, MemoryLimit{}},
	} {
		root := t.TempDir()
		writeFiles(t, root, c.files)
		groups, err := memoryCgroupsBelow(root, c.memberships, 7)
		if isHidden := name == "v1, from another container"; (err != nil) != isHidden {
			t.Errorf("%s: error = %v", name, err)
		}
		if got := groups.lowestLimit(); got != c.want {
			t.Errorf("%s: limit = %+v, want %+v", name, got, c.want)
		}
	}
}

func TestOnlyARunningProcessHasAMemoryLimitToRead(t *testing.T) {
	g := NewWithT(t)
	_, err := ReadMemoryLimit(os.Getpid())
	g.Expect(err).To(Or(Succeed(), MatchError(errNotMounted)))
	g.Expect(ReadMemoryLimit(math.MaxInt32)).Error().To(HaveOccurred())
}

func TestOnlyANewOOMKillUnderTheLimitCounts(t *testing.T) {
	for _, events := range []string{"memory.events", "memory.oom_control"} {
		g := NewWithT(t)
		root := t.TempDir()
		writeFiles(t, root, map[string]string{
			"app/memory.max": "1000", "app/memory.current": "10", "app/" + events: "oom_kill 2",
		})
		watch := MemoryCgroups{cgroup(root + "/app"), cgroup(root)}.WatchOOM()
		writeFiles(t, root, map[string]string{events: "oom_kill 9"}) // in another container
		g.Expect(watch.KilledUnder()).To(BeZero())
		writeFiles(t, root, map[string]string{"app/" + events: "oom_kill 3"})
		g.Expect(watch.KilledUnder()).To(BeEquivalentTo(1000))
	}
}
