package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// directoryWith writes files, given as names and contents, and returns their directory.
func directoryWith(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		if err := os.WriteFile(filepath.Join(dir, files[i]), []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

const (
	strimziCluster = `apiVersion: kafka.strimzi.io/v1
kind: Kafka
metadata: {name: prod}
spec:
  kafka:
    version: 4.1.0
    listeners:
      - {name: apps, port: 9093, type: internal, tls: true, authentication: {type: tls}}
    authorization: {type: simple}
    config: {num.partitions: 1}
`
	strimziShop = `apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: {name: shop, labels: {strimzi.io/cluster: prod}}
spec:
  authentication: {type: tls}
  authorization:
    type: simple
    acls:
      - {resource: {type: topic, name: orders}, operations: [Read]}
`
	mutualTLS = "listeners=SSL://:9093\ninter.broker.listener.name=SSL\nssl.client.auth=required\n" +
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:CN=root\n"
)

func TestADiffComparesTheSettingsInTheFilesOfEachSide(t *testing.T) {
	t.Parallel()
	changed := func(old, text string) string {
		return " " + directoryWith(t, "kafka.yaml", strings.Replace(strimziCluster, old, text, 1), "shop.yaml", strimziShop)
	}
	base, open := changed("", ""), changed("    authorization: {type: simple}\n", "")
	diff := "diff" + base
	expectACLs(t, diff+open, 1, "is none, so every client may do everything", "anybody else on TOPIC", "is no authorizer", "!the same")
	expectACLs(t, "diff"+open+base, 1, "was no authorizer", "denied now")
	expectACLs(t, diff+changed("{type: simple}", "{type: simple, superUsers: [eve]}"), 1, "setting super.users", "User:eve on CLUSTER")
	expectACLs(t, diff+changed(", authentication: {type: tls}", ""), 1,
		"the certificate CN=shop was User:CN=shop and is User:ANONYMOUS loses READ, DESCRIBE on TOPIC orders", "!the same")
	expectACLs(t, diff+changed("{type: tls}", "{type: scram-sha-512}")+" --format json", 1, `"before": "User:CN=shop", "after": ""`, `"name": "listener APPS-9093"`)
	expectACLs(t, diff+changed("num.partitions: 1", "num.partitions: 2"), 0, "Every decision is the same", "!setting ")

	users := " " + directoryWith(t, "shop.yaml", strimziShop)
	properties := filepath.Join(directoryWith(t, "server.properties", mutualTLS), "server.properties")
	expectACLs(t, diff+users, 2, "INCONCLUSIVE", "the new files lack the settings")
	expectACLs(t, "diff"+users+open, 2, "the old settings are not known")
	expectACLs(t, diff+open+" --properties "+properties, 2, "--properties or --set replaces them")
	expectACLs(t, diff+changed("", "")+" --properties "+properties, 0)
}

func TestADiffTakesNewSettingsFromFlags(t *testing.T) {
	t.Parallel()
	properties := filepath.Join(directoryWith(t, "server.properties", mutualTLS), "server.properties")
	diff := "diff " + writeReadACLs(t, "ALLOW User:CN=ann t *", "ALLOW User:bob u *", "ALLOW User:ANONYMOUS v *") + " --properties " + properties
	expectACLs(t, diff+" --allow-everyone --new-set allow.everyone.if.no.acl.found=false", 1, "was true; is false", "anybody else on GROUP", "!allowed now")
	expectACLs(t, diff+" --new-set super.users=User:CN=other", 1, "User:CN=root on CLUSTER kafka-cluster denied now")
	expectACLs(t, diff+" --new-set ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/", 1,
		"CN=ann was User:CN=ann and is User:ann loses READ, DESCRIBE on TOPIC t", "CN=bob was User:CN=bob and is User:bob gains READ, DESCRIBE on TOPIC u",
		"CN=root was User:CN=root and is User:root loses")
	expectACLs(t, diff+" --new-set ssl.client.auth=requested", 1, "a client without credentials was refused and is User:ANONYMOUS gains READ, DESCRIBE on TOPIC v", "!loses")
	expectACLs(t, diff+" --new-set ssl.truststore.password=hunter2", 1, "ssl.truststore.password: changed", "!hunter2")
	expectACLs(t, diff+" --new-set authorizer.class.name=com.example.Custom", 1, "is com.example.Custom")
	expectACLs(t, diff+" --new-properties "+properties, 0)
	expectACLs(t, diff+" --new-set nonsense", 2, "--new-set number 1")
	expectACLs(t, diff, 2, "nothing to compare")

	clients := " --connections " + writeSnapshotFile(t, "", "User:CN=ann 10.1.0.5 kgo", "User:CN=root 10.1.0.6 kgo")
	expectACLs(t, diff+clients+" --new-set super.users=", 1, "User:CN=root: 1 connection")
	expectACLs(t, diff+clients+" --new-set ssl.client.auth=none", 2, "listener SSL: was")
	expectACLs(t, "diff "+writeReadACLs(t, "ALLOW User:a t 10.0.0.0/8")+" --kafka-version 4.3 --new-kafka-version 4.4", 1, "setting Kafka version", "allowed now READ")
}

func TestDiffReportsWhenAnAssumedAllowEveryoneChangesItsResult(t *testing.T) {
	t.Parallel()
	diff := "diff " + writeReadACLs(t, "ALLOW User:a t *") + " " + writeReadACLs(t, "ALLOW User:a t *", "DENY User:b payments *")
	expectACLs(t, diff, 2, "!is the same", "--allow-everyone", "allow.everyone.if.no.acl.found=false is assumed", "on TOPIC payments")
	expectACLs(t, diff+" --set allow.everyone.if.no.acl.found=false", 0, "!assumed")
	expectACLs(t, diff+" --allow-everyone", 1, "!assumed")
}

func TestDiffMarkdownIsShortAndEscapesNames(t *testing.T) {
	t.Parallel()
	many := []string{"ALLOW User:@team|<b> t *"}
	for i := range 200 {
		many = append(many, "ALLOW User:u"+strings.Repeat("x", i)+" t *")
	}
	diff := "diff " + writeReadACLs(t, "ALLOW User:a t *") + " " + writeReadACLs(t, many...) + " --format markdown"
	if got := expectACLs(t, diff, 1, "| Who | Resource |", "`User:a`", "more not shown", "!<b>", "!@team"); len(got.out) > 30_000 {
		t.Errorf("the comment has %d bytes", len(got.out))
	}
	expectACLs(t, diff+" --connections "+writeSnapshotFile(t, "", "User:a 10.1.0.5 kgo"), 1, "### ACL check: failed", "FAILED: 1 of 1")
}

func TestDiffDoesNotPassWithSettingsThatItDidNotCompare(t *testing.T) {
	t.Parallel()
	const controller = "process.roles=controller\n" + mutualTLS
	with := func(broker, other string) string {
		return " " + directoryWith(t, "shop.yaml", strimziShop, "broker.properties", broker, "controller.properties", other)
	}
	diff := "diff" + with(mutualTLS, controller)
	expectACLs(t, diff+with(mutualTLS, controller+"num.io.threads=3\n"), 0)
	expectACLs(t, diff+with(mutualTLS, strings.Replace(controller, "authorizer", "#", 1))+" --format markdown", 2, "another node's")
	expectACLs(t, diff+with(mutualTLS+"allow.everyone.if.no.acl.found=true\n", controller)+" --set allow.everyone.if.no.acl.found=false", 2, "not compared")

	file := "diff " + writeReadACLs(t, "ALLOW User:a t *")
	expectACLs(t, file+" --new-kafka-version 4.4", 2, "old Kafka version was assumed")
	expectACLs(t, file+" --new-set super.users=", 2, "old value of super.users was assumed")
	expectACLs(t, file+" --new-set super.users= --log "+writeAuthorizerLog(t, "User:root Allowed READ 10.2.0.1 Topic:LITERAL:t Fetch SuperUser"), 2)

	dir := directoryWith(t, "on", "zookeeper.connect=zk:2181\nbroker.id=1\nauthorizer.class.name=kafka.security.authorizer.AclAuthorizer\n",
		"off", "zookeeper.connect=zk:2181\nbroker.id=1\n", "local", strings.Replace(mutualTLS, "//:", "//127.0.0.1:", 1), "any", mutualTLS)
	between := func(old, next string) string {
		return file + " --properties " + filepath.Join(dir, old) + " --new-properties " + filepath.Join(dir, next)
	}
	expectACLs(t, between("on", "off"), 1, "every client may do everything")
	expectACLs(t, between("on", "off")+" --log "+writeAuthorizerLog(t, fetchOfA), 2, "every client may do everything")
	expectACLs(t, between("local", "any"), 1, "was SSL on loopback")
	expectACLs(t, between("any", "any")+" --new-set sasl.mechanism.inter.broker.protocol=PLAIN", 1, "protocol: changed")
	expectACLs(t, between("any", "any")+" --new-set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthoriser", 1)
	expectACLs(t, between("any", "any")+" --new-set authorizer.class.name=kafka.security.authorizer.AclAuthorizer", 1)
}

func TestLintFindsMistypedSuperUsers(t *testing.T) {
	t.Parallel()
	lint := "lint " + writeReadACLs(t, "ALLOW User:a t *") + " --set super.users="
	for _, value := range []string{"User:broker,User:admin", "“User:broker;User:admin”", "User:User:CN=admin"} {
		expectACLs(t, lint+value, 1, "super.users", "matches no client")
	}
	expectACLs(t, lint+"User:CN=admin,O=Example;User:broker", 0)
}

func TestDiffOfComposeFilesIgnoresTheirDirectoryButNotTheirOtherNodes(t *testing.T) {
	t.Parallel()
	const compose = `services:
  kafka:
    image: apache/kafka:4.1.0
    volumes: ["./secrets:/etc/kafka/secrets"]
    environment:
      KAFKA_LISTENERS: SSL://:9093
      KAFKA_SSL_TRUSTSTORE_LOCATION: /etc/kafka/secrets/t.jks
  controller:
    image: apache/kafka:4.1.0
    environment:
      KAFKA_PROCESS_ROLES: controller
      KAFKA_SUPER_USERS: User:root
`
	with := func(text string) string {
		return " " + directoryWith(t, "shop.yaml", strimziShop, "compose.yaml", text)
	}
	diff := "diff --service kafka" + with(compose)
	expectACLs(t, diff+with(compose), 0)
	expectACLs(t, diff+with(strings.Replace(compose, "User:root", "User:eve", 1)), 2, "another node's")
}

func TestADiffOfComposeFilesComparesEachNodeWithTheChosenBroker(t *testing.T) {
	t.Parallel()
	node := func(name, more string) string {
		return "  " + name + ":\n    image: apache/kafka:4.1.0\n    environment:\n      KAFKA_LISTENERS: SSL://" + name + ":9093\n" +
			"      KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer\n      " + more + "\n"
	}
	with := func(nodes ...string) string {
		return " " + directoryWith(t, "shop.yaml", strimziShop, "compose.yaml", "services:\n"+strings.Join(nodes, ""))
	}
	const root, both = "KAFKA_SUPER_USERS: User:root", "KAFKA_SUPER_USERS: User:root;User:eve"
	for name, test := range map[string]struct {
		before, after string
		doubt         bool
	}{
		"the only broker changes": {with(node("a", root)), with(node("a", both)), false},
		"all brokers change":      {with(node("a", root), node("b", root)), with(node("a", both), node("b", both)), false},
		"a broker is added":       {with(node("a", root)), with(node("a", root), node("b", root)), false},
		"another broker changes":  {with(node("a", root), node("b", root)), with(node("a", root), node("b", both)), true},
		"another trust store": {
			with(node("a", root), node("b", root)), with(node("a", root), node("b", root+"\n      KAFKA_SSL_TRUSTSTORE_LOCATION: /other.jks")), true,
		},
		"an inline config": {
			with(node("a", root), "configs: {p: {content: super.users=User:a}}\n"), with(node("a", root), "configs: {p: {content: super.users=User:b}}\n"), true,
		},
		"another command": {
			with(node("a", root), node("b", root)+"    command: run --override super.users=User:a\n"),
			with(node("a", root), node("b", root)+"    command: run --override super.users=User:b\n"), true,
		},
	} {
		r := run(t, strings.Fields("brokerlab acls diff --service a"+test.before+test.after)...)
		if got := strings.Contains(r.out+r.errout, "Not compared"); got != test.doubt {
			t.Errorf("%s: the diff has a doubt: %v, want %v\n%s%s", name, got, test.doubt, r.out, r.errout)
		}
	}
}
