package labconfig

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// differences are the broker configs in which Kafka 3.7.2, 3.8.1 and 3.9.1 differ from the table of Kafka 4.4. They come from
// KafkaConfig.configDef() of each release.
type differences struct {
	AddedIn38 []string `json:"addedIn38"`
	AddedIn39 []string `json:"addedIn39"`
	AddedIn4  []string `json:"addedIn4"`
	// Unchecked are the configs that Kafka 4 removed, or for which it allows fewer values. Kafka 3 checks them when it starts.
	Unchecked []string `json:"unchecked"`
}

//go:embed kafka3.json
var kafka3JSON []byte

//nolint:gochecknoglobals // an immutable table, read once
var kafka3 = sync.OnceValue(func() *differences {
	var d differences
	if err := json.Unmarshal(kafka3JSON, &d); err != nil {
		// a test parses the embedded table, so this cannot happen in a release
		panic(fmt.Sprintf("embedded table of Kafka 3's configs: %v", err))
	}
	return &d
})

// lacks reports whether a 3.x version ignores a config of Kafka 4.4.
func (d *differences) lacks(version, name string) bool {
	return slices.Contains(d.AddedIn4, name) ||
		kafkahome.Before(version, 3, 9) && slices.Contains(d.AddedIn39, name) ||
		kafkahome.Before(version, 3, 8) && slices.Contains(d.AddedIn38, name)
}

// asInKafka44 returns the configs of a Kafka node that the table of Kafka 4.4 can check, and by key a warning for each config
// that the node's version ignores.
func asInKafka44(n *topology.Node, where func(key string) string) (config, warnings map[string]string) {
	if !kafkahome.Before(n.Version, 4, 0) {
		return n.Config, nil
	}
	config = map[string]string{}
	warnings = map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(n.Config)) {
		c, known := kafkaconfig.Resolve(key)
		switch {
		case known && kafka3().lacks(n.Version, c.Name):
			warnings[key] = fmt.Sprintf("%s: %s: has no effect: Kafka %s does not have this config", where(key), key, n.Version)
		case !slices.Contains(kafka3().Unchecked, key):
			config[key] = n.Config[key]
		}
	}
	return config, warnings
}

// checkRelease refuses a metadata.version that is newer than a node's Kafka 3, whose storage tool would only call it invalid.
func checkRelease(n *topology.Node) error {
	var major, minor int
	_, _ = fmt.Sscanf(n.Release, "%d.%d", &major, &minor) // without a release, 0.0 is older than every version
	if kafkahome.Before(n.Version, 4, 0) && kafkahome.Before(n.Version, major, minor) {
		return fmt.Errorf("node %s: metadata.version %s is newer than Kafka %s: lower it, or use a later version", n.Name, n.Release, n.Version)
	}
	return nil
}
