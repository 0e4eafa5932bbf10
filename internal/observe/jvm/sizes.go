package jvm

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
)

// Sizes are the limits of a JVM's memory, in bytes.
type Sizes struct {
	MaxHeap   int64
	MaxDirect int64 // of all direct buffers together
	Region    int64 // of G1's heap; 0 with another collector
}

// ReadSizes attaches to a JVM and returns its sizes, including those that it chose itself.
func ReadSizes(ctx context.Context, pid int) (Sizes, error) {
	const command = "VM.flags"
	text, err := kafkaagent.Diagnose(ctx, pid, command)
	if err != nil {
		return Sizes{}, err
	}
	sizes := parseSizes(text)
	if sizes.MaxHeap == 0 {
		return Sizes{}, fmt.Errorf("%s in process %d printed no MaxHeapSize", command, pid)
	}
	return sizes, nil
}

// parseSizes reads the output of VM.flags, which has the flags that differ from their defaults.
func parseSizes(text string) Sizes {
	flags := map[string]int64{}
	for flag := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "-XX:"), "=")
		flags[name], _ = strconv.ParseInt(value, 10, 64) // 0 for a switch
	}
	sizes := Sizes{MaxHeap: flags["MaxHeapSize"]}
	sizes.MaxDirect = cmp.Or(flags["MaxDirectMemorySize"], sizes.MaxHeap)
	if _, isG1 := flags["+UseG1GC"]; isG1 {
		sizes.Region = flags["G1HeapRegionSize"]
	}
	return sizes
}
