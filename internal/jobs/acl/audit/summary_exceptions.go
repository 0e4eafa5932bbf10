package audit

import (
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// exceptionKey identifies resources on which the principals of a wider pattern all need, or do not need, an exception,
// unless they have an ACL on a narrower pattern.
type exceptionKey struct {
	wider acl.Pattern
	// enclosing is the narrowest prefix within the wider pattern that has an ACL for User:*, or else the wider pattern.
	// The principals were last evaluated there.
	enclosing acl.Pattern
	shared    sharedAccess
}

// addExceptions is for a resource whose own pattern has an ACL for User:*, which can change the permissions of the
// principals of all wider patterns. It calls add for them, except for those that add did not list on a resource with
// the same [exceptionKey]. The patterns parameter lists the patterns that cover r.
func (s *summarizer) addExceptions(r Resource, patterns []acl.Pattern, add func(string) (bool, error)) error {
	narrower := []acl.Pattern{r.pattern()}
	key := exceptionKey{shared: s.sharedAccess.find(r.Type, patterns)}
	hasEnclosing := false
	for _, wider := range slices.Backward(patterns) { // from the longest prefix to the wildcard
		if wider == r.pattern() {
			continue
		}
		key.wider = wider
		if !hasEnclosing {
			key.enclosing = wider
			hasEnclosing = s.patternIndex.setsByPattern[wider][acl.Everybody] != nil
		}
		candidates, known := s.exceptions[key]
		if !known {
			candidates = slices.Collect(maps.Keys(s.patternIndex.setsByPattern[wider]))
		}
		var remaining []string
		for _, principal := range candidates {
			remains := s.patternIndex.hasOwnACL(narrower, principal) // then add has been called already
			if !remains {
				var err error
				if remains, err = add(principal); err != nil {
					return err
				}
			}
			if remains {
				remaining = append(remaining, principal)
			}
		}
		s.exceptions[key] = remaining
		narrower = append(narrower, wider)
	}
	return nil
}
