package localize

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// applyLimits gives the node its config-file's limit on file descriptors and heap, unless the lab's are lower.
func (n *node) applyLimits() {
	file, hasFile := n.ConfigSource.File.(*serverconfig.File)
	if !hasFile {
		return
	}
	stated := file.Resources()
	n.FileLimits = topology.FileLimits{
		Heap:      fileLimit(file, stated.Heap, func(size int64) string { return n.whyNotHeap(size, stated.IsNative) }),
		OpenFiles: fileLimit(file, stated.Descriptors, n.whyNotOpenFiles),
	}
	if limit := n.FileLimits.OpenFiles; limit.IsApplied() {
		n.OpenFiles = int(limit.Value)
	}
	if heap := n.FileLimits.Heap; heap.IsApplied() {
		n.Env = map[string]string{}
		maps.Copy(n.Env, n.written.Env)
		n.Env[kafkahome.HeapVariable] = kafkahome.HeapOptions(heap.Value)
		n.applyCollector(&stated)
	}
}

// applyCollector gives Kafka the file's collector if that one has fixed generations, with which a heap holds far less
// than with G1. The node's and the shell's options win.
func (n *node) applyCollector(stated *serverconfig.Resources) {
	const variable = "KAFKA_JVM_PERFORMANCE_OPTS"
	getenv := func(name string) string { return cmp.Or(n.Env[name], os.Getenv(name)) }
	isCollector := func(option string) bool { return serverconfig.CollectorOf(option) != "" }
	hasOwn := getenv(variable) != "" || slices.ContainsFunc(strings.Fields(getenv("KAFKA_OPTS")), isCollector)
	collector, err := stated.Collector()
	hasFixedGenerations := err == nil && (collector.Name == "Serial" || collector.Name == "Parallel")
	if hasFixedGenerations && !hasOwn {
		n.Env[variable] = collector.Option()
	}
}

// fileLimit judges a limit of a file. whyNot returns "" for a value that the node can run with.
func fileLimit(file *serverconfig.File, l serverconfig.Limit, whyNot func(int64) string) topology.FileLimit {
	switch {
	case l.Err != nil:
		return topology.FileLimit{Place: file.Name, WhyNot: l.Err.Error()}
	case l.Value == 0:
		return topology.FileLimit{}
	}
	return topology.FileLimit{Value: l.Value, Place: l.Source, WhyNot: whyNot(l.Value)}
}

func (n *node) whyNotOpenFiles(limit int64) string {
	switch most := machine.MaxDescriptors(); {
	case n.OpenFiles > 0:
		return "open-files of the node replaces it"
	case limit > most:
		return fmt.Sprintf("it is above this machine's limit of %d; raise that with ulimit -n", most)
	}
	return ""
}

func (n *node) whyNotHeap(size int64, isNative bool) string {
	ownVariable := func(name string) string { return n.Env[name] }
	labsHeap := kafkahome.MaxHeap(os.Getenv)
	switch {
	case isNative:
		return "the file's image has no JVM"
	case !n.isKafka():
		return "brokerlab's broker has no JVM; use --target kafka"
	case n.Env[kafkahome.HeapVariable] != "", kafkahome.HeapOverride(ownVariable) != "":
		return "env of the node replaces it"
	case kafkahome.HeapOverride(os.Getenv) != "":
		return kafkahome.HeapOverride(os.Getenv) + " of this shell replaces it"
	case labsHeap == 0:
		return kafkahome.HeapVariable + " of this shell has no -Xmx to compare it with"
	case size > labsHeap:
		return fmt.Sprintf("it is above the lab's heap of %s; set %s under env of the node",
			textfmt.Bytes(labsHeap), kafkahome.HeapVariable)
	}
	return ""
}
