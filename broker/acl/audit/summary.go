package audit

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Summary is a compact form of the access matrix. It leaves out the entries that follow from wider ones.
//
// To look up a principal and a resource, take the principal's entry with that name, or else its entry with the longest
// matching prefix. If it has neither, do the same for [SomebodyElse]. If that finds no entry either, everything is
// denied.
type Summary struct {
	SuperUsers []string // super users may do everything and have no entries
	Entries    []Entry  // sorted by principal, with SomebodyElse last
}

// Entry holds the permissions that a principal has on one or more resources of the same type.
type Entry struct {
	Principal string
	// Resources are names, and prefixes where [Resource.Others] is set. A prefix stands for all matching names without
	// a more specific entry, whether or not an ACL names them.
	Resources []Resource
	// Grants omits the addresses that are allowed nothing. An entry without grants is an exception to a wider entry.
	Grants []Grant
	// Differs is true if Kafka before 4.4 decides differently. Before44 then holds its grants. Both are set only with
	// [MatrixOptions.Before44].
	Differs  bool
	Before44 []Grant
}

// Summarize returns the same decisions as [MatrixWith] in compact form, with about one entry for each distinct set of
// permissions of a principal.
func Summarize(p *Policy, o MatrixOptions) (*Summary, error) {
	s := summarizer{
		evaluator:  newEvaluator(p, o),
		superUsers: p.SuperUsers,
		enclosing:  map[string][]listedPrefix{},
		entryIndex: map[entryKey]int{},
	}
	resources := s.selectedResources()
	slices.SortFunc(resources, compareWiderFirst)
	s.allPrefixesPresent = s.hasResourceForEachPrefix(resources)
	for i, r := range resources {
		s.reportProgress(i, len(resources))
		if err := s.addResource(r); err != nil {
			return nil, err
		}
	}
	rank := func(e Entry) int {
		if e.Principal == SomebodyElse {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(s.entries, func(a, b Entry) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Principal, b.Principal))
	})
	superUsers := slices.DeleteFunc(slices.Sorted(maps.Keys(p.SuperUsers)), func(principal string) bool {
		return o.Principal != "" && principal != o.Principal
	})
	return &Summary{SuperUsers: superUsers, Entries: s.entries}, nil
}

// summarizer builds a [Summary]. It visits wider resources first, and lists a resource only if the lookup described at
// [Summary] would otherwise give the wrong permissions. [Sheets] also uses it to choose its rows.
type summarizer struct {
	*evaluator

	superUsers map[string]struct{}
	// allPrefixesPresent is true if every prefixed pattern has a representative resource.
	allPrefixesPresent bool
	// enclosing holds, by principal, a stack of the listed prefixes that include the current resource, with the longest
	// last.
	enclosing  map[string][]listedPrefix
	entries    []Entry
	entryIndex map[entryKey]int
	rows       int
}

// listedPrefix is a class of names that the summary lists for a principal, with the key of its permissions.
type listedPrefix struct {
	resource       Resource
	permissionsKey string
}

// entryKey identifies an [Entry]. Resources with the same key share one entry.
type entryKey struct {
	principal      string
	resourceType   acl.ResourceType
	permissionsKey string
}

// hasResourceForEachPrefix reports whether resources has a representative for each prefixed pattern of the selected
// type.
func (s *summarizer) hasResourceForEachPrefix(resources []Resource) bool {
	missing := 0
	for p := range s.patternIndex.hostsByPattern {
		if p.Kind == acl.Prefixed && p.Type != acl.Cluster && (s.Type == acl.UnknownResource || s.Type == p.Type) {
			missing++
		}
	}
	for _, r := range resources {
		if r.Others != "" && r.Others != acl.AnyName {
			missing--
		}
	}
	return missing == 0
}

// addResource adds r to the entries of each principal that needs it.
func (s *summarizer) addResource(r Resource) error {
	patterns := s.patternIndex.coveringPatterns(r.Type, r.Name)
	if s.Principal != "" {
		_, err := s.addIfNeeded(r, patterns, s.Principal, false)
		return err
	}
	othersAllowed, err := s.addIfNeeded(r, patterns, SomebodyElse, false)
	for _, principal := range s.patternIndex.principals(s.distinguishingPatterns(r, patterns)) {
		if err == nil && principal != SomebodyElse {
			_, err = s.addIfNeeded(r, patterns, principal, othersAllowed)
		}
	}
	return err
}

// distinguishingPatterns returns the patterns whose principals may have different permissions on r than on the
// enclosing prefix. Usually that is only r's own pattern, which keeps the work linear in the number of ACLs. patterns
// are the patterns that cover r.
func (s *summarizer) distinguishingPatterns(r Resource, patterns []acl.Pattern) []acl.Pattern {
	own := acl.Pattern{Type: r.Type, Name: r.nameOrPrefix(), Kind: acl.Literal}
	if r.Others != "" {
		own.Kind = acl.Prefixed
	}
	_, hasWildcard := s.patternIndex.hostsByPattern[own][acl.Everybody]
	irregular := r.Type == acl.Cluster || r.Type == acl.User || r.Others == acl.AnyName ||
		strings.HasPrefix(r.Name, acl.AnyName)
	if hasWildcard || irregular || !s.allPrefixesPresent || s.Name != "" {
		// Include the wildcard name even if it does not cover r, because the lookup finds its entries.
		return append(slices.Clip(patterns), acl.Pattern{Type: r.Type, Name: acl.AnyName, Kind: acl.Literal})
	}
	return []acl.Pattern{own}
}

// addIfNeeded adds r to the principal's entries, unless the lookup gives the right permissions without it.
// othersAllowed is true if [SomebodyElse] has some permission on r. The result reports the same for this principal.
// Super users are skipped.
func (s *summarizer) addIfNeeded(
	r Resource, patterns []acl.Pattern, principal string, othersAllowed bool,
) (allowed bool, err error) {
	if _, super := s.superUsers[principal]; super {
		return false, nil
	}
	results, err := s.evaluate(r, patterns, principal)
	if err != nil || s.rows > maxRows {
		return false, ErrTooMany
	}
	e := newEntry(principal, r.Type, results)
	allowed = len(e.Grants)+len(e.Before44) > 0
	key := entryKey{principal, r.Type, e.permissionsKey()}
	enclosing := s.enclosing[principal]
	for len(enclosing) > 0 && !enclosing[len(enclosing)-1].resource.includes(r) {
		enclosing = enclosing[:len(enclosing)-1]
	}
	s.enclosing[principal] = enclosing
	if len(enclosing) > 0 && enclosing[len(enclosing)-1].permissionsKey == key.permissionsKey ||
		len(enclosing) == 0 && !allowed && !othersAllowed {
		return allowed, nil
	}
	if r.Others != "" {
		s.enclosing[principal] = append(s.enclosing[principal], listedPrefix{r, key.permissionsKey})
	}
	i, ok := s.entryIndex[key]
	if !ok {
		i, s.entryIndex[key] = len(s.entries), len(s.entries)
		s.entries = append(s.entries, e)
	}
	s.entries[i].Resources = append(s.entries[i].Resources, r)
	s.rows++
	return allowed, nil
}

func newEntry(principal string, t acl.ResourceType, results []classResult) Entry {
	allowsNothing := func(g Grant) bool { return len(g.Allowed) == 0 }
	e := Entry{
		Principal: principal,
		Grants:    slices.DeleteFunc(groupIntoGrants(t, results, classResult.allowedNow), allowsNothing),
		Differs:   slices.ContainsFunc(results, classResult.differs),
	}
	if e.Differs {
		e.Before44 = slices.DeleteFunc(groupIntoGrants(t, results, classResult.allowedBefore44), allowsNothing)
	}
	return e
}

// permissionsKey returns a string that is equal for entries with the same permissions.
func (e Entry) permissionsKey() string {
	var key []byte
	for _, g := range e.Grants {
		key = appendKey(key, g.Ranges, g.Allowed)
	}
	if e.Differs {
		key = append(key, '|')
	}
	for _, g := range e.Before44 {
		key = appendKey(key, g.Ranges, g.Allowed)
	}
	return string(key)
}
