package labconfig

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// The words that stand for values under "accepted".
const (
	Any     = "any"     // every value, but not the key's removal
	present = "present" // a value that is not empty, and may be a secret
)

// maxRecordedBytes is the length above which a record has the digest of a value, because a lab file's size is limited.
const maxRecordedBytes = 4096

// Entry is a value of a config-file that a lab cannot test. It never holds a secret.
type Entry struct {
	Key, Value, Place string

	isFromDotEnv bool
}

// Proposed returns the value to write under "accepted". A Compose project's .env often differs between machines.
func (e Entry) Proposed() string {
	if e.isFromDotEnv && e.Value != present {
		return Any
	}
	return e.Value
}

// FileOf returns the config-file of a node as it was read, or nil if the node has none.
func FileOf(n *topology.Node) *serverconfig.File {
	file, _ := sourceOf(n).File.(*serverconfig.File)
	return file
}

// Record returns the entries that belong under "accepted" of a node with a config-file, sorted by key. It includes any
// other key that is there already. It does not depend on the target or on overrides.
func Record(n *topology.Node) []Entry {
	file := FileOf(n)
	deployment := file.Deployment()
	settings := maps.Collect(maps.All(file.Settings))
	maps.Copy(settings, deployment)
	unchecked := uncheckedOnBrokerlab(n)
	var entries []Entry
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		_, isDeployment := deployment[key]
		isAlwaysRecorded := isDeployment || formOf(key) != unlisted
		if isAlwaysRecorded || unchecked[key] || isUnderAccepted(n, key) {
			s := settings[key]
			entries = append(entries, Entry{Key: key, Value: recordedValue(key, s.Value), Place: s.Where, isFromDotEnv: s.FromDotEnv})
		}
	}
	return entries
}

func isUnderAccepted(n *topology.Node, key string) bool {
	accepted := sourceOf(n).Accepted
	if accepted == nil {
		return false
	}
	_, has := accepted.Values[key]
	return has
}

// form says how a record holds the value of a key.
type form int

const (
	unlisted form = iota // by value, but only if the key is unchecked on brokerlab's broker
	byValue
	asPresent
	textAsPresent // numbers and switches by value
)

var (
	byValueKey      = regexp.MustCompile(`\Aauto\.create\.topics\.enable\z|connections\.max\.(idle|reauth)\.ms\z|ssl\.\w+store\.type\z`)
	vendorAccessKey = regexp.MustCompile(`\A(ldap|opa|confluent\.metadata)\.|authoriz|\Alistener\.name\.[^.]+\.authentication\.`)
	number          = regexp.MustCompile(`\A-?\d+(\.\d+)?\z`)
)

func formOf(key string) form {
	switch keyclass.Of(key) {
	case keyclass.Listeners, keyclass.Access, keyclass.Limits, keyclass.Hosts, keyclass.NodeID, keyclass.Quorum, keyclass.Replicas:
		return byValue
	case keyclass.Features, keyclass.Tuning:
		if byValueKey.MatchString(key) {
			return byValue
		}
	case keyclass.Stores, keyclass.Secrets:
		if byValueKey.MatchString(key) {
			return byValue
		}
		return asPresent
	case keyclass.OAuth, keyclass.Kerberos:
		return textAsPresent
	case keyclass.VendorSettings, keyclass.Unknown:
		if vendorAccessKey.MatchString(key) || byValueKey.MatchString(key) {
			return textAsPresent
		}
	default:
	}
	return unlisted
}

// recordedValue returns a value in the form in which a record holds and compares it.
func recordedValue(key, value string) string {
	value = javaprops.Trim(value)
	switch form := formOf(key); {
	case value == "":
		return ""
	case form == textAsPresent && isSwitch(value): // whatever its name, as with accessTokenIsJwt
	case form == asPresent, form == textAsPresent && !number.MatchString(value), mayHoldSecret(key, value):
		return present
	}
	value = canonical(key, value)
	if len(value) > maxRecordedBytes {
		return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(value)))
	}
	return value
}

func isSwitch(value string) bool {
	return strings.EqualFold(value, "true") || strings.EqualFold(value, "false")
}

func isNumberOrSwitch(value string) bool {
	return number.MatchString(value) || isSwitch(value)
}

// listenerEntry matches an entry of a list of listeners, or of their protocols.
var listenerEntry = regexp.MustCompile(`\A[\w-]+:(//[^=@\s]*:\d+|\s*(?i:(SASL_)?(SSL|PLAINTEXT)))\z`)

// mayHoldSecret reports whether output hides a value. A listener named PASSWORD is no reason for that.
func mayHoldSecret(key, value string) bool {
	isOther := func(entry string) bool { return !listenerEntry.MatchString(entry) }
	listsListeners := formOf(key) == byValue && !slices.ContainsFunc(kafkaconfig.SplitList(value), isOther)
	config := configset.Config{Key: key, Value: value}
	_, known := kafkaconfig.Resolve(key)
	if _, name, hasPrefix := kafkaconfig.SplitListener(key); hasPrefix && !known {
		config.Key = "." + name // the names of secrets, such as .key, include the dot
	}
	return !listsListeners && config.Shown() != config
}

var ruleSeparator = regexp.MustCompile(`\s*,\s*(RULE:|DEFAULT)`)

// canonical removes the differences of spelling that Kafka ignores. Spaces in a principal or a rule are not among them.
func canonical(key, value string) string {
	config, known := kafkaconfig.Resolve(key)
	switch {
	case key == superUsersKey:
		return trimEntries(value, ";")
	case config.Name == "ssl.principal.mapping.rules":
		return ruleSeparator.ReplaceAllString(value, ",$1")
	case key == "listener.security.protocol.map", key == "max.connections.per.ip.overrides":
		return trimEntries(trimEntries(value, ","), ":")
	case isNumberOrSwitch(value):
		return strings.ToLower(value)
	case known:
		return config.Canonical(value)
	}
	return value
}

func trimEntries(list, separator string) string {
	entries := strings.Split(list, separator)
	for i := range entries {
		entries[i] = javaprops.Trim(entries[i])
	}
	return strings.Join(entries, separator)
}

// uncheckedOnBrokerlab returns the keys of a node's config-file that a single brokerlab broker would leave unchecked.
func uncheckedOnBrokerlab(n *topology.Node) map[string]bool {
	values := map[string]string{}
	for key, s := range FileOf(n).Settings {
		if keyclass.Of(key) != keyclass.Limits { // they are always applied, and a list of overrides can be long
			values[key] = javaprops.Trim(s.Value)
		}
	}
	lab := netlab.Localize(&topology.Lab{Nodes: []topology.Node{{
		Name: n.Name, Kind: topology.Broker, Addresses: n.Addresses, Listeners: n.Listeners, Config: values,
		ConfigSource: &topology.ConfigSource{FileValues: values, Places: map[string]string{}},
	}}})
	alone := &lab.Nodes[0]
	keys := map[string]bool{}
	for key, why := range reasonsToList(lab, alone) {
		keys[key] = why != harmless
	}
	local := localOf(alone)
	for _, r := range local.Replaced {
		keys[r.Key] = keys[r.Key] || r.Unchecked != "" && !slices.Contains(local.Mistakes, r.Key)
	}
	return keys
}
