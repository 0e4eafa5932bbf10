package dynamicconfig

import (
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ValueTooLongMessage is Kafka's message for the INVALID_CONFIG of a list that has grown too long.
const ValueTooLongMessage = "The configuration value cannot be added because it exceeds the maximum value size of " +
	"32767 bytes."

// IsListOperation reports whether op is APPEND or SUBTRACT.
func IsListOperation(op kmsg.IncrementalAlterConfigOp) bool {
	return op == kmsg.IncrementalAlterConfigOpAppend || op == kmsg.IncrementalAlterConfigOpSubtract
}

// ApplyListOperation appends the entries of operand to list, or subtracts them from it. Both are comma-separated. It
// does not append an entry that is already present. fits is false if the result is too long for a config value,
// unless it has shrunk: the metadata log may hold a longer list from an earlier release.
func ApplyListOperation(list string, op kmsg.IncrementalAlterConfigOp, operand string) (result string, fits bool) {
	var entries []string
	if list != "" {
		entries = strings.Split(list, ",")
	}
	if op == kmsg.IncrementalAlterConfigOpAppend {
		entries = appendMissing(entries, operand)
	} else {
		entries = subtract(entries, operand)
	}
	result = strings.Join(entries, ",")
	return result, len(result) <= math.MaxInt16 || len(result) < len(list)
}

func appendMissing(entries []string, operand string) []string {
	present := make(map[string]bool, len(entries))
	for _, e := range entries {
		present[e] = true
	}
	for e := range strings.SplitSeq(operand, ",") {
		if !present[e] {
			present[e] = true
			entries = append(entries, e)
		}
	}
	return entries
}

// subtract removes the first remaining occurrence of each entry of operand.
func subtract(entries []string, operand string) (kept []string) {
	removals := map[string]int{}
	for e := range strings.SplitSeq(operand, ",") {
		removals[e]++
	}
	for _, e := range entries {
		if removals[e] > 0 {
			removals[e]--
			continue
		}
		kept = append(kept, e)
	}
	return kept
}
