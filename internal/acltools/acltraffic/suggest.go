package acltraffic

import (
	"regexp"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

const offsetsTopic = "__consumer_offsets"

var generatedName = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-|\d{4}`)

// Options select the traffic, and shape the ACLs.
type Options struct {
	Principals    []string // nil for all. One that is named gets ACLs even if the log shows it as a super user
	IncludeDenied bool
	Prefixes      []acl.Pattern
	Bits          map[int]int            // the length of a host range, by that of an address (32 or 128); nil for the host *
	Keeps         func(acl.Binding) bool // whether the output can express an ACL; nil for all
}

// Remarks are items by heading. The items may repeat, and are safe for a terminal.
type Remarks map[string][]string

func (r Remarks) add(item string, headings ...string) {
	for _, heading := range headings {
		r[heading] = append(r[heading], item)
	}
}

// Suggestion is the result of [Suggest].
type Suggestion struct {
	ACLs     []acl.Binding
	Notes    Remarks
	Warnings Remarks // about ACLs that can open the cluster
	Fails    bool    // a selected request fails even with the ACLs
}

// suggester builds a suggestion. Its proposer's index grows by each suggested ACL.
type suggester struct {
	Suggestion
	*Proposer

	wanted []acl.Query // what the ACLs should allow
}

// Suggest returns the least ACLs to add to a setup so that the requests succeed without allow.everyone.if.no.acl.found.
func Suggest(needs []Need, setup *aclsource.Setup, o Options) *Suggestion {
	s := &suggester{Suggestion: Suggestion{Notes: Remarks{}, Warnings: Remarks{}}, Proposer: NewProposer(setup, o)}
	s.AllowEveryone = false
	s.restrictions.addLogged(needs)
	onlyListed := listedTopics(needs)
	needs = slices.SortedStableFunc(slices.Values(needs), func(a, b Need) int { return b.rank() - a.rank() })
	for i := range needs {
		n := &needs[i]
		selected := o.Principals == nil || slices.Contains(o.Principals, n.Principal)
		switch verdict := s.Met(n); {
		case verdict == Allowed, !selected:
		case o.Principals == nil && n.Rule == "SuperUser":
			s.Notes.add(textfmt.Shown(n.Principal), "super users need no ACLs")
		case onlyListed(n):
			s.Notes.add(textfmt.Shown(n.Principal+": "+n.Name), "no DESCRIBE on these topics, as Metadata seems to have asked for all; add it if a client names one")
		case verdict == Filtered:
			if n.Allowed && n.Request != "CreateTopics" {
				s.Notes.add(textfmt.Shown(n.Principal+": "+n.Request), "these requests list only what a principal may describe, and need no ACL")
			}
		case !n.Allowed && !o.IncludeDenied:
			s.preview(n)
		case n.topics == nil:
			s.grant(n, n.Query)
		default:
			for _, topic := range n.topics {
				s.grant(n, with(n.Query, n.onTopics, acl.Topic, topic))
			}
		}
	}
	s.Fails = slices.ContainsFunc(s.wanted, func(q acl.Query) bool { return !s.Authorize(q) })
	if !HasController(needs) {
		s.Notes.add("only it shows who creates, alters and deletes topics", "the active controller's log seems to be missing")
	}
	if !setup.Version.Known && acl.CountCIDR(s.ACLs) > 0 {
		s.Notes.add(setup.Version.String(), "CIDR hosts match only from Kafka 4.4 on")
	}
	if len(setup.ACLs) > 0 && s.ACLs != nil {
		s.Notes.add(textfmt.Shown(setup.From), "Strimzi and similar tools replace ACLs, so first merge these with those of")
	}
	return &s.Suggestion
}

// listedTopics returns a function that reports whether a need seems to come only from Metadata requests for all topics. Unless a
// principal uses the offsets topic, the count of that topic is the count of those requests.
func listedTopics(needs []Need) func(*Need) bool {
	lists := map[acl.Query]int{}
	usesOffsets := map[string]bool{}
	for i := range needs {
		if n := &needs[i]; !n.filters && n.Name == offsetsTopic {
			lists[n.Query] += n.Count
			usesOffsets[n.Principal] = usesOffsets[n.Principal] || !n.mayFilter
		}
	}
	return func(n *Need) bool {
		if !n.mayFilter || usesOffsets[n.Principal] {
			return false
		}
		return n.Count <= lists[with(n.Query, acl.Describe, acl.Topic, offsetsTopic)]
	}
}

// rank is higher for a need whose ACL may also meet those of lower ranks, by implication or as a fallback.
func (n *Need) rank() int {
	switch {
	case n.mayFilter, n.filters:
		return 0
	case n.Operation == acl.Describe, n.Operation == acl.DescribeConfigs:
		return 1
	case n.anyTopic, n.onCluster != 0:
		return 2
	}
	return 3
}

// preview notes what --include-denied would do for a denied request.
func (s *suggester) preview(n *Need) {
	p := s.Propose(n, n.Query)
	if p.Refusal != nil {
		s.Notes.add(p.Refusal.Subject, p.Refusal.Reason)
		return
	}
	text := aclsource.Text(p.ACL)
	s.Notes.add(text, "for denied requests, --include-denied would add")
	s.Warnings.add("with --include-denied: "+text, p.Warnings...)
}

// grant adds the ACL for q, which is the check of n or its fallback, or notes why not.
func (s *suggester) grant(n *Need, q acl.Query) {
	if s.Authorize(q) {
		return
	}
	s.wanted = append(s.wanted, q)
	p := s.Propose(n, q)
	if p.Refusal != nil {
		s.Notes.add(p.Refusal.Subject, p.Refusal.Reason)
		return
	}
	text := aclsource.Text(p.ACL)
	if s.options.Keeps != nil && !s.options.Keeps(p.ACL) {
		s.Notes.add(text, "left out, because the output format cannot express them; --to jsonl can")
		return
	}
	s.Index.Add(p.ACL)
	s.ACLs = append(s.ACLs, p.ACL)
	s.Warnings.add(text, p.Warnings...)
	s.Notes.add(text, p.Notes...)
	if n.onTopics != 0 && n.topics == nil {
		s.Notes.add(text, "wider than needed: Kafka logs the topics only if the cluster has an ACL and denies this")
	}
	if n.mayFilter {
		s.Notes.add(text, "only Metadata used these, and does not need them if it asked for all topics")
	}
	if p.ACL.Kind == acl.Literal && generatedName.MatchString(p.ACL.Name) {
		s.Notes.add(text, "these names look generated; if they change, give --prefix TYPE:PREFIX")
	}
	if n.Rule == "DefaultAllow" {
		s.Notes.add("the log shows "+aclsource.AllowEveryoneKey+"=true", "the first ACL on a resource closes it to all other principals")
	}
}
