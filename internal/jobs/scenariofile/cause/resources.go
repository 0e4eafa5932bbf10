package cause

import (
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// outOfMemory names the nodes whose lack of memory has failed the step.
func outOfMemory(e *Evidence) []verdict.Finding {
	var found []verdict.Finding
	for _, name := range slices.Sorted(maps.Keys(e.Nodes)) {
		if how := e.Nodes[name].OutOfMemory; how != "" {
			place := heapSentence(e.Plan.Lab.NodeNamed(name).FileLimits.Heap)
			found = append(found, newFinding(verdict.CauseMemory, name, nil, nil, name+" is out of memory: "+how, place))
		}
	}
	return found
}

func heapSentence(heap topology.FileLimit) string {
	if !heap.IsApplied() {
		return ""
	}
	return fmt.Sprintf("Its heap of %s is from %s", textfmt.Bytes(heap.Value), heap.Place)
}

// outOfDescriptors names the brokers that have reached their open-files, or the nofile of their config-file.
func outOfDescriptors(e *Evidence) []verdict.Finding {
	var found []verdict.Finding
	for _, name := range slices.Sorted(maps.Keys(e.Brokers)) {
		n := e.Plan.Lab.NodeNamed(name)
		if !e.Brokers[name].LacksDescriptors || n.OpenFiles == 0 {
			continue
		}
		harmed := e.harmedUsers(func(c *topology.Clients) bool { return e.Plan.DependsOn(c, name) })
		what := DescriptorNote(n, n.OpenFiles)
		if len(harmed) > 0 {
			what = harmed.Who() + " could not connect: " + what
		}
		key := "open-files"
		if n.FileLimits.OpenFiles.IsApplied() {
			key = "nofile" // the note has its place
		}
		place := keySentence(e.Plan.File.Scenario.NodeKey(name, key))
		f := newFinding(verdict.CauseLimit, key, harmed, nil, what, place)
		f.Brokers = []string{name}
		f.FailsStep = e.Brokers[name].HasEnded && !e.Nodes[name].IsStopped && !slices.Contains(e.Step.MayEnd, name)
		found = append(found, f)
	}
	return found
}

// DescriptorNote says that a broker has run out of file descriptors, and whose limit that is.
func DescriptorNote(n *topology.Node, limit int) string {
	whose := fmt.Sprintf("the limit of this machine is %d", limit)
	if ofFile := n.FileLimits.OpenFiles; ofFile.IsApplied() {
		whose = fmt.Sprintf("nofile is %d (%s)", ofFile.Value, ofFile.Place)
	} else if n.OpenFiles > 0 {
		whose = fmt.Sprintf("open-files is %d", n.OpenFiles)
	}
	return fmt.Sprintf("%s ran out of file descriptors: %s. Apache Kafka can exit there", n.Name, whose)
}

// isExhausted reports whether a broker has run out of memory or file descriptors.
func (e *Evidence) isExhausted(broker string) bool {
	return e.Nodes[broker].LacksMemory || e.Brokers[broker].LacksDescriptors
}
