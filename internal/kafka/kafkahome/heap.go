package kafkahome

import "regexp"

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
