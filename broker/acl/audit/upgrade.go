package audit

// Upgrade lists the decisions that change when the same ACLs are evaluated by Kafka 4.4 instead of an earlier release: CIDR hosts
// begin to match. progress is as for [Diff].
func Upgrade(p *Policy, progress func(done, of int)) ([]Change, error) {
	return Diff(p.before44(), p, progress)
}

// DiffBefore44 is [Diff] on Kafka before 4.4, where CIDR hosts match nobody.
func DiffBefore44(a, b *Policy, progress func(done, of int)) ([]Change, error) {
	return Diff(a.before44(), b.before44(), progress)
}

// Missing reports for each change of a whether b lacks it. Both are results of comparing the same ACLs. The deciding ACLs do not
// count.
func Missing(a, b []Change) []bool {
	type key struct {
		effect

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
