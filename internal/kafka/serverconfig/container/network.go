package container

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
)

// addNetwork reads [Service.Network]. It checks no types, as [project.addLimits] does not.
func (p *project) addNetwork(s *Service, fields any) {
	service, _ := fields.(map[string]any)
	s.Network = map[string]Variable{}
	add := func(path, text string) {
		field, _, _ := strings.Cut(path, ".")
		if text != "" {
			s.Network[path] = p.expand(p.place(s.Name, field, text), text, template.Substitute)
		}
	}
	for _, field := range []string{"hostname", "container_name", "network_mode"} {
		add(field, listText(service[field]))
	}
	add("ports", listText(shortened(service["ports"], shortPort)))
	add("volumes", listText(shortened(service["volumes"], sourceAndTarget)))
	networks, _ := service["networks"].(map[string]any) // compose-go has converted a list
	for name, network := range networks {
		settings, _ := network.(map[string]any)
		add("networks."+name+".aliases", listText(settings["aliases"]))
	}
}

// HostNames returns the names under which other services of its Compose file reach a service.
func (s *Service) HostNames() []string {
	names := []string{s.Name}
	for path, v := range s.Network {
		if path == "hostname" || path == "container_name" || strings.HasSuffix(path, ".aliases") {
			names = append(names, strings.Split(v.Value, ",")...)
		}
	}
	return names
}

// listText returns a scalar, or the sorted items of a list with commas between them.
func listText(value any) string {
	items, isList := value.([]any)
	if !isList && value != nil {
		items = []any{value}
	}
	var texts []string
	for _, item := range items {
		texts = append(texts, fmt.Sprint(item))
	}
	slices.Sort(texts)
	return strings.Join(texts, ",")
}

// shortened returns the items of a list as text, without the fields that shorten does not cover.
func shortened(value any, shorten func(long map[string]any) string) []any {
	items, _ := asText(value).([]any)
	for i, item := range items {
		if long, isLong := item.(map[string]any); isLong {
			items[i] = shorten(long)
		}
	}
	return items
}

// sourceAndTarget has the type of a volume in place of a source that it lacks.
func sourceAndTarget(long map[string]any) string {
	return cmp.Or(take(long, "source"), take(long, "type")) + ":" + take(long, "target")
}
