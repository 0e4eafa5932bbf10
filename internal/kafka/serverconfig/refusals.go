package serverconfig

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

// Refusal is a fault of a file that Kafka's configs do not show.
type Refusal struct{ Key, Where, Why string }

// Refusals returns the invalid names and hosts of Strimzi's listeners, and the invalid sizes of the heap. A value with
// a placeholder is not judged.
func (f *File) Refusals() []Refusal { return f.refusals }

var strimziListenerName = regexp.MustCompile(`\A[a-z0-9]{1,11}\z`)

// refusals checks a listener of a Kafka resource.
func (l strimziListener) refusals() []Refusal {
	listener := l.Checked(nil)
	var all []Refusal
	refuse := func(field string, n kubefile.Node, why string) {
		key := kafkaPrefix + "listeners." + l.name + "." + field
		all = append(all, Refusal{Key: key, Where: n.Place(), Why: "Strimzi would refuse the resource: " + why})
	}
	if !strimziListenerName.MatchString(l.name) {
		refuse("name", listener.Get("name"), "a listener's name has 1 to 11 lower-case letters and digits")
	}
	kind := listener.Get("type").Text()
	if !slices.Contains([]string{"internal", "cluster-ip", "nodeport", "loadbalancer"}, kind) {
		return all
	}
	refuseHost := func(field string, n kubefile.Node) {
		if n.Exists() {
			refuse("configuration."+field, n, "a host is for listeners of type ingress, route or tlsroute, not "+kind)
		}
	}
	configuration := listener.Get("configuration")
	refuseHost("bootstrap.host", configuration.Get("bootstrap", "host"))
	refuseHost("hostTemplate", configuration.Get("hostTemplate"))
	for _, broker := range configuration.Get("brokers").Items() {
		refuseHost("brokers."+broker.Get("broker").Text()+".host", broker.Get("host"))
	}
	return all
}

// heapSize is an option -Xms or -Xmx of a JVM.
type heapSize struct{ option, size, where string }

var heapSizeOption = regexp.MustCompile(`\A(-Xm[sx])(.*)`)

// strimziHeapRefusals checks the jvmOptions of a Kafka resource and of its brokers' node pools.
func strimziHeapRefusals(resource kubefile.Node, pools nodePools) []Refusal {
	var all []Refusal
	specs := append(pools.brokerSpecs(nil), resource.Get("spec", "kafka"))
	for i := range specs {
		var sizes []heapSize
		for _, option := range []string{"-Xms", "-Xmx"} {
			if n := specs[i].Get("jvmOptions", option); n.Text() != "" {
				sizes = append(sizes, heapSize{option: option, size: n.Text(), where: n.Place()})
			}
		}
		all = append(all, heapRefusals(sizes)...)
	}
	return all
}

// heapRefusals checks the sizes of one JVM. It refuses any that is invalid, and uses the last one of each option.
func heapRefusals(sizes []heapSize) []Refusal {
	refusal := func(s heapSize, why string) []Refusal {
		return []Refusal{{Key: HeapKey, Where: s.where, Why: "Java would not start: " + why}}
	}
	last := map[string]heapSize{}
	for _, s := range sizes {
		last[s.option] = s
		if _, err := parseJavaSize(s.size); err != nil && !HasPlaceholder(s.size) {
			return refusal(s, fmt.Sprintf("invalid %s %.40q (allowed: a whole number with k, m, g or t)", s.option,
				s.size))
		}
	}
	initial, errInitial := parseJavaSize(last["-Xms"].size)
	largest, errLargest := parseJavaSize(last["-Xmx"].size)
	if errors.Join(errInitial, errLargest) == nil && initial > largest {
		return refusal(last["-Xms"], fmt.Sprintf("-Xms%s is above -Xmx%s", last["-Xms"].size, last["-Xmx"].size))
	}
	return nil
}

// refusals finds a heap that leaves no memory for the rest of the JVM.
func (r *Resources) refusals() []Refusal {
	if r.Heap.Err != nil || r.Memory.Value == 0 || r.Heap.Value < r.Memory.Value {
		return nil
	}
	why := fmt.Sprintf("the broker would be killed when its heap fills: %s is not below the memory limit of %s (%s)",
		textfmt.JavaBytes(r.Heap.Value), textfmt.JavaBytes(r.Memory.Value), r.Memory.Source)
	return []Refusal{{Key: HeapKey, Where: r.Heap.Source, Why: why}}
}

var javaSize = regexp.MustCompile(`\A(\d+)([kmgt]?)\z`)

// parseJavaSize reads a size as the JVM does. Unlike Docker, it takes no fraction, and no unit such as Gi or gb.
func parseJavaSize(text string) (int64, error) {
	m := javaSize.FindStringSubmatch(strings.ToLower(text))
	if m == nil {
		return 0, strconv.ErrSyntax
	}
	shift := map[string]int{"k": 10, "m": 20, "g": 30, "t": 40}[m[2]]
	n, err := strconv.ParseInt(m[1], 10, 64)
	if err != nil || n > math.MaxInt64>>shift {
		return 0, strconv.ErrRange
	}
	return n << shift, nil
}
