package topology

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/brokerlab/brokerlab/internal/javaprops"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
)

// config merges a broker's properties: those of the file that it names, then its own keys.
func (r *resolver) config(path string, n FileNode, node *Node) {
	node.Config = map[string]string{}
	if n.ConfigFile == "" && len(n.Config) == 0 {
		return
	}
	node.ConfigSource = &ConfigSource{Places: map[string]string{}}
	if n.ConfigFile != "" {
		if err := r.configFile(n.ConfigFile, node); err != nil {
			r.at(path+".config-file", "read properties: %v", err)
		}
	}
	for key, value := range n.Config {
		node.Config[key], node.ConfigSource.Places[key] = string(value), r.file
		if at, known := r.places[path+".config."+key]; known {
			node.ConfigSource.Places[key] = fmt.Sprintf("%s:%d", r.file, at.line)
		}
	}
}

// configFile reads a server.properties file as Kafka does, after converting one in UTF-16, which Kafka cannot read.
// An empty file adds nothing to the lab's defaults.
func (r *resolver) configFile(name string, node *Node) error {
	if !filepath.IsAbs(name) {
		name = filepath.Join(r.folder, name)
	}
	content, err := javaprops.ReadFile(name)
	if err != nil {
		return err
	}
	if isUTF16(content) {
		var line int
		if content, line, err = decodeText(content); err != nil {
			return fmt.Errorf("%s:%d: %w", name, line, err)
		}
	}
	file, err := serverconfig.ParseFile(name, content)
	if other, ok := errors.AsType[*serverconfig.NotBrokerError](err); ok && other.Empty {
		return nil
	}
	if err != nil {
		return err
	}
	node.ConfigSource.Warnings = file.Warnings
	for key, value := range file.Map() {
		if key != "" { // a ruler
			node.Config[key], node.ConfigSource.Places[key] = javaprops.Trim(value), file.Where(key)
		}
	}
	return nil
}

// ConfigSource tells where the Config of a node comes from.
type ConfigSource struct {
	Places   map[string]string // by key: "file:line" in the lab file or the config-file, or less where that is not known
	Warnings []string          // about the text of the config-file, such as its encoding
}
