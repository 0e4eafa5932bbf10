package topology

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/texttable"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// resolveConfig sets a broker's config: first the properties from its "config-file", then the entries under its
// "config" key, which override them. It records where each value came from in node.ConfigSource.
func (r *resolver) resolveConfig(path string, fileNode FileNode, node *Node) {
	node.Config = map[string]string{}
	if fileNode.ConfigFile == "" && fileNode.ConfigService != "" {
		r.errorAt(path+".config-service", "config-service needs config-file")
	}
	if fileNode.ConfigFile == "" && len(fileNode.Config) == 0 {
		return
	}
	node.ConfigSource = &ConfigSource{Places: map[string]string{}, Vars: map[string][]string{}}
	if fileNode.ConfigFile != "" {
		if err := r.readConfigFile(fileNode, node); err != nil {
			r.errorAt(path+".config-file", "read properties: %v", err)
		}
	}
	for key, value := range fileNode.Config {
		node.Config[key] = string(value)
		node.ConfigSource.Places[key] = r.file
		if pos, known := r.positions[path+".config."+key]; known {
			node.ConfigSource.Places[key] = fmt.Sprintf("%s:%d", r.file, pos.line)
		}
		if names := r.vars.usedAt[path+".config."+key]; len(names) > 0 {
			node.ConfigSource.Vars[key] = names
		}
	}
}

// readConfigFile reads a node's "config-file" into node.Config. It also accepts a UTF-16 file, which Kafka itself
// cannot read, and an empty file. It takes no values from this process's environment. A broker config whose value the
// file does not reveal is an error, unless the node's "config" key sets it.
func (r *resolver) readConfigFile(fileNode FileNode, node *Node) error {
	name := fileNode.ConfigFile
	if !filepath.IsAbs(name) {
		name = filepath.Join(r.dir, name)
	}
	if r.checkFile != nil && r.checkFile(name) != nil {
		return r.checkFile(name)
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
	file, err := serverconfig.Parse(name, content, serverconfig.Options{
		Service: string(fileNode.ConfigService), ServiceFlag: "config-service", Check: r.checkFile,
	})
	if notBroker, ok := errors.AsType[*serverconfig.NotBrokerError](err); ok && notBroker.Empty {
		return nil
	}
	if err != nil {
		return err
	}
	node.ConfigSource.Warnings = file.Warnings
	var unknownValues []error
	for _, key := range slices.Sorted(maps.Keys(file.Settings)) {
		setting := file.Settings[key]
		_, overridden := fileNode.Config[key]
		if setting.Unknown == "" { // Unknown is the reason why the file does not reveal the value.
			node.Config[key] = javaprops.Trim(setting.Value)
			node.ConfigSource.Places[key] = setting.Where
		} else if !overridden && serverconfig.IsBrokerKey(key) {
			unknownValues = append(unknownValues, fmt.Errorf("%s: %s: the value is not known: %s; give it under config",
				setting.Where, key, setting.Unknown))
		}
	}
	return errors.Join(unknownValues...)
}

// ConfigSource records where the values in a node's Config came from.
type ConfigSource struct {
	// Places maps a config key to "file:line" in the lab file or the config-file, or as much of that as is known.
	Places   map[string]string
	Vars     map[string][]string // by config key: the variables that its value uses
	Warnings []string            // warnings about the text of the config-file, such as its encoding
}
