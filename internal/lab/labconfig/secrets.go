package labconfig

import (
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// WithoutSecrets returns a copy of a lab that has [configset.Hidden] for each secret, and whether it had one. The text of a
// config that no broker knows is hidden too, because a plugin's secret can have any name.
func WithoutSecrets(written *topology.Lab) (lab *topology.Lab, hasSecrets bool) {
	h := &hider{}
	lab = new(*written)
	lab.Users = slices.Clone(lab.Users)
	for i := range lab.Users {
		if u := &lab.Users[i]; lab.StatedPasswords[u.Name] {
			u.Password = h.hide(u.Password)
		}
	}
	lab.Nodes = slices.Clone(lab.Nodes)
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		n.Env = h.hideValues(n.Env)
		n.Config = h.hideValues(n.Config)
		for key, value := range n.Config {
			if !isReadableConfig(key, value) {
				n.Config[key] = configset.Hidden
			}
		}
	}
	for i := range lab.Nodes {
		lab.Nodes[i].Cmd = h.hideWords(lab.Nodes[i].Cmd)
	}
	return lab, len(h.secrets) > 0
}

func isReadableConfig(key, value string) bool {
	_, name, _ := kafkaconfig.SplitListener(key)
	return value == "" || isNumberOrSwitch(value) || serverconfig.IsBrokerKey(name)
}

// hider collects the secrets that it hides.
type hider struct{ secrets []string }

func (h *hider) hide(secret string) string {
	if secret == "" {
		return ""
	}
	h.secrets = append(h.secrets, secret)
	return configset.Hidden
}

func (h *hider) hideValues(values map[string]string) map[string]string {
	values = maps.Clone(values)
	for key, value := range values {
		if mayHoldSecret(key, value) {
			values[key] = h.hide(value)
		}
	}
	return values
}

// hideWords hides each word of a command that looks like a secret, follows an option named like one, or has a known one.
func (h *hider) hideWords(words []string) []string {
	shown := slices.Clone(words)
	for i, word := range words {
		option := ""
		if i > 0 && strings.HasPrefix(words[i-1], "-") {
			option = words[i-1]
		}
		hasKnown := slices.ContainsFunc(h.secrets, func(secret string) bool { return strings.Contains(word, secret) })
		if hasKnown || mayHoldSecret(option, word) {
			shown[i] = h.hide(word)
		}
	}
	return shown
}
