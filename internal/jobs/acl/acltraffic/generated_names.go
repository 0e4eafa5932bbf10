package acltraffic

import (
	"iter"
	"regexp"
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

// generatedPrefix reports whether a name looks generated, and returns its fixed start, or "" if that is too short to
// tell one application from another.
func generatedPrefix(name string) (prefix string, isGenerated bool) {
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
