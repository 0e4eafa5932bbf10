//go:build linux

package bench

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// The names of stated limits are those of the bounds.
const (
	statedHeap        = "heap"
	statedMemory      = "memory"
	statedDescriptors = "file descriptors"
)

const placeholderRemedy = "Write a number there, or set its variable in .env"

// statedLimit is a limit that was taken from a file or a cgroup, because no flag gave it.
type statedLimit struct {
	Name   string `json:"name"`
	Value  int64  `json:"value"`
	Source string `json:"source"`
}

func (l statedLimit) String() string {
	value := textfmt.Bytes(l.Value)
	if l.Name == statedDescriptors {
		value = countText(int(l.Value))
	}
	return fmt.Sprintf("%s %s (%s)", l.Name, value, l.Source)
}

// statedLimit returns the stated limit of this name, or the zero value.
func (o *brokerFile) statedLimit(name string) statedLimit {
	if i := slices.IndexFunc(o.stated, func(l statedLimit) bool { return l.Name == name }); i >= 0 {
		return o.stated[i]
	}
	return statedLimit{}
}

// memoryLimit returns the bytes that the whole process may use, or 0.
func (o *limitsSizeOptions) memoryLimit() int64 {
	return cmp.Or(o.memoryBytes, o.statedLimit(statedMemory).Value)
}

// useCgroupLimit makes the limit of a running broker's cgroup the default for --memory.
func (o *limitsSizeOptions) useCgroupLimit(pid int) error {
	if o.memory != "" {
		return nil
	}
	memory, err := machine.ReadMemoryLimit(pid)
	if err != nil {
		return cli.NotRun(fmt.Errorf("the memory limit of process %d is not known: %w. Or give it with --memory", pid, err))
	}
	if memory.Limit > 0 {
		o.stated = append(o.stated, statedLimit{statedMemory, memory.Limit, "the process's cgroup"})
	}
	return nil
}

// useFileLimits takes the limits that no flag gives from --properties. It fails if one of them cannot be read.
func (o *limitsSizeOptions) useFileLimits(r serverconfig.Resources) error {
	var memoryErr error
	if o.memory != "" {
		r.SetMemory(serverconfig.Limit{Value: o.memoryBytes, Source: "--memory"})
	}
	heapErr := o.useFileJVM(&o.products, r)
	if o.memory == "" {
		memoryErr = o.useFileLimit(statedMemory, r.Memory, "Give --memory")
	}
	descriptorsErr := o.useFileLimit(statedDescriptors, r.Descriptors, placeholderRemedy)
	if err := errors.Join(heapErr, memoryErr, descriptorsErr); err != nil {
		return cli.NotRun(err)
	}
	return nil
}

func (o *brokerFile) useFileLimit(name string, limit serverconfig.Limit, remedy string) error {
	if limit.Err != nil {
		return fmt.Errorf("%w. %s", limit.Err, remedy)
	}
	if limit.Value > 0 {
		o.stated = append(o.stated, statedLimit{name, limit.Value, limit.Source})
	}
	return nil
}

// useFileJVM gives the file's heap, collector and JVM options to those of the products that are Apache Kafka.
func (o *brokerFile) useFileJVM(products *benchProducts, r serverconfig.Resources) error {
	if !slices.ContainsFunc(products.targets, func(t string) bool { return strings.HasPrefix(t, "kafka") }) {
		return nil
	}
	products.base.JVMOptions = r.JVMOptions
	return errors.Join(o.useFileHeap(products, r), cmp.Or(r.JVMOptionsErr, o.useFileCollector(products, r)))
}

// useFileCollector selects the collector that the file's JVM runs. For a file without a JVM, such as server.properties,
// the shell may name one.
func (o *brokerFile) useFileCollector(products *benchProducts, r serverconfig.Resources) (err error) {
	const variable = "KAFKA_JVM_PERFORMANCE_OPTS"
	o.collector, err = r.Collector()
	switch {
	case r.StatesJVM:
		products.base.JVMOptions = append([]string{o.collector.Option()}, r.JVMOptions...)
	case os.Getenv(variable) != "":
		o.collector = serverconfig.Collector{Name: "Java's choice on this machine", Source: variable + " of this shell"}
		for _, option := range kafkahome.Options(os.Getenv) {
			o.collector.Name = cmp.Or(serverconfig.CollectorOf(option), o.collector.Name)
		}
	}
	return err
}

// useFileHeap makes the file's heap the default for --heap. The shell's heap says nothing about the file's broker.
func (o *brokerFile) useFileHeap(products *benchProducts, r serverconfig.Resources) error {
	if len(products.heaps) > 0 {
		return nil
	}
	heap := cmp.Or(r.Heap, r.DefaultHeap)
	if heap == (serverconfig.Limit{}) {
		return fmt.Errorf("%s states no heap size, and the result depends on it: give your broker's, as in --heap 1g",
			o.properties)
	}
	if variable := kafkahome.HeapOverride(os.Getenv); variable != "" {
		return fmt.Errorf("%s of this shell has a heap size, which would replace that of %s: remove it",
			variable, o.properties)
	}
	products.heaps = []string{textfmt.JavaBytes(heap.Value)}
	return o.useFileLimit(statedHeap, heap, "Give --heap")
}
