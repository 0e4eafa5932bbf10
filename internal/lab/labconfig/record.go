package labconfig

import (
	"cmp"
	"maps"
	"regexp"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// The words that stand for values under "accepted".
const (
	Any     = "any"     // every value, but not the key's removal
	present = "present" // a value that is not empty, and may be a secret
)

// Entry is a recorded value of a config-file. It never holds a secret.
type Entry struct {
	Key, Value, Place string

	// Proposed is the value to write under "accepted". It leaves out what is from a Compose project's .env, which often
	// differs between machines.
	Proposed string

	withoutDotEnv string // the value with its variables not replaced, or [Any]
}

func (e *Entry) matches(accepted string) bool {
	return accepted == Any || accepted == e.Value || accepted == e.withoutDotEnv
}

// FileOf returns the config-file of a node as it was read, or nil if the node has none.
func FileOf(n *topology.Node) *serverconfig.File {
	file, _ := sourceOf(n).File.(*serverconfig.File)
	return file
}

// leftOut matches the only keys that a record lacks: tuning that cannot keep a client out.
var leftOut = regexp.MustCompile(`\A(num\.(io|network|replica\.alter\.log\.dirs)\.threads|num\.replica\.fetchers|` +
	`num\.recovery\.threads\.per\.data\.dir|(background|log\.cleaner|group\.coordinator)\.threads|` +
	`(socket\.send|(replica\.)?socket\.receive)\.buffer\.bytes|queued\.max\.requests|replica\.fetch\.max\.bytes|inter\.broker\.protocol\.version)\z`)

// Record returns the entries that belong under "accepted" of a node, sorted by key. A key that is left out has one
// only if it is there already. The result does not depend on the target or on overrides.
func Record(n *topology.Node) []Entry {
	file := FileOf(n)
	entries := waivers(n)
	for key, s := range file.Settings {
		if !leftOut.MatchString(key) || isUnderAccepted(n, key) {
			entries[recordedKey(key)] = newEntry(recordedKey(key), s, func(value string) string { return recordedValue(key, value) })
		}
	}
	for key, field := range file.Fields() {
		entries[key] = newEntry(key, field.Setting, func(value string) string { return recordedField(field, value) })
	}
	return slices.SortedFunc(maps.Values(entries), func(a, b Entry) int { return cmp.Compare(a.Key, b.Key) })
}

// newEntry makes the entry of a setting. recorded gives a value the form in which it is stored.
func newEntry(key string, s serverconfig.Setting, recorded func(value string) string) Entry {
	e := Entry{Key: key, Value: recorded(cmp.Or(s.InContainer, s.Value)), Place: s.Where, withoutDotEnv: Any}
	if s.Template != "" {
		e.withoutDotEnv = recorded(s.Template)
	}
	e.Proposed = e.Value
	if s.FromDotEnv && e.Value != present {
		e.Proposed = e.withoutDotEnv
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
			entries[key] = Entry{Key: key, Value: noClients, Proposed: noClients, Place: place, withoutDotEnv: Any}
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
