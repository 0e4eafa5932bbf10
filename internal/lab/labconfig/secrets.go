package labconfig

import (
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// WithoutSecrets returns a copy of a lab that has [configset.Hidden] for each secret. No rule recognizes every secret
// in free text, so it also hides the text of plugins' configs, of variables and of a program's arguments.
func WithoutSecrets(written *topology.Lab) *topology.Lab {
	hide := func(value string, isSecret bool) string {
		if value == "" || !isSecret && isNumberOrSwitch(value) {
			return value
		}
		return configset.Hidden
	}
	lab := new(*written)
	lab.Users = slices.Clone(lab.Users)
	for i := range lab.Users {
		if u := &lab.Users[i]; lab.StatedPasswords[u.Name] {
			u.Password = hide(u.Password, true)
		}
	}
	lab.Nodes = slices.Clone(lab.Nodes)
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		n.Config = maps.Clone(n.Config)
		maps.DeleteFunc(n.Config, func(key, _ string) bool { return !javaprops.Printable(key) }) // a line of a secret
		for key, value := range n.Config {
			if mayHoldSecret(key, value) || isPluginText(key, value) {
				n.Config[key] = hide(value, true)
			}
		}
		n.Env = maps.Clone(n.Env)
		for name, value := range n.Env {
			n.Env[name] = hide(value, mayHoldSecret(name, value) || IsSecret(lab.Vars[name]))
		}
		words := n.Cmd
		n.Cmd = slices.Clone(words)
		for k := 1; k < len(words); k++ {
			n.Cmd[k] = hide(words[k], mayHoldSecret(words[k-1], words[k]))
		}
	}
	return lab
}

// IsSecret reports whether a lab file uses a variable in a password, or in another value that output hides.
func IsSecret(v topology.Variable) bool {
	return slices.ContainsFunc(v.Uses, func(use topology.VariableUse) bool {
		return mayHoldSecret(use.Key, use.Text) || secretName.MatchString(use.Key)
	})
}

// isPluginText reports whether a config has text that only a plugin or an identity provider gives a meaning.
func isPluginText(key, value string) bool {
	if isNumberOrSwitch(value) {
		return false
	}
	if _, isKafkas := kafkaconfig.Resolve(key); isKafkas {
		return keyclass.Of(key) == keyclass.OAuth || keyclass.Of(key) == keyclass.Kerberos
	}
	_, name, _ := kafkaconfig.SplitListener(key)
	isOfMechanism := strings.HasPrefix(name, "plain.") || strings.HasPrefix(name, "scram-sha-")
	return isOfMechanism || !serverconfig.IsBrokerKey(name)
}
