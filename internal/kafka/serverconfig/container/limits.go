package container

import (
	"cmp"
	"fmt"

	"github.com/compose-spec/compose-go/v2/template"
)

// addLimits reads a service's limits on memory, file descriptors and CPUs. It checks no types, so that a mistake in them
// concerns only those who need the limits.
func (p *project) addLimits(s *Service, fields any) {
	field := func(path ...string) Variable {
		value := fields
		for _, key := range path {
			mapping, _ := value.(map[string]any)
			value = mapping[key]
		}
		if value == nil {
			return Variable{}
		}
		text := fmt.Sprint(value)
		return p.expand(p.place(s.Name, path[len(path)-1], text), text, template.Substitute)
	}
	s.Memory = cmp.Or(field("deploy", "resources", "limits", "memory"), field("mem_limit"))
	s.Descriptors = cmp.Or(field("ulimits", "nofile", "hard"), field("ulimits", "nofile"))
	s.CPUs = cmp.Or(field("deploy", "resources", "limits", "cpus"), field("cpus"))
	s.CPUSet = field("cpuset")
	s.CPUQuota = field("cpu_quota")
	s.CPUPeriod = field("cpu_period")
}
