package acltraffic

import (
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// stem hides the generated parts of a group's name, which change when its application restarts.
func stem(group string) string { return generatedPart.ReplaceAllString(group, "#") }

var generatedPart = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f-]*|\d{4,}`)

var (
	// toolGroup matches the default group of Kafka's tools, whose random number can be short.
	toolGroup = regexp.MustCompile(`^((?:console|perf)-consumer-)\d+$`)
	// hexTail matches the start of a hexadecimal word, which is as random as the digits that follow it.
	hexTail = regexp.MustCompile(`(^|[-_.])[0-9a-f]+$`)
)

// GeneratedPrefix reports whether a name looks generated, and returns its fixed start, or "" if that is too short to
// tell one application from another.
func GeneratedPrefix(name string) (prefix string, isGenerated bool) {
	if match := toolGroup.FindStringSubmatch(name); match != nil {
		return match[1], true
	}
	part := generatedPart.FindStringIndex(name)
	if part == nil {
		return "", false
	}
	const shortest = 4
	if prefix = hexTail.ReplaceAllString(name[:part[0]], "$1"); len(prefix) < shortest {
		return "", true
	}
	return prefix, true
}

// CoversNameOfOthers reports whether a prefix covers a name that another principal's ACL names or has the prefix of.
// Topics are shared by design, and so is the prefix of the groups of one of Kafka's tools.
func CoversNameOfOthers(acls []acl.Binding, principal string, kind acl.ResourceType, prefix string) bool {
	isShared := kind == acl.Topic || toolGroup.MatchString(prefix+"0")
	return !isShared && slices.ContainsFunc(acls, func(b acl.Binding) bool {
		isOfOthers := b.Type == kind && b.Principal != principal
		overlaps := strings.HasPrefix(b.Name, prefix) || b.Kind == acl.Prefixed && strings.HasPrefix(prefix, b.Name)
		return isOfOthers && overlaps
	})
}

// usedNames returns the groups and transactional IDs that each principal has used, with or without an ACL of its own.
func (t *Traffic) usedNames() []acl.Binding {
	used := map[acl.Binding]bool{}
	for _, s := range t.allowed() {
		isOwned := s.Type == acl.Group || s.Type == acl.TransactionalID
		if !isOwned || s.Operation == acl.Describe { // a monitor describes those of others
			continue
		}
		for c := range s.Checks() {
			pattern := acl.Pattern{Type: s.Type, Name: c.Name, Kind: acl.Literal}
			used[acl.Binding{Pattern: pattern, Principal: s.Principal}] = true
		}
	}
	return slices.Collect(maps.Keys(used))
}

// Successors returns the needs that replace n when its application generates new names, each with the logged name that
// it replaces. It returns none if no name looks generated.
func (n *Need) Successors() iter.Seq2[string, *Need] {
	return func(yield func(string, *Need) bool) {
		for name := range laterNames(n.Name) {
			next := *n
			next.Name = name
			if !yield(n.Name, &next) {
				return
			}
		}
		for _, topic := range n.topics {
			for name := range laterNames(topic) {
				next := *n
				next.topics = []string{name}
				if !yield(topic, &next) {
					return
				}
			}
		}
	}
}

// laterNames returns one name for each position at which a newly generated name can first differ from this one. What
// follows that position is left out, because only a prefix or a wildcard can cover an unknown name.
func laterNames(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, part := range generatedPart.FindAllStringIndex(name, -1) {
			for i := part[0]; i < part[1]; i++ {
				if !yield(name[:i] + "#") {
					return
				}
			}
		}
	}
}
