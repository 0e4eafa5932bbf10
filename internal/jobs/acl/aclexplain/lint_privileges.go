package aclexplain

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
)

// privileges remarks on each principal that can change ACLs or delete any topic. Super users are meant to, and get no remark.
func (l *linter) privileges() {
	first := len(l.Findings)
	l.remarkOnHolders(ChangesACLs, aclneeds.MainCheck("CreateAcls").Permission, "can create and delete any ACL, and so grant itself anything")
	deletion := aclneeds.MainCheck("DeleteTopics")
	if deletion.Or.In(kafkaOf(l.Setup)) {
		l.remarkOnHolders(DeletesTopics, deletion.Or.Permission, "can delete any topic, even against a DENY: with KRaft, DELETE on the cluster is enough")
	}
	l.remarkOnHolders(DeletesTopics, deletion.Permission, "can delete any topic for which it has no DENY")
	slices.SortStableFunc(l.Findings[first:], func(a, b Finding) int { return a.Rule - b.Rule })
}

// remarkOnHolders adds a remark to the ACL that gives a principal a permission on all resources of its type.
func (l *linter) remarkOnHolders(code audit.Code, p aclneeds.Permission, text string) {
	want := audit.Want{Type: acl.ResourceType(p.Resource), Name: acl.AnyName}
	if want.Type == acl.Cluster {
		want.Name = acl.ClusterName
	}
	policy := l.Policy()
	policy.Rules = slices.DeleteFunc(slices.Clone(policy.Rules), func(b acl.Binding) bool {
		isPrefix := b.Kind == acl.Prefixed && b.Type != acl.Cluster
		return b.Type != want.Type || isPrefix || !b.Covers(want.Name)
	})
	policy.AllowEveryone = policy.AllowEveryone && want.Type == acl.Cluster // it opens only the topics without ACLs
	cells, err := audit.Matrix(policy, want)
	if err != nil {
		l.note(fmt.Sprintf("Not checked: who %s: %v.", text, err))
	}
	authorizer := policy.Authorizer()
	ruleOf := map[acl.Binding]int{}
	for i, b := range slices.Backward(l.ACLs) { // the first of equal ACLs counts
		ruleOf[b] = i
	}
	opensCluster := map[int]bool{}
	for i := range l.Findings {
		if f := &l.Findings[i]; f.Code == OpenCluster || f.Code == OpenInternal {
			opensCluster[f.Rule] = true
		}
	}
	for _, q := range holders(l.Setup, cells, acl.Operation(p.Operation)) {
		deciding := authorizer.Reason(q).Deciding
		who := q.Principal
		if who == audit.SomebodyElse {
			who = "every client"
		}
		switch {
		case deciding == nil: // the finding OpenCluster covers it
		case deciding.Principal == acl.Everybody && q.Principal != audit.SomebodyElse: // one remark stands for all
		case code == ChangesACLs && opensCluster[ruleOf[*deciding]]: // the remark would repeat that finding
		default:
			l.ofACL(code, ruleOf[*deciding], who+" "+text, "")
		}
	}
}
