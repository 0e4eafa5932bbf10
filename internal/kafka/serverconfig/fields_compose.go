package serverconfig

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// Members returns the other brokers and the controllers of a Compose service's cluster. One whose configs cannot be read
// has no Settings, so that all of its variables are among its fields.
func (f *File) Members() []*File {
	var files []*File
	for _, s := range f.members {
		member, err := fromService(f.Name, s, nil, Options{})
		if err != nil {
			member = &File{incomplete: err.Error()}
		}
		member.Name = f.Name
		member.Service = s.Name
		member.Container = s
		member.written = s.AsWritten
		member.dropEmptyEntries()
		member.CutJoinedSecrets()
		files = append(files, member)
	}
	return files
}

// addCluster adds what a Compose project says about the cluster of the service that was read.
func (f *File) addCluster(project *container.Compose, o Options) {
	f.members = membersOf(f.Container, project.Services)
	f.written = f.Container.AsWritten
	f.definitions = project.Written
	f.LacksEnvFile = !project.HasDotEnv
	f.LacksSettings = f.Container.AbsentEnvFile != ""
	for _, s := range f.members {
		f.LacksSettings = f.LacksSettings || s.AbsentEnvFile != ""
		f.FieldsErr = cmp.Or(f.FieldsErr, s.Err)
	}
	if isForLab := !o.Compare && !o.Local; isForLab {
		f.FieldsErr = cmp.Or(f.FieldsErr, f.checkIncluded(project, o.Dir, o.Check, map[string]bool{}))
	}
}

// checkIncluded returns an error if a file that a project includes may have a node of the cluster.
func (f *File) checkIncluded(project *container.Compose, dir string, check func(string) error, seen map[string]bool) error {
	const advice = "use the output of docker compose config, which merges included files"
	for _, path := range project.Included() {
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if seen[path] {
			continue
		}
		seen[path] = true
		text, err := readIfPresent(path, check)
		if err != nil || text == "" {
			return fmt.Errorf("%s is included, and cannot be read here: %s", path, advice)
		}
		included, err := container.ParseCompose(path, filepath.Dir(path), text, nil, check)
		if err != nil {
			return err
		}
		if nodes := membersOf(f.Container, included.Services); len(nodes) > 0 {
			return fmt.Errorf("%s has the Kafka node %s: %s", path, nodes[0].Name, advice)
		}
		if errBelow := f.checkIncluded(included, filepath.Dir(path), check, seen); errBelow != nil {
			return errBelow
		}
	}
	return nil
}

// ClusterServices returns the name of the broker that was read, and then those of [File.Members].
func (f *File) ClusterServices() []string {
	names := []string{f.Service}
	for _, s := range f.members {
		names = append(names, s.Name)
	}
	return names
}

// writtenVariables returns the variables of an environment file as the environment of a service.
func writtenVariables(variables map[string]container.Variable) container.Written {
	environment, places := map[string]any{}, map[string]string{}
	for name, v := range variables {
		environment[name] = cmp.Or(v.Template, v.Value)
		places["environment."+name] = place(v)
	}
	return container.Written{Fields: map[string]any{"environment": environment}, Places: places}
}

// BeforeInterpolation returns the text of the variable that sets a config in a Compose file, or "".
func (f *File) BeforeInterpolation(key string) string {
	environment, _ := f.written.Fields["environment"].(map[string]any)
	text, _ := environment[f.variableOf[key]].(string)
	return text
}

// composeFields returns the [File.Fields] of a Compose service or an environment file.
func (f *File) composeFields() map[string]*Field {
	all := map[string]*Field{}
	add := func(path string, fields map[string]any, places map[string]string) {
		if kept, _ := pruned(path, fields).(map[string]any); len(kept) > 0 {
			addFields(all, path, path, kept, func(names []string) string { return places[strings.Join(names, ".")] })
		}
	}
	add("service", f.written.Fields, f.written.Places)
	add("compose", f.ownDefinitions(), f.definitions.Places)
	for key, variable := range f.variableOf {
		if key == anyImageKey(variable) { // any other variable does more than set its key
			delete(all, "service.environment."+variable)
		}
	}
	if f.Project != nil { // a member has none
		names := strings.Join(f.ClusterServices(), ",")
		all[ServicesKey] = &Field{Setting: Setting{Value: names, Where: cmp.Or(f.written.Places["image"], f.Name)}}
	}
	return all
}

// ownDefinitions returns the top-level fields of a Compose file, without the definitions that the cluster does not use.
func (f *File) ownDefinitions() map[string]any {
	fields := maps.Clone(f.definitions.Fields)
	for _, kind := range []string{"volumes", "networks", "configs", "secrets"} {
		definitions, isMapping := fields[kind].(map[string]any)
		if !isMapping {
			continue
		}
		usedInCluster, usedElsewhere := map[string]bool{}, map[string]bool{}
		for i := range f.Project {
			s := &f.Project[i]
			used := usedElsewhere
			if s == f.Container || slices.Contains(f.members, s) {
				used = usedInCluster
			}
			for _, name := range namesUsed(s, kind) {
				used[name] = true
			}
		}
		isVariable := func(name string) bool { return strings.Contains(name, "$") }
		mayUseAny := slices.ContainsFunc(slices.Collect(maps.Keys(usedInCluster)), isVariable)
		own := maps.Clone(definitions)
		maps.DeleteFunc(own, func(name string, _ any) bool {
			mayBeUsed := usedInCluster[name] || mayUseAny && !usedElsewhere[name]
			return !mayBeUsed
		})
		fields[kind] = own
	}
	return fields
}

// namesUsed returns the names of the volumes, networks, configs or secrets of a service.
func namesUsed(s *container.Service, kind string) (names []string) {
	switch used := s.AsWritten.Fields[kind].(type) {
	case map[string]any:
		return slices.Collect(maps.Keys(used))
	case []any:
		for _, item := range used {
			if long, isLong := item.(map[string]any); isLong {
				item = long["source"]
			}
			short, _ := item.(string)
			name, _, _ := strings.Cut(short, ":")
			names = append(names, name)
		}
	case nil:
		if kind == "networks" {
			return []string{"default"}
		}
	}
	return names
}
