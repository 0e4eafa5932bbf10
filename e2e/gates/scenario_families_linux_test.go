package gates

import (
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// The Java consumer uses IPv6, where it may read the topic and its group. Only the topic has a DENY.
func TestADenyForTheOtherFamilyIsWhyALockoutFails(t *testing.T) {
	t.Parallel()
	topic := gatePermission{"ANONYMOUS", "READ", "Topic:t"}
	acls := joinEntries(topic.acl("ALLOW"), gatePermission{"ANONYMOUS", "READ", "Group:a"}.acl("ALLOW"),
		topic.aclsFor("DENY", []string{gateIPv4.dc})[0])
	head := outsideLab + "nodes: {b: {kind: broker, config: {" + gateAuthorizer + "}}}\nacls: [" + acls + "]\n" +
		"clients: {a: {count: 1, app: java-consumer, topic: t, properties: {java.net.preferIPv6Addresses: true}}}\n"
	const works = "{connect: a, until: {working: 1}, timeout: 2m, assert: "
	otherRevocation := aclAction([]string{gatePermission{"ANONYMOUS", "READ", "Group:other"}.acl("DENY")}, nil)
	for name, steps := range map[string]string{
		"by denied":                works + "{denied: '> 0'}}",
		"by working":               works + "{working: 0}}",
		"after another revocation": flowMap(otherRevocation) + ", " + works + "{working: 0}}",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", head+"steps: ["+steps+"]\n"))
			harness.ExpectOnlyCause(t, code, r, topic.cause("allow"))
		})
	}
}
