package machine

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/prometheus/procfs"
)

// MemoryLimit is the memory limit of a cgroup and its use, in bytes. Used leaves out what the kernel can reclaim, such
// as the page cache. The zero value means that there is no limit.
type MemoryLimit struct{ Limit, Used int64 }

// Free returns how many more bytes a cgroup that has a limit may use.
func (m MemoryLimit) Free() int64 { return max(m.Limit-m.Used, 0) }

// ReadMemoryLimit returns the lowest memory limit of a process's cgroup and its ancestors.
func ReadMemoryLimit(pid int) (MemoryLimit, error) {
	groups, err := FindMemoryCgroups(pid)
	return groups.lowestLimit(), err
}

// MemoryCgroups are the memory cgroup of a process and its ancestors, innermost first. They can still be read after the
// process has ended, until they are removed.
type MemoryCgroups []cgroup

// FindMemoryCgroups returns the cgroups of a running process. It fails if they are not mounted here.
func FindMemoryCgroups(pid int) (MemoryCgroups, error) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return nil, fmt.Errorf("read the cgroups of process %d: %w", pid, err)
	}
	memberships, err := process.Cgroups()
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a kernel without cgroups has no such file
		return nil, fmt.Errorf("read the cgroups of process %d: %w", pid, err)
	}
	return memoryCgroupsBelow(cgroupRoot, memberships, pid)
}

// memoryCgroupsBelow checks that the process is a member: in a container with cgroup v1, the path of any process leads
// to that container's own cgroup.
func memoryCgroupsBelow(root string, memberships []procfs.Cgroup, pid int) (MemoryCgroups, error) {
	groups := cgroupsBelow(root, memberships, "memory")
	hasProcess := func(c cgroup) bool { return slices.Contains(c.numbers("cgroup.procs"), int64(pid)) }
	if len(memberships) > 0 && !slices.ContainsFunc(groups, hasProcess) {
		return nil, errNotMounted
	}
	return groups, nil
}

var errNotMounted = errors.New("its cgroup is not mounted here; run brokerlab on the host")

// LimitsThisProcess reports whether this process shares one of the cgroups that have a limit.
func (g MemoryCgroups) LimitsThisProcess() bool {
	isShared := func(own cgroup) bool { return slices.Contains(g, own) && own.readMemory().Limit > 0 }
	return slices.ContainsFunc(ownCgroups("memory"), isShared)
}

// Limits reads the cgroups that have a limit. All apply, and other processes may fill an ancestor's higher limit first.
func (g MemoryCgroups) Limits() []MemoryLimit {
	var limits []MemoryLimit
	for _, group := range g {
		if memory := group.readMemory(); memory.Limit > 0 {
			limits = append(limits, memory)
		}
	}
	return limits
}

func (g MemoryCgroups) lowestLimit() MemoryLimit {
	limits := g.Limits()
	if len(limits) == 0 {
		return MemoryLimit{}
	}
	return slices.MinFunc(limits, func(a, b MemoryLimit) int { return cmp.Compare(a.Limit, b.Limit) })
}

// noMemoryLimit is below the value with which cgroup v1 shows that there is no limit, whatever the page size.
const noMemoryLimit = 1 << 62

func (c cgroup) readMemory() MemoryLimit { return c.readMemoryBelow("memory.max") }

// readMemoryBelow reads a limit of cgroup v2, or the only one of cgroup v1.
func (c cgroup) readMemoryBelow(limitFile string) MemoryLimit {
	bytes := c.numbers(limitFile, "memory.current")
	reclaimable := []string{"active_file", "inactive_file", "slab_reclaimable"}
	if len(bytes) == 0 {
		bytes = c.numbers("memory.limit_in_bytes", "memory.usage_in_bytes")
		reclaimable = []string{"total_active_file", "total_inactive_file"}
	}
	if len(bytes) != 2 || bytes[0] >= noMemoryLimit {
		return MemoryLimit{}
	}
	used := bytes[1]
	counters := c.counters("memory.stat")
	for _, name := range reclaimable {
		used -= counters[name]
	}
	return MemoryLimit{Limit: bytes[0], Used: max(used, 0)}
}
