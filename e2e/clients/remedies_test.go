package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// remedyCase is a Java client that lacks one ACL. Its user, topic, group and transactional ID have the same name, which
// NAME stands for.
type remedyCase struct {
	name, role string
	properties string
	kept       string // its other ACLs, as Type:Operation
	isUnlogged bool   // Kafka logs no denial at its default level
}

func remedyCases() []remedyCase {
	const (
		transactional = "transactional.id=NAME"
		classic       = "group.id=NAME auto.offset.reset=earliest"
		modern        = classic + " group.protocol=consumer"
	)
	return []remedyCase{
		{"producer-without-topic", "producer", "", "", false},
		{"producer-without-write", "producer", "", "Topic:Describe", true},
		{"transactional-without-topic", "producer", transactional, "TransactionalId:Write", false},
		{"transactional-without-id", "producer", transactional, "Topic:Write", false},
		{"consumer-without-topic", "consumer", classic, "Group:Read", false},
		{"consumer-without-read", "consumer", classic, "Group:Read Topic:Describe", false},
		{"consumer-without-group", "consumer", classic, "Topic:Read", false},
		{"new-protocol-without-topic", "consumer", modern, "Group:Read", false},
		{"new-protocol-without-group", "consumer", modern, "Topic:Read", false},
	}
}

func TestLongTheCommandOfExplainMakesAJavaClientWorkInOneRound(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka and Java clients")
	var users []string
	for _, c := range remedyCases() {
		users = append(users, c.name)
	}
	k := startSecuredKafka(t, users...)
	for _, c := range remedyCases() {
		t.Run(c.name, func(t *testing.T) { c.check(t, k) })
	}
}

func (c remedyCase) check(t *testing.T, k *securedKafka) {
	t.Helper()
	k.resetTopics(t, c.name, 1, c.name)
	acls := c.acls()
	k.setACLs(t, acls...)
	if out, err := c.run(t, k); err == nil || !strings.Contains(out, "AuthorizationException") {
		t.Fatalf("the client without its ACL = %v, want an AuthorizationException\n%s", err, out)
	}
	kit.Eventually(t, "Kafka logs the denial", func() bool { return c.isUnlogged || len(c.denials(k)) > 0 })
	explain := append([]string{"acls", "explain", "--format", "json", "--log", k.write(t, "denials.log", c.denials(k)...)}, k.live()...)
	if c.isUnlogged {
		if _, messages := k.env.brokerlab(t, 2, explain...); !strings.Contains(messages, "InitProducerId") {
			t.Errorf("explain does not name the denial that Kafka does not log:\n%s", messages)
		}
		return
	}
	out, _ := k.env.brokerlab(t, 1, explain...)
	k.paste(t, c.command(t, out))
	k.awaitACLs(t, len(acls)+1)
	if out, err := c.run(t, k); err != nil {
		t.Errorf("the client after the command = %v, want it to work\n%s", err, out)
	}
}

// acls returns the client's ACLs, and another user's, which turn allow.everyone.if.no.acl.found off for all resources.
func (c remedyCase) acls() (rows []string) {
	for _, resource := range []string{"Topic,LITERAL,*", "Group,LITERAL,*", "TransactionalId,LITERAL,*", "Cluster,LITERAL,kafka-cluster"} {
		rows = append(rows, "User:other,"+resource+",Describe,Allow,*")
	}
	for kept := range strings.FieldsSeq(c.kept) {
		resource, operation, _ := strings.Cut(kept, ":")
		rows = append(rows, fmt.Sprintf("User:%s,%s,LITERAL,%s,%s,Allow,*", c.name, resource, c.name, operation))
	}
	return rows
}

// denials returns the client's lines of the authorizer log at its default level.
func (c remedyCase) denials(k *securedKafka) []string {
	return slices.DeleteFunc(strings.Split(k.logged(), "\n"), func(line string) bool {
		return !strings.Contains(line, " INFO Principal = User:"+c.name+" ")
	})
}

// command returns the first denial's command for the client's role.
func (c remedyCase) command(t *testing.T, explained string) string {
	t.Helper()
	var denials []struct {
		Logged struct {
			Fix       string
			RoleFixes []struct{ Role, Fix string }
		}
	}
	must(t, json.Unmarshal([]byte(explained), &denials))
	for _, r := range denials[0].Logged.RoleFixes {
		if r.Role == c.role {
			return r.Fix
		}
	}
	return denials[0].Logged.Fix
}

func (c remedyCase) run(t *testing.T, k *securedKafka) (string, error) {
	t.Helper()
	own := strings.Fields(strings.ReplaceAll(c.properties, "NAME", c.name) + " bootstrap.servers=" + k.tlsAddress)
	properties := k.write(t, "client.properties", append(own, k.login(c.name)...)...)
	line := kit.NeedKafka(t, kafkaVersion).Command(kit.QuickJVM(), "testdata/remedies/Once.java", properties, c.name)
	ctx, cancel := context.WithTimeout(t.Context(), kit.Timeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, line[0], line[1:]...).CombinedOutput()
	return string(out), err
}
