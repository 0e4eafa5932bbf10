package container

import (
	"cmp"
	"fmt"
	"maps"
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
	add("ports", portsText(service["ports"]))
	add("volumes", volumesText(service["volumes"]))
	add("tmpfs", listText(service["tmpfs"]))
	if s.Memory.Value != "" {
		s.Network["memory"] = s.Memory
	}
	networks, _ := service["networks"].(map[string]any) // compose-go has converted a list
	add("networks", strings.Join(slices.Sorted(maps.Keys(networks)), ","))
	for name, network := range networks {
		settings, _ := network.(map[string]any)
		for field, value := range settings {
			add("networks."+name+"."+field, listText(value))
		}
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

// portsText returns the sorted ports in the short syntax. compose-go has converted those without variables to the long
// one.
func portsText(value any) string {
	ports, _ := value.([]any)
	var texts []string
	for _, port := range ports {
		long, isLong := port.(map[string]any)
		if !isLong {
			texts = append(texts, fmt.Sprint(port))
			continue
		}
		parts := []string{listText(long["host_ip"]), listText(long["published"]), listText(long["target"])}
		text := strings.Join(slices.Delete(parts, 0, countLeadingEmpty(parts)), ":")
		if protocol := cmp.Or(listText(long["protocol"]), "tcp"); protocol != "tcp" {
			text += "/" + protocol
		}
		if long["mode"] == "host" {
			text += " (host mode)"
		}
		texts = append(texts, text)
	}
	slices.Sort(texts)
	return strings.Join(texts, ",")
}

// volumesText returns the sorted volumes in the short syntax.
func volumesText(value any) string {
	var texts []any
	volumes, _ := value.([]any)
	for _, volume := range volumes {
		if long, isLong := volume.(map[string]any); isLong {
			volume = cmp.Or(listText(long["source"]), listText(long["type"])) + ":" + listText(long["target"])
			if long["read_only"] == true {
				volume = fmt.Sprint(volume, ":ro")
			}
		}
		texts = append(texts, volume)
	}
	return listText(texts)
}

func countLeadingEmpty(texts []string) int {
	return max(slices.IndexFunc(texts, func(text string) bool { return text != "" }), 0)
}
