package gates

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// expectation returns the key expect with a decision, beside one that holds: alice may write to t.
func expectation(user, resource, decision string) string {
	return "expect: [{principal: 'User:alice', from: 10.1.0.7, resource: 'Topic:t', operations: {WRITE: allow}},\n" +
		"  {principal: 'User:" + user + "', from: 10.1.0.8, resource: '" + resource + "', operations: {" + decision + "}}]\n"
}

func TestADecisionThatCheckCannotObserveMustAgreeWithTheACLs(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	const lab = harness.WithAuthorizer + "acls: [" + harness.AliceWrites +
		", {principal: 'User:alice', operation: CREATE, resource: 'Cluster:kafka-cluster'}]\n"
	for name, c := range map[string]struct {
		expect string
		want   int
	}{
		"bypassed":     {expectation("alice", "Topic:t", "CREATE: deny"), 2},
		"effective":    {expectation("bob", "Topic:t", "CREATE: deny"), 0},
		"contradicted": {expectation("alice", "TransactionalId:x", "TWO_PHASE_COMMIT: allow"), 2},
		"unobservable": {expectation("alice", "TransactionalId:x", "TWO_PHASE_COMMIT: deny"), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			text := strings.Replace(lab, "evidence", harness.LabName(name), 1) + c.expect
			harness.Brokerlab(t, "check", harness.WriteFile(t, dir, "lab.yaml", text)).Expect(t, c.want)
		})
	}
}

func TestCheckGivesNoAnswerIfTheConfigFileWouldDecideOtherwise(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	const (
		listeners = "listeners=SASL_PLAINTEXT://:9092\ninter.broker.listener.name=SASL_PLAINTEXT\n" +
			"sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\n"
		standard = listeners + "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
	)
	adminWrites := expectation("admin", "Topic:t", "WRITE: allow")
	bobIsDenied := expectation("bob", "Topic:t", "WRITE: deny")
	for name, c := range map[string]struct {
		properties, expect string
		want               int
	}{
		"other-authorizer":   {listeners + "authorizer.class.name=com.example.Authorizer\n", bobIsDenied, 2},
		"default-super-user": {standard, adminWrites, 2},
		"own-super-user":     {standard + "super.users=User:admin\n", adminWrites, 0},
		"fewer-replicas":     {standard + "min.insync.replicas=2\n", bobIsDenied, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			harness.WriteFile(t, dir, "server.properties", c.properties)
			text := "name: " + harness.LabName(name) + "\n" + harness.PlainSubnet + "acls: [" + harness.AliceWrites + "]\n" +
				"nodes: {b: {kind: broker, config-file: server.properties}}\n" + c.expect
			harness.Brokerlab(t, "check", harness.WriteFile(t, dir, "lab.yaml", text)).Expect(t, c.want)
		})
	}
}
