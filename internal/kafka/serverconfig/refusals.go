package serverconfig

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Refusal is a fault of a file that Kafka's configs do not show.
type Refusal struct{ Key, Where, Why string }

// Refusals returns the invalid names and hosts of Strimzi's listeners, and the invalid sizes of the heap. A value with
// a placeholder is not judged.
func (f *File) Refusals() []Refusal { return f.refusals }

var strimziListenerName = regexp.MustCompile(`\A[a-z0-9]{1,11}\z`)

// listenerRefusals checks a listener of a Kafka resource.
func listenerRefusals(file string, listener yaml.Node) []Refusal {
	s := &strimzi{name: file}
	name := s.get(listener, "name")
	var all []Refusal
	refuse := func(field string, n yaml.Node, why string) {
		key := kafkaPrefix + "listeners." + name.Value + "." + field
		all = append(all, Refusal{Key: key, Where: s.where(n), Why: "Strimzi would refuse the resource: " + why})
	}
	if !strimziListenerName.MatchString(name.Value) {
		refuse("name", name, "a listener's name has 1 to 11 lower-case letters and digits")
	}
	kind := s.get(listener, "type").Value
	if !slices.Contains([]string{"internal", "cluster-ip", "nodeport", "loadbalancer"}, kind) {
		return all
	}
	refuseHost := func(field string, n yaml.Node) {
		if n.Kind != 0 {
			refuse("configuration."+field, n, "a host is for listeners of type ingress, route or tlsroute, not "+kind)
		}
	}
	configuration := s.get(listener, "configuration")
	refuseHost("bootstrap.host", s.get(configuration, "bootstrap", "host"))
	refuseHost("hostTemplate", s.get(configuration, "hostTemplate"))
	for _, broker := range s.get(configuration, "brokers").Content {
		refuseHost("brokers."+s.get(*broker, "broker").Value+".host", s.get(*broker, "host"))
	}
	return all
}

// heapSize is an option -Xms or -Xmx of a JVM.
type heapSize struct{ option, size, where string }

var heapSizeOption = regexp.MustCompile(`\A(-Xm[sx])(.*)`)

// strimziHeapRefusals checks the jvmOptions of a Kafka resource and of its brokers' node pools.
func strimziHeapRefusals(pools nodePools, resource yaml.Node) []Refusal {
	s := &strimzi{name: pools.file}
	var all []Refusal
	specs := append(s.brokerPools(pools), s.get(resource, "spec", "kafka"))
	for i := range specs {
		var sizes []heapSize
		for _, option := range []string{"-Xms", "-Xmx"} {
			if n := s.get(specs[i], "jvmOptions", option); n.Value != "" {
				sizes = append(sizes, heapSize{option: option, size: n.Value, where: s.where(n)})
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
