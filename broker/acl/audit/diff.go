package audit

import (
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/aclneeds"
)

// Change describes the decisions for one principal and resource that differ between two policies. They differ in the
// same way for all addresses in Ranges.
type Change struct {
	Principal string // [SomebodyElse] represents all principals without an ACL on the resource
	Resource  Resource
	Ranges    []Range
	Witness   netip.Addr      // a sample client address from Ranges
	Allowed   []acl.Operation // denied before, allowed now
	Denied    []acl.Operation // allowed before, denied now
	// Before and After are the reasons for the old and the new decision on the first operation of Allowed, or else of
	// Denied, from the address Witness. They are zero for an [AtLeastOne] change.
	Before acl.Reason
	After  acl.Reason
}

// ErrTooMany reports that a matrix or a comparison exceeds a limit.
var ErrTooMany = errors.New("the ACLs exceed the limit of 1,000,000 rows or 50,000,000 combinations of principal, resource and address range")

// Limits of a comparison or a matrix, as [ErrTooMany] states them.
const (
	maxRows      = 1_000_000
	maxDecisions = 50_000_000
)

// Diff returns all decisions that change when policy a is replaced by policy b. An ACL that is rewritten but gives the
// same decisions is not a change. The changes for [AtLeastOne] come last. If progress is not nil, it is called
// periodically with the number of resources done and their total.
func Diff(a, b *Policy, progress func(done, total int)) ([]Change, error) {
	d := differ{
		patternIndex: newPatternIndex(a, b),
		oldPolicy:    a,
		newPolicy:    b,
		before:       a.Authorizer(),
		after:        b.Authorizer(),
		changedACLs:  findChangedACLs(a, b),
	}
	d.allowEveryoneChanged = a.AllowEveryone != b.AllowEveryone
	d.usesAllowEveryone = a.AllowEveryone || b.AllowEveryone
	for principal := range maps.Keys(a.SuperUsers) {
		if _, inB := b.SuperUsers[principal]; !inB {
			d.changedSuperUsers = append(d.changedSuperUsers, principal)
		}
	}
	for principal := range maps.Keys(b.SuperUsers) {
		if _, inA := a.SuperUsers[principal]; !inA {
			d.changedSuperUsers = append(d.changedSuperUsers, principal)
		}
	}
	resources := d.patternIndex.representativeResources()
	for i, r := range resources {
		if progress != nil && i%progressStep == 0 {
			progress(i, len(resources))
		}
		patterns := d.patternIndex.coveringPatterns(r.Type, r.Name)
		for _, principal := range d.affectedPrincipals(patterns) {
			if err := d.compare(r, patterns, principal); err != nil {
				return nil, err
			}
		}
	}
	if err := d.compareAnyTopic(); err != nil {
		return nil, err
	}
	return d.changes, nil
}

// differ holds the state of one call of [Diff].
type differ struct {
	patternIndex         *patternIndex
	oldPolicy, newPolicy *Policy
	before, after        *acl.Authorizer
	// changedACLs holds, by pattern, the principals whose ACLs differ between the policies.
	changedACLs map[acl.Pattern]map[string]struct{}
	// allowEveryoneChanged is true if allow.everyone.if.no.acl.found differs between the policies.
	allowEveryoneChanged bool
	// usesAllowEveryone is true if either policy sets allow.everyone.if.no.acl.found. An ACL for one principal can then
	// deny all others.
	usesAllowEveryone bool
	// changedSuperUsers holds the principals that are super users in only one of the policies.
	changedSuperUsers []string
	// evaluations counts the work done so far, which maxDecisions limits.
	evaluations int
	changes     []Change
}

// findChangedACLs returns, by pattern, the principals that have an ACL in only one of the two policies.
func findChangedACLs(a, b *Policy) map[acl.Pattern]map[string]struct{} {
	sides := make(map[acl.Binding]uint8, len(a.Rules))
	for _, binding := range a.Rules {
		sides[binding] |= 1
	}
	for _, binding := range b.Rules {
		sides[binding] |= 2
	}
	differing := map[acl.Pattern]map[string]struct{}{}
	for binding, s := range sides {
		if s == 3 { // in both policies
			continue
		}
		if differing[binding.Pattern] == nil {
			differing[binding.Pattern] = map[string]struct{}{}
		}
		differing[binding.Pattern][binding.Principal] = struct{}{}
	}
	return differing
}

// affectedPrincipals returns the sorted principals whose decisions may differ on a resource that the patterns cover.
func (d *differ) affectedPrincipals(patterns []acl.Pattern) []string {
	if d.allowEveryoneChanged {
		return slices.Compact(slices.Sorted(slices.Values(append(d.patternIndex.principals(patterns),
			d.changedSuperUsers...))))
	}
	set := map[string]struct{}{}
	affectsAll := false
	for _, p := range patterns {
		for principal := range d.changedACLs[p] {
			set[principal] = struct{}{}
			affectsAll = affectsAll || principal == acl.Everybody || d.usesAllowEveryone
		}
	}
	if affectsAll {
		for _, principal := range d.patternIndex.principals(patterns) {
			set[principal] = struct{}{}
		}
	}
	for _, principal := range d.changedSuperUsers {
		set[principal] = struct{}{}
	}
	delete(set, acl.Everybody)
	return slices.Sorted(maps.Keys(set))
}

// compare evaluates a principal's access to r from every address under both policies. It records one change for each
// distinct combination of gained and lost operations. patterns are the patterns that cover r.
func (d *differ) compare(r Resource, patterns []acl.Pattern, principal string) error {
	type key struct{ allowed, denied int32 }
	var order []key
	found := map[key]*Change{}
	classes := partitionAddresses(d.patternIndex.hosts(patterns, principal))
	if d.evaluations += len(classes); d.evaluations > maxDecisions || len(d.changes) > maxRows {
		return ErrTooMany
	}
	for _, c := range classes {
		before := allowedBits(d.before, principal, c.client, r)
		after := allowedBits(d.after, principal, c.client, r)
		k := key{after &^ before, before &^ after}
		if before == after {
			continue
		}
		change := found[k]
		if change == nil {
			change = &Change{
				Principal: principal,
				Resource:  r,
				Witness:   c.client,
				Allowed:   operationsFromBits(r.Type, k.allowed),
				Denied:    operationsFromBits(r.Type, k.denied),
			}
			op := append(slices.Clone(change.Allowed), change.Denied...)[0]
			q := acl.Query{Principal: principal, Client: c.client, Operation: op, Type: r.Type, Name: r.Name}
			change.Before, change.After = d.before.Reason(q), d.after.Reason(q)
			found[k] = change
			order = append(order, k)
		}
		change.Ranges = append(change.Ranges, c.Range)
	}
	for _, k := range order {
		found[k].Ranges = mergeClientRanges(found[k].Ranges)
		d.changes = append(d.changes, *found[k])
	}
	return nil
}

// allowedBits returns the [acl.CheckedOperations] that a principal may perform on r from a client address, as a bit
// field indexed by operation code.
func allowedBits(a *acl.Authorizer, principal string, client netip.Addr, r Resource) (bits int32) {
	for _, code := range aclneeds.Operations(int8(r.Type)) {
		if a.Authorize(acl.Query{Principal: principal, Client: client, Operation: acl.Operation(code), Type: r.Type, Name: r.Name}) {
			bits |= 1 << code
		}
	}
	return bits
}

// operationsFromBits returns the [acl.CheckedOperations] of type t whose bits are set.
func operationsFromBits(t acl.ResourceType, bits int32) []acl.Operation {
	var ops []acl.Operation
	for _, op := range acl.CheckedOperations(t) {
		if bits&(1<<op) != 0 {
			ops = append(ops, op)
		}
	}
	return ops
}
