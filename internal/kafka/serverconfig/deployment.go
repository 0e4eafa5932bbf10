package serverconfig

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// The keys of [File.Deployment]. Gates store them.
const (
	HeapKey    = "heap"
	NofileKey  = "nofile"
	BrokersKey = "brokers"
	QuotasKey  = "quotas"
)

// Deployment returns what a file states beside the broker's configs: its heap, its limit of file descriptors, the number
// of brokers in its cluster, and Strimzi's quotas.
func (f *File) Deployment() map[string]Setting {
	descriptors := f.resources.Descriptors
	all := map[string]Setting{
		HeapKey:    f.heap(),
		NofileKey:  f.limitSetting(descriptors, strconv.FormatInt(descriptors.Value, 10)),
		BrokersKey: f.brokers,
		QuotasKey:  f.quotas,
	}
	return withoutEmpty(all)
}

// StrimziSummary returns the addresses of Strimzi's listeners, and the scalar fields of authentication and
// authorization. Gates of the first version store them, in place of [File.Fields].
func (f *File) StrimziSummary() map[string]Setting { return withoutEmpty(maps.Clone(f.strimziSummary)) }

func withoutEmpty(all map[string]Setting) map[string]Setting {
	maps.DeleteFunc(all, func(_ string, s Setting) bool { return s.Value == "" })
	return all
}

// IsComplete reports whether the broker is known to get no settings from a command, a build or an unknown image.
func (f *File) IsComplete() bool { return f.incomplete == "" }

// HasKafkaDefaults reports whether a config that the file does not set has Kafka's default.
func (f *File) HasKafkaDefaults() bool { return f.IsComplete() && !f.hasImageDefaults }

// IsStrimzi reports whether the file is a Kafka resource, to which the operator adds addresses and a quorum.
func (f *File) IsStrimzi() bool { return f.value(keyInterBroker) == strimziReplication }

// heap returns the size of the heap or, if there is no single one, what the file says about it.
func (f *File) heap() Setting {
	r := f.resources
	switch {
	case r.Heap.Err != nil && len(r.poolHeaps) > 1:
		var sizes []string
		for _, heap := range r.poolHeaps {
			sizes = append(sizes, cmp.Or(f.limitSetting(heap, exactSize(heap.Value)).Value, "unset"))
		}
		slices.Sort(sizes)
		return Setting{Value: strings.Join(sizes, ","), Where: f.Name}
	case r.Heap.Err != nil && r.heapPercent > 0:
		return Setting{Value: fmt.Sprint(r.heapPercent, "%"), Where: f.Name}
	case r.heapPercent > 0:
		r.Heap.Source = r.Memory.Source
		r.Heap.fromDotEnv = r.Memory.fromDotEnv
		if r.Memory.template != "" {
			r.Heap.template = fmt.Sprintf("%v%% of %s", r.heapPercent, r.Memory.template)
		}
	}
	return f.limitSetting(r.Heap, exactSize(r.Heap.Value))
}

func (f *File) limitSetting(l Limit, text string) Setting {
	switch {
	case l.Err != nil:
		return Setting{Value: container.Placeholder, Where: f.Name, Unknown: l.Err.Error()}
	case l.Value == 0:
		return Setting{}
	}
	return Setting{Value: text, Where: l.Source, FromDotEnv: l.fromDotEnv, Template: l.template}
}

// exactSize formats bytes as -Xmx takes them, in the largest unit that loses nothing.
func exactSize(bytes int64) string {
	units := []string{"", "k", "m", "g"}
	for len(units) > 1 && bytes%1024 == 0 {
		bytes /= 1024
		units = units[1:]
	}
	return strconv.FormatInt(bytes, 10) + units[0]
}

// readFields keeps the scalar fields of a mapping that are not among the settings, such as OPA's allowOnError.
func (s *strimzi) readFields(prefix string, n yaml.Node, except ...string) {
	fields := s.mapping(n)
	for name := range fields {
		if !slices.Contains(except, name) {
			s.strimziSummary[prefix+name] = Setting{Value: s.get(fields[name]).Value, Where: s.where(fields[name])}
		}
	}
}

// addressField matches the fields of a listener's configuration that decide which hosts and ports its clients dial.
var addressField = regexp.MustCompile(`\A(host|advertisedHost|advertisedPort|nodePort)(Template)?\z`)

// readAddresses writes those fields on one line, sorted. They can be the listener's, its bootstrap service's or a broker's.
func (s *strimzi) readAddresses(key string, configuration yaml.Node) {
	lenient := &strimzi{} // a part with a template's placeholder does not stop the ACL tools
	parts := map[string]yaml.Node{"": configuration, "bootstrap.": lenient.get(configuration, "bootstrap")}
	for _, broker := range lenient.get(configuration, "brokers").Content {
		parts["broker"+lenient.get(*broker, "broker").Value+"."] = *broker
	}
	var entries []string
	for prefix := range parts {
		fields := lenient.mapping(parts[prefix])
		for name := range fields {
			if addressField.MatchString(name) {
				entries = append(entries, prefix+name+"="+lenient.get(fields[name]).Value)
			}
		}
	}
	slices.Sort(entries)
	value := strings.ReplaceAll(strings.Join(entries, ","), masked, container.Placeholder)
	s.strimziSummary[key] = Setting{Value: value, Where: s.where(configuration)}
}

// readQuotas writes the fields of spec.kafka.quotas on one line, sorted by name.
func (s *strimzi) readQuotas(n yaml.Node) {
	var fields map[string]any
	if n.Decode(&fields) != nil {
		s.quotas = Setting{Value: container.Placeholder, Where: s.where(n), Unknown: "it is not a mapping"}
		return
	}
	var entries []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		entries = append(entries, fmt.Sprintf("%s=%v", name, fields[name]))
	}
	s.quotas = Setting{Value: strings.Join(entries, ","), Where: s.where(n)}
}
