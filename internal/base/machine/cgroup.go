package machine

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// cgroup is the directory of a cgroup, in version 1 or 2 of the hierarchy. A file that cannot be read means that the
// cgroup does not have that limit.
type cgroup string

const cgroupRoot = "/sys/fs/cgroup"

// ownCgroups returns this process's cgroup for a controller, and its ancestors, since a limit on any of them applies.
func ownCgroups(controller string) []cgroup {
	self, err := procfs.Self()
	if err != nil {
		return nil
	}
	memberships, _ := self.Cgroups() // a kernel without cgroups has no such limits
	return cgroupsBelow(cgroupRoot, memberships, controller)
}

// cgroupsBelow is ownCgroups for the hierarchies that are mounted at root. It leaves out directories that do not exist:
// a container with cgroup v1 sees its whole path, but has only its own cgroup mounted.
func cgroupsBelow(root string, memberships []procfs.Cgroup, controller string) []cgroup {
	var groups []cgroup
	for _, membership := range memberships {
		mount := root
		if slices.Contains(membership.Controllers, controller) {
			mount = filepath.Join(root, controller) // cgroup v1 mounts each controller separately
		} else if membership.HierarchyID != 0 {
			continue // another controller of cgroup v1; the hierarchy of cgroup v2 has the ID 0
		}
		for dir := filepath.Join(mount, membership.Path); strings.HasPrefix(dir, mount); dir = filepath.Dir(dir) {
			if _, err := os.Stat(dir); err == nil {
				groups = append(groups, cgroup(dir))
			}
		}
	}
	return groups
}

func (c cgroup) path(file string) string { return filepath.Join(string(c), file) }

// readNumbers returns the numbers in a file. It returns nil if the file is absent or holds a value that stands for no
// limit: "max" or -1.
func readNumbers(path string) []int64 {
	text, _ := os.ReadFile(path)
	var numbers []int64
	for field := range strings.FieldsSeq(string(text)) {
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil || n < 0 {
			return nil
		}
		numbers = append(numbers, n)
	}
	return numbers
}

// numbers returns the numbers of several files, in order.
func (c cgroup) numbers(files ...string) []int64 {
	var all []int64
	for _, file := range files {
		all = append(all, readNumbers(c.path(file))...)
	}
	return all
}

// counters reads a file with a name and a number on each line.
func (c cgroup) counters(file string) map[string]int64 {
	text, _ := os.ReadFile(c.path(file))
	counters := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		counters[name], _ = strconv.ParseInt(value, 10, 64)
	}
	return counters
}

// quota is the CPU quota of a cgroup, with its cumulative counters. The zero value means that there is no quota.
type quota struct {
	cores              float64
	period             time.Duration
	periods, throttled int64
}

func (c cgroup) readQuota() quota {
	micros := c.numbers("cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us") // the first in v2, the others in v1
	if len(micros) != 2 || micros[1] == 0 {
		return quota{}
	}
	counters := c.counters("cpu.stat")
	return quota{
		cores:     float64(micros[0]) / float64(micros[1]),
		period:    time.Duration(micros[1]) * time.Microsecond,
		periods:   counters["nr_periods"],
		throttled: counters["nr_throttled"],
	}
}
