// Package feature describes the features of a Kafka 4.4 cluster: their levels, and which downgrades lose metadata. It
// holds no state and does no I/O. A cluster's finalized levels are stored in its metadata log.
package feature

import (
	"fmt"
	"strconv"
	"strings"
)

// MetadataVersion is the name of the feature that determines which records the metadata log may contain.
const MetadataVersion = "metadata.version"

// Levels of metadata.version, from Kafka's MetadataVersion.java.
const (
	Minimum = 7  // 3.3-IV3
	SCRAM   = 11 // 3.5-IV2, which adds SCRAM users
	CIDR    = 32 // 4.4-IV1, which allows CIDR ranges in ACLs (KIP-1276)
	Latest  = 33 // 4.4-IV2, Kafka 4.4's default for a new cluster
)

// Version is one level of metadata.version.
type Version struct {
	Level   int16
	Name    string // such as 4.4-IV1
	Release string // such as 4.4
	Changes bool   // true if the level changed the metadata records, so that a downgrade below it may lose data
}

// Versions returns the levels of metadata.version that Kafka 4.4 supports, lowest first.
func Versions() []Version {
	level := int16(Minimum)
	var versions []Version
	for _, release := range []struct {
		release string
		first   int
		changes string // one letter per level of the release: T if Version.Changes is true, F if not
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
		for i, flag := range release.changes {
			versions = append(versions, Version{
				level, fmt.Sprintf("%s-IV%d", release.release, release.first+i), release.release, flag == 'T',
			})
			level++
		}
	}
	return versions
}

// Name returns the name of a level, such as 4.4-IV1. For a level that Kafka 4.4 does not support, it returns the
// number.
func Name(level int16) string {
	for _, v := range Versions() {
		if v.Level == level {
			return v.Name
		}
	}
	return strconv.Itoa(int(level))
}

// ToolVersions returns the levels that kafka-features.sh of Kafka 4.4 knows: those of [Versions], and 4.5-IV0, which a
// Kafka 4.4 broker does not accept.
func ToolVersions() []Version {
	return append(Versions(), Version{Level: Latest + 1, Name: "4.5-IV0", Release: "4.5"})
}

// Parse returns the level for a name such as 4.4-IV1. A release such as 4.4 selects its last level. The error has
// Kafka's wording.
func Parse(text string) (int16, error) { return ParseAmong(Versions(), text) }

// ParseAmong is like [Parse], for another list of levels such as [ToolVersions].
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
		//nolint:staticcheck // ST1005: the capital letter is part of Kafka's message
		return 0, fmt.Errorf("Unknown metadata.version '%s'. Supported metadata.version are: %s", text, strings.Join(names, ", "))
	}
	return found, nil
}

// Lossy reports whether a downgrade of metadata.version between two levels may lose metadata. Kafka 4.4 refuses such a
// downgrade whatever metadata the cluster really has, and even if the request asks for an unsafe downgrade (see its
// FeatureControlManager).
func Lossy(from, to int16) bool {
	for _, v := range Versions() {
		if v.Changes && to < v.Level && v.Level <= from {
			return true
		}
	}
	return false
}

// Feature is a feature that a broker supports, with the range of supported levels. Level 0 means disabled.
type Feature struct {
	Name     string
	Min, Max int16
}

// Supported returns the features that a Kafka 4.4 broker lists in ApiVersions, sorted by name.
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

// Mapping returns the level that each feature has by default at a given level of metadata.version, in the order in
// which "kafka-features.sh version-mapping" prints them. The first element is metadata.version itself.
func Mapping(level int16) []Level {
	levels := []Level{{MetadataVersion, level}}
	for _, f := range []struct {
		name      string
		threshold []int16 // the metadata.version levels at which the feature reaches level 1, 2, …
	}{
		{"kraft.version", []int16{21}},                    // 3.9-IV0
		{"transaction.version", []int16{24, 24}},          // 4.0-IV2
		{"group.version", []int16{22}},                    // 4.0-IV0
		{"eligible.leader.replicas.version", []int16{26}}, // 4.1-IV0
		{"share.version", []int16{28, 31}},                // 4.2-IV0, 4.4-IV0
		{"streams.version", []int16{29}},                  // 4.2-IV1
	} {
		featureLevel := Level{Name: f.name}
		for _, threshold := range f.threshold {
			if level >= threshold {
				featureLevel.Level++
			}
		}
		levels = append(levels, featureLevel)
	}
	return levels
}

// Defaults returns the levels of the features other than metadata.version, keyed by name, in a new cluster with the
// given metadata.version. This is [Mapping] without the features at level 0, and without kraft.version, which stays at
// 0 in a cluster with static voters.
func Defaults(level int16) map[string]int16 {
	levels := map[string]int16{}
	for _, l := range Mapping(level)[1:] {
		if l.Level > 0 && l.Name != "kraft.version" {
			levels[l.Name] = l.Level
		}
	}
	return levels
}

// Find returns the supported feature with the given name, and whether there is one.
func Find(name string) (Feature, bool) {
	for _, f := range Supported() {
		if f.Name == name {
			return f, true
		}
	}
	return Feature{}, false
}
