package labconfig

import (
	"cmp"
	"maps"
	"regexp"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// The words that stand for values under "accepted".
const (
	Any     = "any"     // every value, but not the key's removal
	present = "present" // a value that is not empty, and may be a secret
)

// Entry is a value of a config-file that a lab cannot test. It never holds a secret.
type Entry struct {
	Key, Value, Place string

	// Proposed is the value to write under "accepted". It leaves out what is from a Compose project's .env, which often
	// differs between machines.
	Proposed string

	alike []string // the other values under "accepted" that match
}

func (e *Entry) matches(accepted string) bool {
	return accepted == Any || accepted == e.Value || slices.Contains(e.alike, accepted)
}

// FileOf returns the config-file of a node as it was read, or nil if the node has none.
func FileOf(n *topology.Node) *serverconfig.File {
	file, _ := sourceOf(n).File.(*serverconfig.File)
	return file
}

// Record returns the entries that belong under "accepted" of a node that has that key, sorted by key. It includes any
// other key that is there already. It does not depend on the target or on overrides.
func Record(n *topology.Node) []Entry {
	file := FileOf(n)
	isFirstVersion := sourceOf(n).Accepted.Version == 1
	entries := map[string]Entry{}
	add := func(key string, s serverconfig.Setting, recorded func(value string) string) {
		entries[key] = newEntry(key, s, recorded, isFirstVersion)
	}
	addSetting := func(key string, s serverconfig.Setting) {
		add(key, s, func(value string) string { return recordedValue(key, value) })
	}
	unchecked := uncheckedOnBrokerlab(n)
	for key, s := range file.Settings {
		isInAllVersions := formOf(key) != unlisted || unchecked[key] || isUnderAccepted(n, key)
		isInSecondVersion := dataKey.MatchString(key) || file.MayBeDefaulted(key)
		if isInAllVersions || isInSecondVersion && !isFirstVersion {
			addSetting(key, s)
		}
	}
	for key, s := range file.Deployment() {
		addSetting(key, s)
	}
	if isFirstVersion {
		for key, s := range file.StrimziSummary() {
			addSetting(key, s)
		}
	} else {
		for key, field := range file.Fields() {
			add(key, field.Setting, func(value string) string { return recordedField(field, value) })
		}
		maps.Copy(entries, waivers(n))
	}
	return slices.SortedFunc(maps.Values(entries), func(a, b Entry) int { return cmp.Compare(a.Key, b.Key) })
}

// dataKey matches the configs that decide where a broker has its data, and for how long.
var dataKey = regexp.MustCompile(`\A(log\.dirs?|metadata\.log\.dir|log\.cleanup\.policy|` +
	`log\.retention\.(ms|minutes|hours|bytes)|offsets\.retention\.minutes)\z`)

// newEntry makes the entry of a setting. recorded gives a value the form in which it is stored.
func newEntry(key string, s serverconfig.Setting, recorded func(value string) string, isFirstVersion bool) Entry {
	e := Entry{Key: key, Value: recorded(s.Value), Place: s.Where}
	withoutDotEnv := Any
	switch {
	case isFirstVersion && s.Spelling != "":
		e.alike = []string{recorded(s.Spelling)}
	case !isFirstVersion && s.Template != "":
		withoutDotEnv = recorded(s.Template)
		e.alike = []string{withoutDotEnv}
	}
	e.Proposed = e.Value
	if s.FromDotEnv && e.Value != present {
		e.Proposed = withoutDotEnv
	}
	return e
}

// noClients is the value of a waiver.
const noClients = "none"

func waiverKey(listener string) string { return serverconfig.Prefix(listener) + "clients" }

// IsWaived reports whether a node's "accepted" lets a listener be without clients.
func IsWaived(n *topology.Node, listener string) bool { return isUnderAccepted(n, waiverKey(listener)) }

// Waiver returns the indented line for a node's "accepted" that lets a listener be without clients.
func Waiver(n *topology.Node, listener string) string {
	return indentOf(sourceOf(n).Accepted) + YAMLEntry(waiverKey(listener), noClients)
}

// waivers returns the entries of the waivers whose listeners still exist.
func waivers(n *topology.Node) map[string]Entry {
	entries := map[string]Entry{}
	for _, l := range n.Listeners {
		if key := waiverKey(l.Name); IsWaived(n, l.Name) {
			place := fileAndLine(sourceOf(n).Accepted.Positions[key])
			entries[key] = Entry{Key: key, Value: noClients, Proposed: noClients, Place: place}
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
