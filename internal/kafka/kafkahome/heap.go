package kafkahome

import (
	"regexp"
	"strings"

	"github.com/docker/go-units"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// HeapVariable is the environment variable from which Kafka's scripts take the sizes of the heap.
const HeapVariable = "KAFKA_HEAP_OPTS"

// HeapOptions returns the value of [HeapVariable] for a heap of so many bytes. It replaces the initial size too, because
// a JVM does not start if that is the larger one.
func HeapOptions(bytes int64) string {
	size := textfmt.JavaBytes(bytes)
	return "-Xms" + size + " -Xmx" + size
}

// MaxHeap returns the bytes of the last -Xmx among the [Options], or 0 if they have no valid one.
func MaxHeap(getenv func(string) string) (bytes int64) {
	for _, option := range Options(getenv) {
		if size, found := strings.CutPrefix(option, "-Xmx"); found {
			bytes, _ = units.RAMInBytes(size) // negative if it is invalid
		}
	}
	return max(bytes, 0)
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
