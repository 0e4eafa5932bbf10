package audit

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// AtLeastOne is a placeholder resource name. A [Change] with this name is about whether a principal may write to at
// least one topic. Kafka checks this for an idempotent producer that lacks IDEMPOTENT_WRITE on the cluster
// (Authorizer.authorizeByResourceType). The result does not always follow from the decisions on the individual topics.
const AtLeastOne = "(at least one)"

// compareAnyTopic returns changes for the principals that gain or lose the permission to write to at least one topic
// (see [AtLeastOne]). It returns [ErrTooMany] if the comparison exceeds maxDecisions.
func (d *differ) compareAnyTopic() ([]Change, error) {
	writes := newWriteIndex(d.oldPolicy, d.newPolicy)
	mayChange := d.newWriteFilter()
	var changes []Change
	for _, principal := range d.affectedWriters(writes) {
		sets := writes.decidingSets(principal)
		groups, err := d.clients.split(sets)
		if err != nil {
			return nil, err
		}
		groups = slices.DeleteFunc(groups, func(g clientGroup) bool { return !mayChange(principal, g.client) })
		// AuthorizeByType may search all sets for each group.
		if err := d.clients.charge((1 + len(groups)) * len(sets)); err != nil {
			return nil, err
		}
		changes = append(changes, d.compareAnyTopicFor(principal, groups)...)
	}
	return changes, nil
}

// newWriteFilter returns a function that reports whether a client may gain or lose the permission to write to at least
// one topic. That needs another decision on [acl.ProbeResourceName], or a changed WRITE or ALL ACL that matches the
// client. The function is much faster than the search of AuthorizeByType.
func (d *differ) newWriteFilter() func(principal string, client netip.Addr) bool {
	probe := acl.Pattern{Type: acl.Topic, Name: acl.ProbeResourceName, Kind: acl.Literal}
	var changed Policy // allows the probe to the clients that a changed ACL matches
	for _, b := range d.changedBindings {
		if isTopicWrite(b) {
			b.Pattern, b.Permission = probe, acl.Allow
			changed.Rules = append(changed.Rules, b)
		}
	}
	matches := changed.Authorizer()
	return func(principal string, client netip.Addr) bool {
		q := acl.Query{Principal: principal, Client: client, Operation: acl.Write, Type: probe.Type, Name: probe.Name}
		return matches.Authorize(q) || d.before.Authorize(q) != d.after.Authorize(q)
	}
}

// isTopicWrite reports whether an ACL counts for [AtLeastOne].
func isTopicWrite(b acl.Binding) bool {
	return b.Type == acl.Topic && (b.Operation == acl.Write || b.Operation == acl.All)
}

// compareAnyTopicFor returns up to two [AtLeastOne] changes for a principal: one with the addresses that gain the
// permission, and one with the addresses that lose it.
func (d *differ) compareAnyTopicFor(principal string, groups []clientGroup) (changes []Change) {
	var gaining, losing []clientGroup
	for _, group := range groups {
		allowedBefore := d.before.AuthorizeByType(principal, group.client, acl.Write, acl.Topic)
		allowedAfter := d.after.AuthorizeByType(principal, group.client, acl.Write, acl.Topic)
		switch {
		case allowedAfter && !allowedBefore:
			gaining = append(gaining, group)
		case allowedBefore && !allowedAfter:
			losing = append(losing, group)
		}
	}
	anyTopic := Resource{Type: acl.Topic, Name: AtLeastOne}
	if len(gaining) > 0 {
		changes = append(changes, d.newChange(principal, anyTopic, gaining, operationChange{allowed: 1 << acl.Write}))
	}
	if len(losing) > 0 {
		changes = append(changes, d.newChange(principal, anyTopic, losing, operationChange{denied: 1 << acl.Write}))
	}
	return changes
}

// affectedWriters returns the sorted principals whose permission to write to at least one topic may have changed.
func (d *differ) affectedWriters(writes *writeIndex) []string {
	affected := map[string]struct{}{}
	affectsAll := d.oldPolicy.AllowEveryone != d.newPolicy.AllowEveryone
	// With allow.everyone.if.no.acl.found, the first or the last ACL of a topic can affect every principal.
	usesAllowEveryone := d.oldPolicy.AllowEveryone || d.newPolicy.AllowEveryone
	for p, principals := range d.changedACLs {
		if p.Type != acl.Topic {
			continue
		}
		maps.Copy(affected, principals)
		_, hasWildcardPrincipal := principals[acl.Everybody]
		affectsAll = affectsAll || hasWildcardPrincipal || usesAllowEveryone
	}
	if affectsAll {
		affected[SomebodyElse] = struct{}{}
		for principal := range writes.patternsOf {
			affected[principal] = struct{}{}
		}
	}
	maps.Copy(affected, d.changedSuperUsers)
	delete(affected, acl.Everybody)
	return slices.Sorted(maps.Keys(affected))
}

// writeIndex indexes the WRITE and ALL ACLs on topics.
type writeIndex struct {
	*patternIndex

	patternsOf map[string][]acl.Pattern // by principal
	// shared holds the ACLs of User:* that name addresses, and count for every principal.
	shared map[*aclSet]struct{}
}

func newWriteIndex(oldPolicy, newPolicy *Policy) *writeIndex {
	sharedNames := []string{acl.ProbeResourceName} // the topics and prefixes that may give anybody the permission
	onlyWrites := func(p *Policy) *Policy {
		writes := &Policy{}
		for _, b := range p.Rules {
			if !isTopicWrite(b) {
				continue
			}
			writes.Rules = append(writes.Rules, b)
			// Even a DENY adds sample addresses with a zone if its host is scoped. One of them may be the witness.
			if b.Principal == acl.Everybody && (b.Permission != acl.Deny || parseHost(b.Host).isScoped()) {
				sharedNames = append(sharedNames, b.Name)
			}
		}
		return writes
	}
	x := &writeIndex{
		patternIndex: newPatternIndex(onlyWrites(oldPolicy), onlyWrites(newPolicy)), shared: map[*aclSet]struct{}{},
	}
	x.patternsOf = x.patternsByPrincipal()
	for _, name := range sharedNames {
		x.addCovering(x.shared, name)
	}
	return x
}

// decidingSets returns the ACLs that can make it depend on the address whether a principal may write to at least one
// topic. These are its own, and those of User:* that cover a topic or prefix that it may be allowed. A DENY on another
// topic takes nothing away.
func (x *writeIndex) decidingSets(principal string) []*aclSet {
	sets := maps.Clone(x.shared)
	for _, p := range x.patternsOf[principal] {
		sets[x.setsByPattern[p][principal]] = struct{}{}
		x.addCovering(sets, p.Name)
	}
	return slices.Collect(maps.Keys(sets))
}

// addCovering adds the ACLs of User:* that cover a topic name to the sets, if they name addresses.
func (x *writeIndex) addCovering(sets map[*aclSet]struct{}, name string) {
	for _, set := range x.sets(x.coveringPatterns(acl.Topic, name), acl.Everybody) {
		if set.namesAddresses {
			sets[set] = struct{}{}
		}
	}
}
