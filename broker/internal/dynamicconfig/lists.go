package dynamicconfig

import (
	"math"
	"slices"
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
// does not append an entry that is already present. fits is false if the result is too long for a config value.
func ApplyListOperation(list string, op kmsg.IncrementalAlterConfigOp, operand string) (result string, fits bool) {
	var entries []string
	if list != "" {
		entries = strings.Split(list, ",")
	}
	for e := range strings.SplitSeq(operand, ",") {
		index := slices.Index(entries, e)
		switch {
		case op == kmsg.IncrementalAlterConfigOpSubtract && index >= 0:
			entries = slices.Delete(entries, index, index+1)
		case op == kmsg.IncrementalAlterConfigOpAppend && index < 0:
			entries = append(entries, e)
		}
	}
	result = strings.Join(entries, ",")
	return result, len(result) <= math.MaxInt16
}
