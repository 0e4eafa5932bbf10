package audit

import (
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
)

// Change describes the decisions for one principal and resource that differ between two policies. They differ in the
// same way for all addresses in Ranges.
type Change struct {
	Principal string // Principal may be [SomebodyElse], which represents all principals without an ACL on the resource.
	Resource  Resource
	Ranges    []Range
	Witness   netip.Addr      // a sample client address from Ranges
	Allowed   []acl.Operation // the operations that the old policy denies and the new policy allows
	Denied    []acl.Operation // the operations that the old policy allows and the new policy denies
	// Before and After are the reasons for the old and the new decision on one sample query. That query comes from the
	// address in Witness, and is for the first operation in Allowed or, if Allowed is empty, in Denied. Both are zero
	// for an [AtLeastOne] change.
	Before acl.Reason
	After  acl.Reason
}

// ErrTooMany reports that a matrix or a comparison would have too many rows or need too many decisions.
var ErrTooMany = errors.New("the ACLs exceed the limit of 1,000,000 rows or 50,000,000 combinations of principal, resource and address range")

// Limits of a comparison or a matrix, as [ErrTooMany] states them.
const (
	maxRows      = 1_000_000
	maxDecisions = 50_000_000
)

// Diff returns the decisions that change when oldPolicy is replaced by newPolicy. An ACL that is rewritten but gives
// the same decisions is not a change. The changes for [AtLeastOne] come last. If the progress function is not nil, it
// is called periodically with the number of resources done and their total. Diff returns [ErrTooMany] if the comparison
// is too large.
func Diff(oldPolicy, newPolicy *Policy, progress func(done, total int)) ([]Change, error) {
	d := differ{
		patternIndex: newPatternIndex(oldPolicy, newPolicy),
		oldPolicy:    oldPolicy,
		newPolicy:    newPolicy,
		before:       oldPolicy.Authorizer(),
		after:        newPolicy.Authorizer(),
		changedACLs:  findChangedACLs(oldPolicy, newPolicy),
	}
	d.allowEveryoneChanged = oldPolicy.AllowEveryone != newPolicy.AllowEveryone
	d.usesAllowEveryone = oldPolicy.AllowEveryone || newPolicy.AllowEveryone
	for principal := range maps.Keys(oldPolicy.SuperUsers) {
		if _, inNew := newPolicy.SuperUsers[principal]; !inNew {
			d.changedSuperUsers = append(d.changedSuperUsers, principal)
		}
	}
	for principal := range maps.Keys(newPolicy.SuperUsers) {
		if _, inOld := oldPolicy.SuperUsers[principal]; !inOld {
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
			if err := d.compareAccess(r, patterns, principal); err != nil {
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
	// usesAllowEveryone is true if either policy sets allow.everyone.if.no.acl.found. Adding the first ACL to a
	// resource, or removing the last, can then change the decisions for all principals.
	usesAllowEveryone bool
	// changedSuperUsers holds the principals that are super users in only one of the policies.
	changedSuperUsers []string
	// evaluations counts the address classes evaluated so far, and is limited by maxDecisions. compareAnyTopic weights
	// each class by the number of ACLs that it may have to search.
	evaluations int
	changes     []Change
}

// findChangedACLs returns, by pattern, the principals that have an ACL in only one of the two policies.
func findChangedACLs(oldPolicy, newPolicy *Policy) map[acl.Pattern]map[string]struct{} {
	const inOld, inNew = 1, 2 // bit flags
	policyBits := make(map[acl.Binding]uint8, len(oldPolicy.Rules))
	for _, binding := range oldPolicy.Rules {
		policyBits[binding] |= inOld
	}
	for _, binding := range newPolicy.Rules {
		policyBits[binding] |= inNew
	}
	differing := map[acl.Pattern]map[string]struct{}{}
	for binding, bits := range policyBits {
		if bits == inOld|inNew {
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
		principals := append(d.patternIndex.principals(patterns), d.changedSuperUsers...)
		slices.Sort(principals)
		return slices.Compact(principals)
	}
	affected := map[string]struct{}{}
	affectsAll := false
	for _, p := range patterns {
		for principal := range d.changedACLs[p] {
			affected[principal] = struct{}{}
			affectsAll = affectsAll || principal == acl.Everybody || d.usesAllowEveryone
		}
	}
	if affectsAll {
		for _, principal := range d.patternIndex.principals(patterns) {
			affected[principal] = struct{}{}
		}
	}
	for _, principal := range d.changedSuperUsers {
		affected[principal] = struct{}{}
	}
	delete(affected, acl.Everybody)
	return slices.Sorted(maps.Keys(affected))
}

// compareAccess evaluates a principal's access to a resource from every address class, under both policies. It records
// one change for each distinct combination of gained and lost operations. The patterns parameter lists the patterns
// that cover the resource. It returns [ErrTooMany] if the comparison exceeds maxDecisions or maxRows.
func (d *differ) compareAccess(resource Resource, patterns []acl.Pattern, principal string) error {
	type key struct{ allowed, denied int32 }
	var keyOrder []key
	changeByKey := map[key]*Change{}
	classes := partitionAddresses(d.patternIndex.hosts(patterns, principal))
	d.evaluations += len(classes)
	if d.evaluations > maxDecisions || len(d.changes) > maxRows {
		return ErrTooMany
	}
	for _, class := range classes {
		before := allowedBits(d.before, principal, class.client, resource)
		after := allowedBits(d.after, principal, class.client, resource)
		opsKey := key{allowed: after &^ before, denied: before &^ after}
		if before == after {
			continue
		}
		change := changeByKey[opsKey]
		if change == nil {
			change = &Change{
				Principal: principal,
				Resource:  resource,
				Witness:   class.client, // the sample address
				Allowed:   operationsFromBits(resource.Type, opsKey.allowed),
				Denied:    operationsFromBits(resource.Type, opsKey.denied),
			}
			// Take the reasons from a sample query for the first operation that changes.
			op := slices.Concat(change.Allowed, change.Denied)[0]
			q := acl.Query{
				Principal: principal, Client: class.client, Operation: op, Type: resource.Type, Name: resource.Name,
			}
			change.Before, change.After = d.before.Reason(q), d.after.Reason(q)
			changeByKey[opsKey] = change
			keyOrder = append(keyOrder, opsKey)
		}
		change.Ranges = append(change.Ranges, class.Range)
	}
	for _, opsKey := range keyOrder {
		changeByKey[opsKey].Ranges = mergeClientRanges(changeByKey[opsKey].Ranges)
		d.changes = append(d.changes, *changeByKey[opsKey])
	}
	return nil
}

// allowedBits returns the [acl.CheckedOperations] that a principal may perform on r from a client address, as a bit
// field indexed by operation code.
func allowedBits(a *acl.Authorizer, principal string, client netip.Addr, r Resource) (bits int32) {
	for _, code := range aclneeds.Operations(int8(r.Type)) { // the codes of acl.CheckedOperations
		q := acl.Query{Principal: principal, Client: client, Operation: acl.Operation(code), Type: r.Type, Name: r.Name}
		if a.Authorize(q) {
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
