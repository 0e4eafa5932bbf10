package netlab

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// idSeparator is between a lab's name and the ID in the name of its cgroup. No lab has it in its name.
const idSeparator = "."

// labsCgroup is the cgroup that contains those of all labs.
func (o Options) labsCgroup() (cgroup, error) {
	root, err := cgroupRoot()
	if err != nil {
		return "", err
	}
	return cgroup(filepath.Join(root, filepath.Base(cmp.Or(o.Root, defaultRoot)))), nil
}

// newCgroup names the cgroup of a lab that is about to be built. The lab's name is unique only below [Options.Root], and containers
// with roots of their own can share a cgroup tree. The ID is random because a journal can outlive any number that the kernel assigns.
func (o Options) newCgroup(name string) (cgroup, error) {
	const idLength = 12
	labs, err := o.labsCgroup()
	if err != nil {
		return "", err
	}
	id := strings.ToLower(rand.Text()[:idLength])
	return labs.node(name + idSeparator + id), nil
}

// cgroupsNamed returns the cgroups of all labs with this name, in any container.
func (o Options) cgroupsNamed(name string) ([]cgroup, error) {
	labs, err := o.labsCgroup()
	if err != nil || !labs.exists() {
		return nil, err
	}
	entries, err := os.ReadDir(string(labs))
	if err != nil && labs.exists() { // the last lab removes it
		return nil, err
	}
	var groups []cgroup
	for _, e := range entries {
		if lab, _, _ := strings.Cut(e.Name(), idSeparator); e.IsDir() && lab == name {
			groups = append(groups, labs.node(e.Name()))
		}
	}
	return groups, nil
}

// hasID reports whether the cgroup of a lab was named by [Options.newCgroup]. Releases up to 0.3.0 used the lab's name alone.
func (c cgroup) hasID() bool { return strings.Contains(filepath.Base(string(c)), idSeparator) }

// hasProcess reports whether a process is below the cgroup of a lab, wherever the hierarchy is mounted.
func (c cgroup) hasProcess(pid int) bool {
	if c.emulated() {
		return c.hasMember(pid)
	}
	groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid)) // none, if it has ended
	labs, lab := filepath.Split(string(c))
	return strings.Contains(string(groups), "/"+filepath.Base(labs)+"/"+lab+"/")
}

// HasProcess reports whether the process with this ID is the lab's owner, or runs in one of its nodes or by [Lab.Exec].
func (l *Lab) HasProcess(pid int) bool { return l.state.Cgroup.hasProcess(pid) }
