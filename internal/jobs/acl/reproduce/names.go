package reproduce

import (
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// patternSet is the set of the ACLs' resource patterns.
type patternSet map[acl.Pattern]bool

const nameCharacters = "1234567890abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-._"

// validName reports whether name is valid for a resource of type t.
func validName(t acl.ResourceType, name string) bool {
	return name != "" && (t != acl.Topic || kafkaconfig.CheckTopicName(name) == "")
}

// unusedName returns a valid name that begins with the prefix, and that neither a literal pattern nor a longer prefixed
// pattern in the set covers. It tries only a few forms of name, and returns "" if none fits.
func (set patternSet) unusedName(t acl.ResourceType, prefix string) string {
	usable := func(name string) bool {
		if !validName(t, name) || set[acl.Pattern{Type: t, Name: name, Kind: acl.Literal}] {
			return false
		}
		for end := len(prefix) + 1; end <= len(name); end++ {
			if set[acl.Pattern{Type: t, Name: name[:end], Kind: acl.Prefixed}] {
				return false
			}
		}
		return true
	}
	if prefix == "" && usable("unnamed") {
		return "unnamed"
	}
	for _, suffix := range []string{"", "-unnamed"} {
		for _, c := range nameCharacters {
			if name := prefix + string(c) + suffix; usable(name) {
				return name
			}
		}
	}
	if usable(prefix) {
		return prefix
	}
	return ""
}

// sampleNames returns valid names that a pattern covers. If it finds a name that no narrower pattern covers, it returns
// only that name. Otherwise it returns sample names of each narrower pattern. So if DENY ACLs cover all the returned
// names, they cover the whole pattern.
func (set patternSet) sampleNames(p acl.Pattern) []string {
	prefix := p.Name
	switch {
	case p.Kind == acl.Literal && p.Name == acl.AnyName:
		prefix = ""
	case p.Type == acl.Cluster || p.Kind == acl.Literal:
		if validName(p.Type, p.Name) {
			return []string{p.Name}
		}
		return nil
	}
	if name := set.unusedName(p.Type, prefix); name != "" {
		return []string{name}
	}
	// Either every possible next character begins a narrower pattern, or no valid name has this prefix.
	names := set.sampleNames(acl.Pattern{Type: p.Type, Name: prefix, Kind: acl.Literal})
	for _, c := range nameCharacters {
		if narrower := prefix + string(c); validName(p.Type, narrower) {
			names = append(names, set.sampleNames(acl.Pattern{Type: p.Type, Name: narrower, Kind: acl.Prefixed})...)
		}
	}
	return names
}

// nearMiss returns a name that resembles the names of a pattern but that the pattern does not cover, or "" if it finds
// none. It extends a literal name, and replaces the last character of a prefix.
func (set patternSet) nearMiss(p acl.Pattern) string {
	switch {
	case p.Type == acl.Cluster || p.Kind == acl.Literal && p.Name == acl.AnyName:
		return ""
	case p.Kind == acl.Literal:
		return set.unusedName(p.Type, p.Name)
	}
	_, lastRuneSize := utf8.DecodeLastRuneInString(p.Name)
	return set.unusedName(p.Type, p.Name[:len(p.Name)-lastRuneSize])
}
