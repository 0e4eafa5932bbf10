package serverconfig

import (
	"fmt"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// Keys of [File.Fields]. Gates store them.
const (
	HeapKey    = "heap"
	NofileKey  = "nofile"
	BrokersKey = "brokers"
	QuotasKey  = kafkaPrefix + "quotas.type"
)

// Deployment is what a file says about the surroundings of its broker.
type Deployment struct {
	// Container is the Compose service that was read, and Project has all services of its file.
	Container *container.Service
	Project   []container.Service
	AllPorts  string // the ports of all of them, each after a comma

	fields map[string]*Field // see [File.Fields]
}

// IsComplete reports whether the broker is known to get no settings from a command, a build or an unknown image.
func (f *File) IsComplete() bool { return f.incomplete == "" }

// HasKafkaDefaults reports whether a config that the file does not set has Kafka's default.
func (f *File) HasKafkaDefaults() bool { return f.IsComplete() && !f.hasImageDefaults }

// IsStrimzi reports whether the file is a Kafka resource, to which the operator adds addresses and a quorum.
func (f *File) IsStrimzi() bool { return f.value(keyInterBroker) == strimziReplication }

// heap returns the size of the heap, or its share of the memory limit.
func (f *File) heap() Setting {
	r := f.resources
	if r.heapPercent > 0 && r.Heap != (Limit{}) {
		return Setting{Value: fmt.Sprint(r.heapPercent, "%"), Where: f.Name}
	}
	return f.limitSetting(r.Heap, textfmt.JavaBytes(r.Heap.Value))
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
