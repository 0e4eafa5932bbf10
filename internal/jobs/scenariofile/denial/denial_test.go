package denial

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func grant(user, resource string) string {
	return fmt.Sprintf("{principal: 'User:%s', operation: READ, resource: '%s'}", user, resource)
}

// revokeGroup plans a file whose second step takes its consumer group from bob's consumer, and returns what that needs.
func revokeGroup(t *testing.T, config, otherACL string) (*plan.Plan, []Request) {
	t.Helper()
	lab, err := topology.Parse("s.yaml", fmt.Appendf(nil, `name: s
nodes: {b: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer, %s}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {}}
acls: [%s, %s, %s]
clients: {a: {count: 1, app: java-consumer, topic: t, listener: SSL, user: bob}}
steps: [{connect: a, until: {working: 1}}, {acls: {remove: [%[3]s]}}, {acls: {add: [%[5]s]}}]
`, config, grant("bob", "Topic:t"), grant("bob", "Group:a"), otherACL, grant("alice", "Topic:t")))
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.New("s.yaml", lab, plan.Flags{})
	if err != nil {
		t.Fatal(err)
	}
	var requests []Request
	for _, q := range plan.Permissions(p.Group("a")) {
		q.Principal = "User:bob"
		q.Client = netip.MustParseAddr("10.1.0.7")
		requests = append(requests, Request{Query: q, Broker: "b", Group: "a"})
	}
	return p, requests
}

func TestADenialNamesTheStepThatRemovedItsPermission(t *testing.T) {
	p, requests := revokeGroup(t, "", "")
	if got := Explain(p, &p.Steps[2], requests); len(got) != 1 || got[0].Permission != "READ GROUP:a" || got[0].Step != &p.Steps[1] {
		t.Errorf("Explain = %+v, want READ GROUP:a since step 2", got)
	}
	if got := ExplainAllowed(p, &p.Steps[2], requests); len(got) > 0 {
		t.Errorf("ExplainAllowed = %+v, want none", got)
	}
}

func TestARevocationWithoutEffectNamesWhatStillAllowsTheClient(t *testing.T) {
	for _, c := range []struct{ config, acl, want string }{
		{"", grant("*", "Group:*"), "User:*"},
		{"super.users: 'User:admin;User:bob'", "", "super.users"},
		{"allow.everyone.if.no.acl.found: true", "", "allow.everyone.if.no.acl.found"},
	} {
		p, requests := revokeGroup(t, c.config, c.acl)
		got := ExplainAllowed(p, &p.Steps[2], requests)
		if len(got) != 1 || got[0].Permission != "READ GROUP:a" || !strings.Contains(got[0].What, c.want) {
			t.Errorf("%+v: ExplainAllowed = %+v", c, got)
		}
	}
}
