package container

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Written is a part of a Compose file before interpolation, after its overrides, anchors and extends were merged.
type Written struct {
	// Fields has values of the types string, []any and map[string]any. A null is an empty map.
	Fields map[string]any
	Places map[string]string // "file:line", by a field's name
}

// writtenProject returns the top-level fields other than the services.
func (p *project) writtenProject(model map[string]any) Written {
	w := Written{Fields: map[string]any{}, Places: map[string]string{}}
	for name, value := range model {
		if name != "services" {
			at := cmp.Or(p.places[[2]string{"", name}], Variable{File: p.name, Line: 1})
			w.add(name, value, at)
		}
	}
	return w
}

// Included returns the paths under the file's "include", as they are written.
func (c *Compose) Included() (paths []string) {
	var add func(value any)
	add = func(value any) {
		switch value := value.(type) {
		case string:
			paths = append(paths, value)
		case map[string]any:
			add(value["path"])
		case []any:
			for _, item := range value {
				add(item)
			}
		}
	}
	add(c.Written.Fields["include"])
	return paths
}

func (w Written) add(name string, value any, at Variable) {
	w.Fields[name] = asText(value)
	w.Places[name] = fmt.Sprintf("%s:%d", at.File, at.Line)
}

// writtenService returns the fields of a service, with one spelling for its ports and volumes. Its environment is a map.
// An env_file may be private, so each of its variables is a [Placeholder] there.
func (p *project) writtenService(s *Service, fields any, environment map[string]*string) Written {
	w := Written{Fields: map[string]any{}, Places: map[string]string{}}
	service, _ := fields.(map[string]any)
	for name, value := range service {
		switch name {
		case "ports":
			value = inShortSyntax(value, shortPort)
		case "volumes":
			value = inShortSyntax(value, shortVolume)
		case "depends_on":
			value = withoutDefaultConditions(value)
		}
		w.add(name, value, p.place(s.Name, name, fmt.Sprint(value)))
	}
	variables := map[string]any{}
	for name := range s.Variables {
		variables[name] = Placeholder
	}
	for name, value := range environment {
		variables[name] = *cmp.Or(value, new("${"+name+"}"))
	}
	w.Fields["environment"] = variables
	for name := range variables {
		at := cmp.Or(s.Variables[name], p.place(s.Name, name, ""))
		w.Places["environment."+name] = fmt.Sprintf("%s:%d", at.File, at.Line)
	}
	return w
}

// asText converts the scalars at and below a value to strings.
func asText(value any) any {
	switch value := value.(type) {
	case nil:
		return map[string]any{}
	case map[string]any:
		members := map[string]any{}
		for name, member := range value {
			members[name] = asText(member)
		}
		return members
	case []any:
		items := make([]any, len(value))
		for i, item := range value {
			items[i] = asText(item)
		}
		return items
	}
	return fmt.Sprint(value)
}

// inShortSyntax sorts a list whose order means nothing. compose-go has converted its items without variables to the
// long syntax. shorten returns the short one, and deletes the fields that it covers. An item with others stays long.
func inShortSyntax(value any, shorten func(long map[string]any) string) any {
	items, isList := asText(value).([]any)
	if !isList {
		return value
	}
	for i, item := range items {
		if long, isLong := item.(map[string]any); isLong {
			rest := maps.Clone(long)
			if short := shorten(rest); len(rest) == 0 {
				items[i] = short
			}
		}
	}
	slices.SortFunc(items, func(a, b any) int { return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	return items
}

// take deletes a field that is text, and returns it. With allowed values, it takes no other.
func take(fields map[string]any, name string, allowed ...string) string {
	text, isText := fields[name].(string)
	isAllowed := allowed == nil || slices.Contains(allowed, text)
	if !isText || !isAllowed {
		return ""
	}
	delete(fields, name)
	return text
}

func shortPort(long map[string]any) string {
	take(long, "mode", "ingress")
	parts := []string{take(long, "host_ip"), take(long, "published"), take(long, "target")}
	for len(parts) > 1 && parts[0] == "" {
		parts = parts[1:]
	}
	protocol := "/" + cmp.Or(take(long, "protocol"), "tcp")
	return strings.Join(parts, ":") + strings.TrimSuffix(protocol, "/tcp")
}

func shortVolume(long map[string]any) string {
	source := take(long, "source")
	impliedType := "volume"
	if strings.IndexAny(source, "./~") == 0 {
		impliedType = "bind"
	}
	take(long, "type", impliedType)
	var flags []string
	if take(long, "read_only", "true", "false") == "true" {
		flags = append(flags, "ro")
	}
	if options, has := long[impliedType].(map[string]any); has {
		options = maps.Clone(options)
		take(options, "create_host_path", "true") // the short syntax implies it
		if label := take(options, "selinux"); label != "" {
			flags = append(flags, label)
		}
		if len(options) == 0 {
			delete(long, impliedType)
		}
	}
	short := strings.Trim(source+":"+take(long, "target")+":"+strings.Join(flags, ","), ":")
	return short
}

// withoutDefaultConditions deletes what compose-go has added to each service of depends_on.
func withoutDefaultConditions(value any) any {
	value = asText(value)
	services, _ := value.(map[string]any)
	for _, service := range services {
		fields, _ := service.(map[string]any)
		take(fields, "condition", "service_started")
		take(fields, "required", "true")
	}
	return value
}
