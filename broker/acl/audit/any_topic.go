package audit

import (
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// AtLeastOne is a placeholder resource name. A [Change] with this name is about whether a principal may write to at
// least one topic. Kafka checks this for an idempotent producer that lacks IDEMPOTENT_WRITE on the cluster
// (Authorizer.authorizeByResourceType). The result does not always follow from the decisions on the individual topics.
const AtLeastOne = "(at least one)"

// compareAnyTopic records changes for the principals that gain or lose the permission to write to at least one topic
// (see [AtLeastOne]). It returns [ErrTooMany] if the comparison exceeds maxDecisions.
func (d *differ) compareAnyTopic() error {
	// Collect the hosts and the number of the WRITE and ALL ACLs on topics, by principal.
	hosts := map[string][]parsedHost{}
	aclCounts := map[string]int{}
	for _, acls := range [][]acl.Binding{d.oldPolicy.Rules, d.newPolicy.Rules} {
		for _, b := range acls {
			if b.Type == acl.Topic && (b.Operation == acl.Write || b.Operation == acl.All) {
				hosts[b.Principal] = append(hosts[b.Principal], parseHost(b.Host))
				aclCounts[b.Principal]++
			}
		}
	}
	for _, principal := range d.affectedWriters(hosts) {
		classes := partitionAddresses(slices.Concat(hosts[principal], hosts[acl.Everybody]))
		// For each class, AuthorizeByType makes one decision and may then search all these ACLs.
		d.evaluations += len(classes) * (1 + aclCounts[principal] + aclCounts[acl.Everybody])
		if d.evaluations > maxDecisions {
			return ErrTooMany
		}
		d.compareAnyTopicFor(principal, classes)
	}
	return nil
}

// compareAnyTopicFor records up to two [AtLeastOne] changes for a principal: one with the addresses that gain the
// permission, and one with the addresses that lose it.
func (d *differ) compareAnyTopicFor(principal string, classes []addressClass) {
	template := Change{Principal: principal, Resource: Resource{Type: acl.Topic, Name: AtLeastOne}}
	var gained, lost *Change
	for _, c := range classes {
		allowedBefore := d.before.AuthorizeByType(principal, c.client, acl.Write, acl.Topic)
		allowedAfter := d.after.AuthorizeByType(principal, c.client, acl.Write, acl.Topic)
		template.Witness = c.client // the sample address
		template.Allowed, template.Denied = nil, nil
		switch {
		case allowedAfter && !allowedBefore:
			template.Allowed = []acl.Operation{acl.Write}
			gained = appendRange(gained, template, c.Range)
		case allowedBefore && !allowedAfter:
			template.Denied = []acl.Operation{acl.Write}
			lost = appendRange(lost, template, c.Range)
		}
	}
	for _, c := range []*Change{gained, lost} {
		if c != nil {
			c.Ranges = mergeClientRanges(c.Ranges)
			d.changes = append(d.changes, *c)
		}
	}
}

// appendRange appends r to the ranges of the change c, and returns c. If c is nil, it appends to a new copy of the
// template and returns that copy.
func appendRange(c *Change, template Change, r Range) *Change {
	if c == nil {
		c = &template
	}
	c.Ranges = append(c.Ranges, r)
	return c
}

// affectedWriters returns the sorted principals whose permission to write to at least one topic may have changed. The
// hosts map is used only for its keys, which are the principals that have WRITE or ALL ACLs on topics.
func (d *differ) affectedWriters(hosts map[string][]parsedHost) []string {
	affected := map[string]struct{}{}
	affectsAll := d.allowEveryoneChanged
	for p, principals := range d.changedACLs {
		if p.Type != acl.Topic {
			continue
		}
		maps.Copy(affected, principals)
		_, hasWildcardPrincipal := principals[acl.Everybody]
		affectsAll = affectsAll || hasWildcardPrincipal || d.usesAllowEveryone
	}
	if affectsAll {
		affected[SomebodyElse] = struct{}{}
		for principal := range hosts {
			affected[principal] = struct{}{}
		}
	}
	for _, principal := range d.changedSuperUsers {
		affected[principal] = struct{}{}
	}
	delete(affected, acl.Everybody)
	return slices.Sorted(maps.Keys(affected))
}
