// Package feature knows the features of a Kafka 4.4 cluster, their levels, and what it takes to go from one to another. It is
// pure: the finalized levels themselves are metadata.
package feature

import (
	"fmt"
	"strconv"
	"strings"
)

// MetadataVersion is the name of the feature that pins the rules of the metadata log.
const MetadataVersion = "metadata.version"

// Levels of metadata.version (MetadataVersion.java).
const (
	Minimum = 7  // 3.3-IV3
	SCRAM   = 11 // 3.5-IV2: SCRAM users
	CIDR    = 32 // 4.4-IV1: ACLs may be made with ranges (KIP-1276)
	Latest  = 33 // 4.4-IV2: what Kafka 4.4 gives a new cluster
)

// Version is one level of metadata.version.
type Version struct {
	Level   int16
	Name    string // such as 4.4-IV1
	Release string // such as 4.4
	Changes bool   // it brought records that older levels cannot read: going back below it would lose something
}

// Versions lists the levels that Kafka 4.4 works with, lowest first.
func Versions() []Version {
	level := int16(Minimum)
	var all []Version
	for _, r := range []struct {
		release string
		first   int
		changes string // T or F for each of its levels
	}{
		{"3.3", 3, "T"},
		{"3.4", 0, "T"},
		{"3.5", 0, "FFT"},
		{"3.6", 0, "FTT"},
		{"3.7", 0, "TFTFF"},
		{"3.8", 0, "F"},
		{"3.9", 0, "F"},
		{"4.0", 0, "FTFF"},
		{"4.1", 0, "FF"},
		{"4.2", 0, "FF"},
		{"4.3", 0, "T"},
		{"4.4", 0, "FTT"},
	} {
		for i, c := range r.changes {
			all = append(all, Version{level, fmt.Sprintf("%s-IV%d", r.release, r.first+i), r.release, c == 'T'})
			level++
		}
	}
	return all
}

// Name is the name of a level, such as 4.4-IV1; a level that Kafka 4.4 does not know is its number.
func Name(level int16) string {
	for _, v := range Versions() {
		if v.Level == level {
			return v.Name
		}
	}
	return strconv.Itoa(int(level))
}

// ToolVersions lists the levels that kafka-features.sh of Kafka 4.4 knows: those of [Versions], and one more that no broker
// accepts yet.
func ToolVersions() []Version {
	return append(Versions(), Version{Level: Latest + 1, Name: "4.5-IV0", Release: "4.5"})
}

// Parse reads the name of a level, or of a release, which is that release's last level. The error is Kafka's.
func Parse(text string) (int16, error) { return ParseAmong(Versions(), text) }

// ParseAmong is [Parse] for another list of levels, such as [ToolVersions].
func ParseAmong(versions []Version, text string) (int16, error) {
	var found int16
	var names []string
	for _, v := range versions {
		if text == v.Name || text == v.Release {
			found = v.Level
		}
		names = append(names, v.Name)
	}
	if found == 0 {
		//nolint:staticcheck // ST1005: Kafka's text
		return 0, fmt.Errorf("Unknown metadata.version '%s'. Supported metadata.version are: %s", text, strings.Join(names, ", "))
	}
	return found, nil
}

// Lossy tells whether going from one level of metadata.version down to another would lose something. Kafka 4.4 refuses it then,
// safe or not, whatever is in the metadata (FeatureControlManager).
func Lossy(from, to int16) bool {
	for _, v := range Versions() {
		if v.Changes && to < v.Level && v.Level <= from {
			return true
		}
	}
	return false
}

// Feature is one that a broker can work with, and the levels it knows. Level 0 is "not enabled".
type Feature struct {
	Name     string
	Min, Max int16
}

// Supported lists what a broker of Kafka 4.4 names in ApiVersions, in order of name.
func Supported() []Feature {
	return []Feature{
		{Name: "eligible.leader.replicas.version", Max: 1},
		{Name: "group.version", Max: 1},
		{Name: "kraft.version", Max: 1},
		{Name: MetadataVersion, Min: Minimum, Max: Latest},
		{Name: "share.version", Max: 2},
		{Name: "streams.version", Max: 1},
		{Name: "transaction.version", Max: 2},
	}
}

// Level is a feature and one of its levels.
type Level struct {
	Name  string
	Level int16
}

// Mapping returns the level of every feature that belongs to a level of metadata.version, in the order in which
// kafka-features.sh version-mapping prints them. The first is metadata.version itself.
func Mapping(level int16) []Level {
	all := []Level{{MetadataVersion, level}}
	for _, f := range []struct {
		name  string
		since []int16 // the metadata.version that brings the feature's level 1, 2, …
	}{
		{"kraft.version", []int16{21}},                    // 3.9-IV0
		{"transaction.version", []int16{24, 24}},          // 4.0-IV2
		{"group.version", []int16{22}},                    // 4.0-IV0
		{"eligible.leader.replicas.version", []int16{26}}, // 4.1-IV0
		{"share.version", []int16{28, 31}},                // 4.2-IV0, 4.4-IV0
		{"streams.version", []int16{29}},                  // 4.2-IV1
	} {
		l := Level{Name: f.name}
		for _, since := range f.since {
			if level >= since {
				l.Level++
			}
		}
		all = append(all, l)
	}
	return all
}

// Defaults are the levels of the other features in a new cluster, by name: the [Mapping] of its metadata.version without the
// features at level 0, and without kraft.version, which a cluster of static voters leaves at 0.
func Defaults(level int16) map[string]int16 {
	levels := map[string]int16{}
	for _, l := range Mapping(level)[1:] {
		if l.Level > 0 && l.Name != "kraft.version" {
			levels[l.Name] = l.Level
		}
	}
	return levels
}

// Find is the feature of a name.
func Find(name string) (Feature, bool) {
	for _, f := range Supported() {
		if f.Name == name {
			return f, true
		}
	}
	return Feature{}, false
}
