package netlab

import (
	"fmt"
	"regexp"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// What a broker prints if it cannot start within a limit.
var (
	lacksHeap = regexp.MustCompile(`OutOfMemoryError(: Java heap space|: GC overhead| thrown from)|` +
		`Too small (maximum|initial) heap|GC triggered before VM initialization`)
	lacksDescriptors = regexp.MustCompile(`(?i)too many open files`)
)

// fileLimitsOf returns the limits of the nodes' config-files, by node.
func fileLimitsOf(lab *topology.Lab) map[string]topology.FileLimits {
	all := map[string]topology.FileLimits{}
	for i := range lab.Nodes {
		if n := &lab.Nodes[i]; n.FileLimits != (topology.FileLimits{}) {
			all[n.Name] = n.FileLimits
		}
	}
	return all
}

// exceededFileLimit returns an error if the log of the latest start shows that a limit of the config-file is too low.
// A JVM that has run out of either may never exit.
func (p *nodeProcess) exceededFileLimit(logStart int64) error {
	heap, openFiles := p.fileLimits.Heap, p.fileLimits.OpenFiles
	if !heap.IsApplied() && !openFiles.IsApplied() {
		return nil
	}
	var limit string
	switch log := readLog(p.logPath(), logStart); {
	case heap.IsApplied() && lacksHeap.Match(log):
		limit = fmt.Sprintf("its heap of %s (%s) is too small", textfmt.Bytes(heap.Value), heap.Place)
	case openFiles.IsApplied() && lacksDescriptors.Match(log):
		limit = fmt.Sprintf("its limit of %d file descriptors (%s) is too low", openFiles.Value, openFiles.Place)
	default:
		return nil
	}
	return fmt.Errorf("node %s cannot start: %s%s", p.node.Name, limit, logTailFrom(p.logPath(), logStart))
}

// fewDescriptors continues the message of a failed start with an unusually low limit of the config-file. A JVM that
// cannot open its jars does not say why.
func (p *nodeProcess) fewDescriptors() string {
	const linuxDefault = 1024
	limit := p.fileLimits.OpenFiles
	if !limit.IsApplied() || limit.Value >= linuxDefault {
		return ""
	}
	return fmt.Sprintf(", with a limit of only %d file descriptors (%s)", limit.Value, limit.Place)
}
