package audit

// Upgrade returns the decisions that change when a cluster is upgraded to Kafka 4.4, where the policy's CIDR hosts
// start to match. The progress function is as for [Diff].
func Upgrade(p *Policy, progress func(done, total int)) ([]Change, error) {
	return Diff(p.withoutCIDRMatching(), p, progress)
}

// DiffBefore44 is [Diff] for Kafka before 4.4, where CIDR hosts match no client.
func DiffBefore44(oldPolicy, newPolicy *Policy, progress func(done, total int)) ([]Change, error) {
	return Diff(oldPolicy.withoutCIDRMatching(), newPolicy.withoutCIDRMatching(), progress)
}

// Missing compares two lists of changes for the same ACLs, such as the results of [Diff] and [DiffBefore44]. Element i
// of the result is true if the change a[i] does not occur in b. Changes that differ only in their deciding ACLs or
// their sample address count as equal.
func Missing(a, b []Change) []bool {
	type key struct {
		changeEffect

		resource Resource
	}
	keys := newRangeKeys()
	inB := make(map[key]bool, len(b))
	for i := range b {
		inB[key{b[i].effect(keys), b[i].Resource}] = true
	}
	missing := make([]bool, len(a))
	for i := range a {
		missing[i] = !inB[key{a[i].effect(keys), a[i].Resource}]
	}
	return missing
}
