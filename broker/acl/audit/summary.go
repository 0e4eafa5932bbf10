package audit

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Summary is a matrix without repetition.
//
// To look up a principal and a resource, take the principal's entry with that name, else its entry with the longest matching
// prefix. If it has none, do the same for [SomebodyElse]. If there is none either, everything is denied.
type Summary struct {
	SuperUsers []string // they may do everything and have no entries
	Entries    []Entry  // by principal, with SomebodyElse last
}

// Entry is what a principal may do to resources of one type.
type Entry struct {
	Principal string
	// Resources are names, and prefixes where [Resource.Others] is set. A prefix stands for all matching names without a more
	// specific entry, whether or not an ACL names them.
	Resources []Resource
	// Grants leave out the addresses that may do nothing. An entry without grants is an exception to a wider one.
	Grants []Grant
	// Differs is true if Kafka before 4.4 decides otherwise, namely Before44. It needs [MatrixOptions.Before44].
	Differs  bool
	Before44 []Grant
}

// Summarize gives the same decisions as [MatrixWith], in about as many entries as there are different permissions.
func Summarize(p *Policy, o MatrixOptions) (*Summary, error) {
	s := summarizer{evaluator: newEvaluator(p, o), supers: p.SuperUsers, wider: map[string][]listed{}, index: map[entryKey]int{}}
	resources := s.resources()
	slices.SortFunc(resources, widerFirst)
	s.complete = s.allPrefixesHaveNames(resources)
	for i, r := range resources {
		s.progress(i, len(resources))
		if err := s.resource(r); err != nil {
			return nil, err
		}
	}
	last := func(e Entry) int {
		if e.Principal == SomebodyElse {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(s.entries, func(a, b Entry) int { return cmp.Or(last(a)-last(b), cmp.Compare(a.Principal, b.Principal)) })
	supers := slices.DeleteFunc(slices.Sorted(maps.Keys(p.SuperUsers)), func(who string) bool { return o.Principal != "" && who != o.Principal })
	return &Summary{SuperUsers: supers, Entries: s.entries}, nil
}

// summarizer visits resources with the wider ones first, and lists each whose answer the lookup would not give anyway.
type summarizer struct {
	*evaluator

	supers   map[string]struct{}
	complete bool                // every prefix has its own resource
	wider    map[string][]listed // by principal: the listed prefixes above the current resource, the longest last
	entries  []Entry
	index    map[entryKey]int
	rows     int
}

type listed struct {
	resource Resource
	grants   string
}

type entryKey struct {
	principal string
	t         acl.ResourceType
	grants    string
}

func (s *summarizer) allPrefixesHaveNames(resources []Resource) bool {
	missing := 0
	for p := range s.book.rules {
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

func (s *summarizer) resource(r Resource) error {
	patterns := s.book.covering(r.Type, r.Name)
	if s.Principal != "" {
		_, err := s.list(r, patterns, s.Principal, false)
		return err
	}
	open, err := s.list(r, patterns, SomebodyElse, false)
	for _, who := range s.book.principals(s.distinguishing(r, patterns)) {
		if err == nil && who != SomebodyElse {
			_, err = s.list(r, patterns, who, open)
		}
	}
	return err
}

// distinguishing returns the patterns whose principals may have other permissions on r than on the prefix above it. Usually
// that is r's own pattern, which keeps the work linear in the number of ACLs.
func (s *summarizer) distinguishing(r Resource, patterns []acl.Pattern) []acl.Pattern {
	own := acl.Pattern{Type: r.Type, Name: r.stem(), Kind: acl.Literal}
	if r.Others != "" {
		own.Kind = acl.Prefixed
	}
	_, everybody := s.book.rules[own][acl.Everybody]
	irregular := r.Type == acl.Cluster || r.Type == acl.User || r.Others == acl.AnyName || strings.HasPrefix(r.Name, acl.AnyName)
	if everybody || irregular || !s.complete || s.Name != "" {
		// The wildcard may not cover r, but the lookup finds its entries.
		return append(slices.Clip(patterns), acl.Pattern{Type: r.Type, Name: acl.AnyName, Kind: acl.Literal})
	}
	return []acl.Pattern{own}
}

// list adds r to the principal's entries if the lookup needs it. othersMay is whether [SomebodyElse] may do something to r, and
// may is the same for this principal.
func (s *summarizer) list(r Resource, patterns []acl.Pattern, who string, othersMay bool) (may bool, err error) {
	if _, super := s.supers[who]; super {
		return false, nil
	}
	answers, err := s.answers(r, patterns, who)
	if err != nil || s.rows > mostRows {
		return false, ErrTooMany
	}
	e := entryOf(who, r.Type, answers)
	may = len(e.Grants)+len(e.Before44) > 0
	key := entryKey{who, r.Type, e.key()}
	wider := s.wider[who]
	for len(wider) > 0 && !wider[len(wider)-1].resource.includes(r) {
		wider = wider[:len(wider)-1]
	}
	s.wider[who] = wider
	if len(wider) > 0 && wider[len(wider)-1].grants == key.grants || len(wider) == 0 && !may && !othersMay {
		return may, nil
	}
	if r.Others != "" {
		s.wider[who] = append(s.wider[who], listed{r, key.grants})
	}
	i, ok := s.index[key]
	if !ok {
		i, s.index[key] = len(s.entries), len(s.entries)
		s.entries = append(s.entries, e)
	}
	s.entries[i].Resources = append(s.entries[i].Resources, r)
	s.rows++
	return may, nil
}

func entryOf(who string, t acl.ResourceType, answers []answer) Entry {
	nothing := func(g Grant) bool { return len(g.Allowed) == 0 }
	e := Entry{Principal: who, Grants: slices.DeleteFunc(grants(t, answers, answer.now), nothing), Differs: slices.ContainsFunc(answers, answer.differs)}
	if e.Differs {
		e.Before44 = slices.DeleteFunc(grants(t, answers, answer.earlier), nothing)
	}
	return e
}

// key is equal for entries with the same permissions.
func (e Entry) key() string {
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
