package netlab

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// idSeparator separates the lab's name from the random ID in the name of its cgroup. A lab's name cannot contain it.
const idSeparator = "."

// labsCgroup returns the parent of the cgroups of all labs.
func (o Options) labsCgroup() (cgroup, error) {
	root, err := cgroupRoot()
	if err != nil {
		return "", err
	}
	return cgroup(filepath.Join(root, filepath.Base(cmp.Or(o.Root, defaultRoot)))), nil
}

// newCgroupPath returns the path for the cgroup of a new lab: the lab's name followed by an ID. The name alone is
// unique only below [Options.Root], and containers with separate roots can share a cgroup tree. The ID is random,
// because a number from the kernel could be reused while an old lab's journal still refers to it.
func (o Options) newCgroupPath(name string) (cgroup, error) {
	const idLength = 12
	labs, err := o.labsCgroup()
	if err != nil {
		return "", err
	}
	id := strings.ToLower(rand.Text()[:idLength])
	return labs.child(name + idSeparator + id), nil
}

// cgroupsNamed returns the cgroups of all labs with this name, including those of other containers that share the
// cgroup tree.
func (o Options) cgroupsNamed(name string) ([]cgroup, error) {
	labs, err := o.labsCgroup()
	if err != nil || !labs.exists() {
		return nil, err
	}
	entries, err := os.ReadDir(string(labs))
	if err != nil && labs.exists() { // The directory may be gone by now: it is removed with the last lab.
		return nil, err
	}
	var groups []cgroup
	for _, e := range entries {
		labName, _, _ := strings.Cut(e.Name(), idSeparator)
		if e.IsDir() && labName == name {
			groups = append(groups, labs.child(e.Name()))
		}
	}
	return groups, nil
}

// hasProcess reports whether a process is in a cgroup below the lab's cgroup c. The result does not depend on where the
// hierarchy is mounted.
func (c cgroup) hasProcess(pid int) bool {
	if c.isEmulated() {
		return c.hasMember(pid)
	}
	membership, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid)) // The result is empty if the process has exited.
	labs, lab := filepath.Split(string(c))
	return strings.Contains(string(membership), "/"+filepath.Base(labs)+"/"+lab+"/")
}

// HasProcess reports whether the process with this ID belongs to the lab: it is the owner, runs in a node, or was
// started by [Lab.Exec].
func (l *Lab) HasProcess(pid int) bool { return l.state.Cgroup.hasProcess(pid) }
