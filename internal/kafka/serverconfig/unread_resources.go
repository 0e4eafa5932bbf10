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
		}
	}
	r.checkUnread("the command of service "+s.Name, s.Command)
}
