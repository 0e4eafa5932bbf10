package serverconfig

import (
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// A file that mentions the size of the heap where it is not read has no known heap. A default would be a guess.
var (
	// largestHeapMention can replace an -Xmx that was read.
	largestHeapMention = regexp.MustCompile(`(?i:\bXmx)|\B-mx\d|MaxHeapSize|KAFKA_HEAP_OPTS|VMOptionsFile`)
	// heapMention also matches what decides the heap of a JVM without -Xmx.
	heapMention = regexp.MustCompile(largestHeapMention.String() + `|(?i:\bXms)|(Initial|Min|Ergo)HeapSize|` +
		`(Max|Min|Initial)RAM(Percentage|Fraction)?|AggressiveHeap|-UseContainerSupport|-XX:Flags|\A@|` +
		`(?i:heap[._]?(opts|size|max|percentage))\b`)
)

// checkUnread makes the heap unknown if a text that is not read could change it.
func (r *Resources) checkUnread(where, text string) {
	mention := heapMention
	if hasXmx := r.Heap.Value > 0 && r.heapPercent == 0; hasXmx {
		mention = largestHeapMention
	}
	if found := mention.FindString(text); found != "" {
		r.Heap = Limit{Err: fmt.Errorf("%s: the heap is not known: %q may change it", where, found)}
		r.heapPercent = 0
	}
}

// checkUnreadOfService checks a service's command, and the variables that are not read as options of the JVM.
func (r *Resources) checkUnreadOfService(s *container.Service) {
	for _, name := range slices.Sorted(maps.Keys(s.Variables)) {
		if v := s.Variables[name]; v.Value != "" && !slices.Contains(jvmVariables(), name) {
			r.checkUnread(place(v), name+"="+v.Value)
			r.checkUnreadOption(place(v), v.Value)
		}
	}
	r.checkUnread("the command of service "+s.Name, s.Command)
	r.checkUnreadOption("the command of service "+s.Name, s.Command)
}

// unknownOption matches a placeholder that stands for options of the JVM, or for the name of one.
var unknownOption = regexp.MustCompile(`(\A|\s)["']?(-XX:[+-]?\w*)?` + regexp.QuoteMeta(container.PlaceholderStart))

// checkPlaceholders makes the JVM's options unknown if a variable that reaches its command line has an unknown one.
func (r *Resources) checkPlaceholders(variables map[string]container.Variable) {
	others := []string{"JDK_JAVA_OPTIONS", "EXTRA_ARGS", "KAFKA_GC_LOG_OPTS", "KAFKA_JMX_OPTS", "KAFKA_LOG4J_OPTS"}
	for _, name := range append(jvmVariables(), others...) {
		v := variables[name]
		isHeap := name == "KAFKA_HEAP_OPTS" && v.Value == container.Placeholder // that is an error of Heap
		if !isHeap && unknownOption.MatchString(v.Value) {
			r.JVMOptionsErr = fmt.Errorf("%w. Write the options in place of the placeholder, or set it in Compose's .env",
				unknownLimit(v, v.Unknown).Err)
		}
	}
}
