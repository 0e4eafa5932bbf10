package topology

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/brokerlab/brokerlab/internal/javaprops"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
	"github.com/brokerlab/brokerlab/internal/texttable"
)

// config merges a broker's properties: those of the file that it names, then its own keys.
func (r *resolver) config(path string, n FileNode, node *Node) {
	node.Config = map[string]string{}
	if n.ConfigFile == "" && n.ConfigService != "" {
		r.at(path+".config-service", "config-service needs config-file")
	}
	if n.ConfigFile == "" && len(n.Config) == 0 {
		return
	}
	node.ConfigSource = &ConfigSource{Places: map[string]string{}, Vars: map[string][]string{}}
	if n.ConfigFile != "" {
		if err := r.configFile(n, node); err != nil {
			r.at(path+".config-file", "read properties: %v", err)
		}
	}
	for key, value := range n.Config {
		node.Config[key], node.ConfigSource.Places[key] = string(value), r.file
		if at, known := r.places[path+".config."+key]; known {
			node.ConfigSource.Places[key] = fmt.Sprintf("%s:%d", r.file, at.line)
		}
		if names := r.vars.usedAt[path+".config."+key]; len(names) > 0 {
			node.ConfigSource.Vars[key] = names
		}
	}
}

// configFile reads a broker's configuration, after converting one in UTF-16, which Kafka cannot read. It takes nothing from
// this process's environment. An empty file adds nothing to the lab's defaults.
func (r *resolver) configFile(n FileNode, node *Node) error {
	name := n.ConfigFile
	if !filepath.IsAbs(name) {
		name = filepath.Join(r.folder, name)
	}
	if r.allow != nil && r.allow(name) != nil {
		return r.allow(name)
	}
	content, err := javaprops.ReadFile(name)
	if err != nil {
		return err
	}
	if texttable.IsUTF16(content) {
		var line int
		if content, line, err = decodeText(content); err != nil {
			return fmt.Errorf("%s:%d: %w", name, line, err)
		}
	}
	file, err := serverconfig.Parse(name, content, serverconfig.Options{Service: string(n.ConfigService), ServiceFlag: "config-service", Check: r.allow})
	if other, ok := errors.AsType[*serverconfig.NotBrokerError](err); ok && other.Empty {
		return nil
	}
	if err != nil {
		return err
	}
	node.ConfigSource.Warnings = file.Warnings
	var unknown []error
	for _, key := range slices.Sorted(maps.Keys(file.Settings)) {
		s := file.Settings[key]
		if _, replaced := n.Config[key]; s.Unknown == "" {
			node.Config[key], node.ConfigSource.Places[key] = javaprops.Trim(s.Value), s.Where
		} else if !replaced && serverconfig.IsBrokerKey(key) {
			unknown = append(unknown, fmt.Errorf("%s: %s: the value is not known: %s; give it under config", s.Where, key, s.Unknown))
		}
	}
	return errors.Join(unknown...)
}

// ConfigSource tells where the Config of a node comes from.
type ConfigSource struct {
	Places   map[string]string   // by key: "file:line" in the lab file or the config-file, or less where that is not known
	Vars     map[string][]string // by key: the variables that its value has
	Warnings []string            // about the text of the config-file, such as its encoding
}
