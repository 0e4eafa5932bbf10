package reproduce

import (
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// patterns is the set of resource patterns that ACLs have.
type patterns map[acl.Pattern]bool

const nameCharacters = "1234567890abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-._"

// validName reports whether a resource can have a name.
func validName(t acl.ResourceType, name string) bool {
	return name != "" && (t != acl.Topic || kafkaconfig.CheckTopicName(name) == "")
}

// fresh returns a valid name that begins with prefix and that no narrower pattern covers; "" if there is none.
func (all patterns) fresh(t acl.ResourceType, prefix string) string {
	usable := func(name string) bool {
		if !validName(t, name) || all[acl.Pattern{Type: t, Name: name, Kind: acl.Literal}] {
			return false
		}
		for end := len(prefix) + 1; end <= len(name); end++ {
			if all[acl.Pattern{Type: t, Name: name[:end], Kind: acl.Prefixed}] {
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

// samples returns valid names that a pattern covers. If DENY ACLs cover all of them, they cover the whole pattern.
func (all patterns) samples(p acl.Pattern) []string {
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
	if name := all.fresh(p.Type, prefix); name != "" {
		return []string{name}
	}
	// Every next character begins a narrower pattern, or no valid name has this prefix.
	names := all.samples(acl.Pattern{Type: p.Type, Name: prefix, Kind: acl.Literal})
	for _, c := range nameCharacters {
		if narrower := prefix + string(c); validName(p.Type, narrower) {
			names = append(names, all.samples(acl.Pattern{Type: p.Type, Name: narrower, Kind: acl.Prefixed})...)
		}
	}
	return names
}

// near returns a name that a pattern just fails to cover; "" if there is none.
func (all patterns) near(p acl.Pattern) string {
	switch {
	case p.Type == acl.Cluster || p.Kind == acl.Literal && p.Name == acl.AnyName:
		return ""
	case p.Kind == acl.Literal:
		return all.fresh(p.Type, p.Name)
	}
	_, last := utf8.DecodeLastRuneInString(p.Name)
	return all.fresh(p.Type, p.Name[:len(p.Name)-last])
}
