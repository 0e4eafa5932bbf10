package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// authorizerProperties returns the properties that turn on the authorizer. The anonymous user is a super user, so a
// plaintext client can manage the ACLs.
func authorizerProperties() []string {
	return []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"}
}

// runAsKafkaScript runs the binary under test through a symlink that is named after one of Kafka's scripts.
func runAsKafkaScript(t *testing.T, name string, args ...string) result {
	t.Helper()
	link := filepath.Join(t.TempDir(), name)
	if err := os.Symlink(binaryPath(t), link); err != nil {
		t.Fatal(err)
	}
	return run(t, "", link, args...)
}

// expect fails t unless the command exited with code and printed all of texts, on either stream.
func (r result) expect(t *testing.T, code int, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(r.stdout+r.stderr, text) {
			t.Errorf("said %q and %q, want %q", r.stdout, r.stderr, text)
		}
	}
	if r.code != code {
		t.Errorf("exit %d, want %d\n%s%s", r.code, code, r.stdout, r.stderr)
	}
}

func TestASymlinkNamedAfterAKafkaScriptActsAsThatScript(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	server := []string{"--bootstrap-server", b.address("PLAINTEXT")}
	for name, same := range map[string]struct{ script, command []string }{
		// The script and the command both fail here, because the broker has no authorizer.
		"kafka-acls.sh":     {[]string{"--list"}, []string{"acls", "--list"}},
		"kafka-configs.sh":  {[]string{"--describe", "--broker", "1", "--all"}, []string{"configs", "--describe", "--broker", "1", "--all"}},
		"kafka-features.sh": {[]string{"describe"}, []string{"features", "describe"}},
	} {
		got := runAsKafkaScript(t, name, append(same.script, server...)...)
		want := brokerlab(t, append(same.command, server...)...)
		if got != want || got.stdout == "" {
			t.Errorf("%s = %+v, want what brokerlab says, %+v", name, got, want)
		}
	}
	runAsKafkaScript(t, "kafka-client-connections.sh", append(server, "--list")...).expect(t, 0, "CONNECTION-ID", "User:ANONYMOUS")
}

func TestScriptsRefuseACommandLineAsKafkaDoes(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"kafka-acls.sh":     "One of --bootstrap-server or --bootstrap-controller must be specified",
		"kafka-configs.sh":  "Command must include exactly one action: --describe, --alter",
		"kafka-features.sh": "Command line error:",
	} {
		r := runAsKafkaScript(t, name, "--command-config", "/dev/null")
		r.expect(t, 1, text)
		if r.stdout != "" {
			t.Errorf("%s printed %q on standard output, want it on standard error", name, r.stdout)
		}
	}
}

// Kafka's tools ignore arguments that belong to no flag, so users often write --cluster kafka-cluster.
func TestACLCommandsAcceptANameAfterTheClusterFlag(t *testing.T) {
	t.Parallel()
	b := startBroker(t, authorizerProperties()...)
	server := []string{"--bootstrap-server", b.address("PLAINTEXT")}
	for _, r := range []result{
		runAsKafkaScript(t, "kafka-acls.sh", append(server, "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--cluster", "kafka-cluster")...),
		brokerlab(t, append([]string{"acls", "--add", "--allow-principal", "User:bob", "--operation", "Describe", "--cluster", "kafka-cluster"}, server...)...),
	} {
		r.expect(t, 0, "ResourcePattern(resourceType=CLUSTER, name=kafka-cluster, patternType=LITERAL)")
	}
	brokerlab(t, "acls", "lnt").expect(t, 2, "unknown command: brokerlab acls lnt: did you mean lint?")
}

func TestACLsAreManagedOverSASLSSLAndSurviveAKill(t *testing.T) {
	t.Parallel()
	b := startBroker(t, authorizerProperties()...)
	root := []string{"--bootstrap-server", b.address("PLAINTEXT")}
	for _, user := range []string{"admin", "bob"} {
		brokerlab(t, append([]string{"configs", "--alter", "--user", user, "--add-config", "SCRAM-SHA-512=[password=" + user + "-secret]"}, root...)...).
			expect(t, 0, "Completed updating config for user "+user+".")
	}
	brokerlab(t, append([]string{"acls", "--add", "--cluster", "--allow-principal", "User:admin", "--allow-host", "127.0.0.0/8", "--operation", "Alter"}, root...)...).
		expect(t, 0, "(principal=User:admin, host=127.0.0.0/8, operation=ALTER, permissionType=ALLOW)")

	acls := func(as string, args ...string) result {
		t.Helper()
		return brokerlab(t, append([]string{"acls", "--bootstrap-server", b.address("SASL_SSL"), "--command-config", as}, args...)...)
	}
	admin := b.scramProperties(t, "admin", "admin-secret")
	rule := []string{"--allow-principal", "User:alice", "--allow-host", "2001:db8::/32", "--operation", "Read", "--topic", "orders"}
	acls(admin, append([]string{"--add"}, rule...)...).expect(t, 0, "host=2001:db8::/32")
	acls(admin, append([]string{"--add"}, rule...)...).expect(t, 0, "already exists.")
	acls(admin, "--list", "--topic", "orders").expect(t, 0, "(principal=User:alice, host=2001:db8::/32, operation=READ, permissionType=ALLOW)")

	b.restart(t)
	explain := func(host string) result {
		t.Helper()
		return brokerlab(t, "acls", "explain", "--bootstrap-server", b.address("SASL_SSL"), "--command-config", admin,
			"--principal", "User:alice", "--host", host, "--operation", "Read", "--topic", "orders")
	}
	explain("2001:db8::7").expect(t, 0, "ALLOWED", "2001:db8:0:0:0:0:0:7, as Kafka prints it")
	explain("10.0.0.7").expect(t, 1, "DENIED", "range of the other address family")

	acls(b.scramProperties(t, "bob", "bob-secret"), "--list").expect(t, 1, "ClusterAuthorizationException")
	acls(b.scramProperties(t, "bob", "wrong"), "--list").expect(t, 1, "invalid credentials with SASL mechanism SCRAM-SHA-512")
	acls(b.clientProperties(t, "SSL", false), "--list").expect(t, 1)

	acls(admin, append([]string{"--remove", "--force"}, rule...)...).expect(t, 0)
	if r := acls(admin, "--list", "--topic", "orders"); r.code != 0 || r.stdout != "" {
		t.Errorf("--list = exit %d %q, want 0 and nothing: the rule was removed", r.code, r.stdout)
	}
}

func TestConfigsSurviveAKill(t *testing.T) {
	t.Parallel()
	needKcat(t)
	b := startBroker(t)
	configs := func(args ...string) result {
		t.Helper()
		return brokerlab(t, append([]string{"configs", "--bootstrap-server", b.address("PLAINTEXT")}, args...)...)
	}
	mustRun(t, "x\n", "kcat", b.kcatArgs("PLAINTEXT", "-P", "-t", "orders")...)
	file := writeFile(t, b.dir, "broker.properties", "max.connections=1000\nnum.io.threads=5\n")
	configs("--alter", "--topic", "orders", "--add-config", "retention.ms=3600000,cleanup.policy=[compact,delete]").
		expect(t, 0, "Completed updating config for topic orders.")
	configs("--alter", "--broker", "1", "--add-config-file", file).expect(t, 0, "Completed updating config for broker 1.")
	configs("--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "max.connections=2000").
		expect(t, 0, "Completed updating default config for brokers in the cluster.")
	configs("--alter", "--user", "alice", "--add-config", "SCRAM-SHA-512=[iterations=8192,password=scram-secret]").expect(t, 0)
	configs("--alter", "--user", "alice", "--client", "app", "--add-config", "consumer_byte_rate=1000000").expect(t, 0)
	configs("--alter", "--broker", "1", "--add-config", "node.id=2").expect(t, 1, "InvalidRequestException: Cannot update these configs dynamically: [node.id]")
	configs("--alter", "--topic", "orders", "--add-config", "retention.ms=abc").expect(t, 1, "InvalidConfigurationException")

	b.restart(t)
	configs("--describe", "--topic", "orders").expect(t, 0, "  retention.ms=3600000 sensitive=false", "  cleanup.policy=compact,delete sensitive=false")
	configs("--describe", "--broker", "1").expect(t, 0, "  num.io.threads=5 ", "DYNAMIC_BROKER_CONFIG:max.connections=1000, DYNAMIC_DEFAULT_BROKER_CONFIG:max.connections=2000")
	configs("--describe", "--user", "alice").expect(t, 0, "SCRAM credential configs for user-principal 'alice' are SCRAM-SHA-512=iterations=8192")
	configs("--describe", "--user", "alice", "--client", "app").expect(t, 0, "consumer_byte_rate=1000000.0")
	features := func() result {
		t.Helper()
		return brokerlab(t, "features", "describe", "--bootstrap-server", b.address("SASL_SSL"), "--command-config", b.scramProperties(t, "alice", "scram-secret"))
	}
	features().expect(t, 0, "metadata.version")

	configs("--alter", "--user", "alice", "--delete-config", "SCRAM-SHA-512").expect(t, 0)
	features().expect(t, 1, "invalid credentials with SASL mechanism SCRAM-SHA-512")
	configs("--alter", "--broker", "1", "--delete-config", "max.connections,num.io.threads").expect(t, 0)
	configs("--describe", "--broker", "1", "--all").expect(t, 0, "  max.connections=2000 ", "  num.io.threads=8 ")
}

func TestAnUpgradeEnablesCIDRRangesAndCannotBeUndone(t *testing.T) {
	t.Parallel()
	b := startBroker(t, append(authorizerProperties(), "metadata.version=4.3-IV0")...)
	features := func(args ...string) result {
		t.Helper()
		return brokerlab(t, append([]string{"features", "--bootstrap-server", b.address("PLAINTEXT")}, args...)...)
	}
	add := func() result {
		t.Helper()
		return brokerlab(t, "acls", "--bootstrap-server", b.address("PLAINTEXT"), "--add", "--allow-principal", "User:alice",
			"--allow-host", "10.0.0.0/8", "--operation", "Read", "--topic", "orders")
	}
	add().expect(t, 1, "UnsupportedVersionException: CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.")
	features("upgrade", "--dry-run", "--release-version", "4.4-IV1").expect(t, 0, "metadata.version can be upgraded to 32.")
	add().expect(t, 1, "UnsupportedVersionException")
	features("upgrade", "--feature", "metadata.version=32").expect(t, 0, "metadata.version was upgraded to 32.")
	add().expect(t, 0)

	b.restart(t)
	features("describe").expect(t, 0, "FinalizedVersionLevel: 4.4-IV1")
	for _, mode := range [][]string{nil, {"--unsafe"}} {
		features(append([]string{"downgrade", "--feature", "metadata.version=31"}, mode...)...).
			expect(t, 1, "Could not downgrade metadata.version to 31.", "1 out of 1 operation(s) failed.")
	}
	features("upgrade", "--feature", "metadata.version=34").expect(t, 1, "Local controller 1 only supports versions 7-33")
}

// A Fetch response with an authorization error must have empty records and not null ones, because null records send
// librdkafka into a loop.
func TestADeniedConsumerGetsAnErrorAndExits(t *testing.T) {
	t.Parallel()
	needKcat(t)
	b := startBroker(t, authorizerProperties()...)
	mustRun(t, "x\n", "kcat", b.kcatArgs("PLAINTEXT", "-P", "-t", "orders")...)
	brokerlab(t, "acls", "--bootstrap-server", b.address("PLAINTEXT"), "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--topic", "orders").
		expect(t, 0)
		// These are arguments for timeout(1), which stops a looping kcat after 20 seconds.
	args := append([]string{"20", "kcat"}, b.kcatArgs("SASL_SSL", "-C", "-t", "orders", "-o", "beginning", "-e")...)
	run(t, "", "timeout", args...).expect(t, 1, "Broker: Topic authorization failed")
	brokerlab(t, "acls", "--bootstrap-server", b.address("PLAINTEXT"), "--add", "--allow-principal", "User:alice", "--operation", "Read", "--topic", "orders").
		expect(t, 0)
	run(t, "", "timeout", args...).expect(t, 0, "x\n")
}
