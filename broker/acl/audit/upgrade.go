package audit

// Upgrade returns the decisions that change when a cluster is upgraded to Kafka 4.4, where the policy's CIDR hosts
// start to match. progress is as for [Diff].
func Upgrade(p *Policy, progress func(done, total int)) ([]Change, error) {
	return Diff(p.withoutCIDRMatching(), p, progress)
}

// DiffBefore44 is [Diff] for Kafka before 4.4, where CIDR hosts match no client.
func DiffBefore44(a, b *Policy, progress func(done, total int)) ([]Change, error) {
	return Diff(a.withoutCIDRMatching(), b.withoutCIDRMatching(), progress)
}

// Missing reports for each change in a whether b lacks it. a and b are the results of two comparisons of the same ACLs,
// such as [Diff] and [DiffBefore44]. Changes that differ only in their deciding ACLs count as equal.
func Missing(a, b []Change) []bool {
	type key struct {
		changeEffect

		resource Resource
	}
	has := make(map[key]bool, len(b))
	for i := range b {
		has[key{b[i].effect(), b[i].Resource}] = true
	}
	missing := make([]bool, len(a))
	for i := range a {
		missing[i] = !has[key{a[i].effect(), a[i].Resource}]
	}
	return missing
}
