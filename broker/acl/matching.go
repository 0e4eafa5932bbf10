package acl

// Matching returns the ACLs that apply to a query, ALLOW and DENY, in no particular order. It does not scan the index.
func (x *Index) Matching(q Query) []Binding {
	var all []Binding
	x.applying(q, func(b Binding) { all = append(all, b) })
	return all
}

// applying calls visit for each ACL that applies to a query, and reports whether any ACL is about the query's resource.
func (x *Index) applying(q Query, visit func(Binding)) (covered bool) {
	if q.Type < 0 || int(q.Type) >= len(x.types) {
		return false
	}
	allows, denies := allowedBy(q.Operation), deniedBy(q.Operation)
	x.mu.RLock()
	defer x.mu.RUnlock()
	own, everybody := x.caller(q.Principal)
	x.types[q.Type].covering(q.Name, func(p *pattern) bool {
		covered = true
		for _, who := range []*principal{own, everybody} {
			for _, r := range p.grants[who].matching(q.Client, allows|denies) {
				if b := r.binding(p, who); b.Permission != Deny || maskOf(b.Operation)&denies != 0 {
					visit(b)
				}
			}
		}
		return true
	})
	return covered
}
