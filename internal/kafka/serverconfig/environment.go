package serverconfig

import (
	"os"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// FromEnvironment reads this process's variables like an environment file: as Apache's image does, or as Bitnami's if
// there are KAFKA_CFG_* variables.
func FromEnvironment() (*File, error) {
	service := &container.Service{Variables: map[string]container.Variable{}}
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		service.Variables[name] = container.Variable{Name: name, Value: value, File: "$" + name}
	}
	return fromContainer(service, "the environment", Options{Local: true})
}

// UnusedVariables returns the sorted names of this process's variables that would give a broker config another value than it
// has in properties.
func UnusedVariables(properties map[string]string) (names []string) {
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		if key := anyImageKey(name); IsBrokerKey(key) && properties[key] != strings.TrimSpace(value) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
