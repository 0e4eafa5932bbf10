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
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/kafkahome"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
)

// The names of stated limits are those of the bounds.
const (
	statedHeap        = "heap"
	statedMemory      = "memory"
	statedDescriptors = "file descriptors"
)

// statedLimit is a limit that was taken from a file or a cgroup, because no flag gave it.
type statedLimit struct {
	Name   string `json:"name"`
	Value  int64  `json:"value"`
	Source string `json:"source"`
}

func (l statedLimit) String() string {
	value := connbench.FormatSize(float64(l.Value))
	if l.Name == statedDescriptors {
		value = countText(int(l.Value))
	}
	return fmt.Sprintf("%s %s (%s)", l.Name, value, l.Source)
}

// statedLimit returns the stated limit of this name, or the zero value.
func (o *limitsSizeOptions) statedLimit(name string) statedLimit {
	if i := slices.IndexFunc(o.stated, func(l statedLimit) bool { return l.Name == name }); i >= 0 {
		return o.stated[i]
	}
	return statedLimit{}
}

// memoryLimit returns the bytes that the whole process may use, or 0.
func (o *limitsSizeOptions) memoryLimit() int64 {
	return cmp.Or(o.memoryBytes, o.statedLimit(statedMemory).Value)
}

// useCgroupLimit makes the limit of the cgroup of --pid the default for --memory.
func (o *limitsSizeOptions) useCgroupLimit() {
	if len(o.pids) == 0 || o.memory != "" {
		return
	}
	memory, err := machine.ReadMemoryLimit(o.pids[0])
	if err != nil {
		o.warn("if the broker has a memory limit, give it with --memory: %v", err)
	} else if memory.Limit > 0 {
		o.stated = append(o.stated, statedLimit{statedMemory, memory.Limit, "the process's cgroup"})
	}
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
	descriptorsErr := o.useFileLimit(statedDescriptors, r.Descriptors, "Write a number there, or set its variable in .env")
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

// useFileJVM gives the file's heap to those of the products that are Apache Kafka.
func (o *brokerFile) useFileJVM(products *benchProducts, r serverconfig.Resources) error {
	if !slices.ContainsFunc(products.targets, func(t string) bool { return strings.HasPrefix(t, "kafka") }) {
		return nil
	}
	err := o.useFileHeap(products, r.Heap)
	o.warnOfJVMOptions(r.JVMOptions)
	return err
}

// useFileHeap makes the file's heap the default for --heap, unless a variable of this process chooses the heap.
func (o *brokerFile) useFileHeap(products *benchProducts, heap serverconfig.Limit) error {
	variable := kafkahome.HeapOverride(os.Getenv)
	if variable == "" && os.Getenv("KAFKA_HEAP_OPTS") != "" {
		variable = "KAFKA_HEAP_OPTS"
	}
	isStated := heap != serverconfig.Limit{}
	switch {
	case len(products.heaps) > 0:
	case variable != "" && isStated:
		o.warn("%s of this shell replaces the heap that %s states: unset it to use that heap", variable, o.properties)
	case variable != "":
	case isStated:
		products.heaps = []string{fmt.Sprintf("%dk", heap.Value>>10)}
		return o.useFileLimit(statedHeap, heap, "Give --heap")
	default:
		o.warn("%s states no heap size, so 1g is assumed: give yours with --heap", o.properties)
	}
	return nil
}

// warnOfJVMOptions names those of the file's options that the lab's JVM does not get.
func (o *brokerFile) warnOfJVMOptions(options []string) {
	applied := kafkahome.Options(os.Getenv)
	missing := slices.DeleteFunc(options, func(option string) bool { return slices.Contains(applied, option) })
	if len(missing) > 0 {
		o.warn("the limit may be too high without the file's %s: put that into KAFKA_JVM_PERFORMANCE_OPTS, and run again",
			strings.Join(missing, " "))
	}
}

func (o *brokerFile) warn(format string, args ...any) {
	o.warnings = append(o.warnings, fmt.Sprintf(format, args...))
}
