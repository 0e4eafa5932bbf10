package jvm

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
)

var histogramTotal = regexp.MustCompile(`(?m)^Total +\d+ +(\d+)\s*$`)

// LiveHeap returns the bytes of all objects that remain after a full collection. GC.run would not do: with Kafka's
// -XX:+ExplicitGCInvokesConcurrent it leaves garbage, and with -XX:+DisableExplicitGC it does nothing.
func LiveHeap(ctx context.Context, pid int) (int64, error) {
	if options, _ := kafkaagent.JVMOptions(pid); slices.Contains(options, "-XX:+UseG1GC") {
		return histogram(ctx, pid)
	}
	// To save time, other collectors leave up to 5 % of the old generation as filler objects, which a histogram
	// counts. The parallel one removes them for GC.run, and the serial one in every fourth full collection
	// (-XX:MarkSweepAlwaysCompactCount).
	const collections = 4
	if _, err := kafkaagent.Diagnose(ctx, pid, "GC.run"); err != nil {
		return 0, err
	}
	least := int64(math.MaxInt64)
	for range collections {
		live, err := histogram(ctx, pid)
		if err != nil {
			return 0, err
		}
		least = min(least, live)
	}
	return least, nil
}

func histogram(ctx context.Context, pid int) (int64, error) {
	const command = "GC.class_histogram"
	text, err := kafkaagent.Diagnose(ctx, pid, command)
	if err != nil {
		return 0, err
	}
	match := histogramTotal.FindStringSubmatch(text)
	if match == nil {
		return 0, fmt.Errorf("%s in process %d printed no total: %.200q", command, pid, text)
	}
	return strconv.ParseInt(match[1], 10, 64)
}
