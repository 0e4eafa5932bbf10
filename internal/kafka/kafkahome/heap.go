package kafkahome

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// ParseHeap converts a heap size in the syntax of Java's -Xmx to bytes. The size is a whole number with an optional
// suffix k, m, g or t, in upper or lower case. It also accepts Ki, Mi, Gi and Ti, which Java does not.
func ParseHeap(text string) (int64, error) {
	const minHeapBytes = 2 << 20 // the JVM refuses a smaller heap
	match := regexp.MustCompile(`^(\d+)(?:([kKmMgGtT])[iI]?)?$`).FindStringSubmatch(text)
	if match == nil {
		return 0, fmt.Errorf("invalid heap size %.100q: want a whole number with k, m or g, as for Java's -Xmx, "+
			"or with Ki, Mi or Gi (examples: 512m, 1536Mi, 2g)", text)
	}
	unitShift := map[string]int{"k": 10, "m": 20, "g": 30, "t": 40}[strings.ToLower(match[2])]
	n, err := strconv.ParseInt(match[1], 10, 64)
	switch {
	case err != nil || n > math.MaxInt64>>unitShift:
		return 0, fmt.Errorf("heap size %.100s is too large", text)
	case n<<unitShift < minHeapBytes:
		return 0, fmt.Errorf("heap size %.100s is %d bytes, and Java needs at least 2m (example: 512m)",
			text, n<<unitShift)
	}
	return n << unitShift, nil
}

// HeapOverride returns the name of an environment variable that sets a heap size and so overrides KAFKA_HEAP_OPTS, or
// "" if there is none.
func HeapOverride(getenv func(string) string) string {
	heapOption := regexp.MustCompile(`(^|\s)(-Xm[sx]|-XX:(Max|Initial)HeapSize=)`)
	for _, name := range []string{"KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_OPTS", "_JAVA_OPTIONS"} {
		if heapOption.MatchString(getenv(name)) {
			return name
		}
	}
	return ""
}
