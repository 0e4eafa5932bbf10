package lab

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// runAsKafkaScript runs the binary under test through a symlink that is named after one of Kafka's scripts.
func runAsKafkaScript(t *testing.T, name string, args ...string) harness.Result {
	t.Helper()
	link := filepath.Join(t.TempDir(), name)
	if err := os.Symlink(harness.BinaryPath(t), link); err != nil {
		t.Fatal(err)
	}
	return harness.Run(t, "", link, args...)
}

func TestASymlinkNamedAfterAKafkaScriptActsAsThatScript(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t)
	server := []string{"--bootstrap-server", b.Address("PLAINTEXT")}
	for name, same := range map[string]struct{ script, command []string }{
		// The script and the command both fail here, because the broker has no authorizer.
		"kafka-acls.sh":     {[]string{"--list"}, []string{"acls", "--list"}},
		"kafka-configs.sh":  {[]string{"--describe", "--broker", "1", "--all"}, []string{"configs", "--describe", "--broker", "1", "--all"}},
		"kafka-features.sh": {[]string{"describe"}, []string{"features", "describe"}},
	} {
		got := runAsKafkaScript(t, name, append(same.script, server...)...)
		want := harness.Brokerlab(t, append(same.command, server...)...)
		if got != want || got.Stdout == "" {
			t.Errorf("%s = %+v, want what brokerlab says, %+v", name, got, want)
		}
	}
	runAsKafkaScript(t, "kafka-client-connections.sh", append(server, "--list")...).Expect(t, 0, "CONNECTION-ID", "User:ANONYMOUS")
}

func TestScriptsRefuseACommandLineAsKafkaDoes(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"kafka-acls.sh":     "One of --bootstrap-server or --bootstrap-controller must be specified",
		"kafka-configs.sh":  "Command must include exactly one action: --describe, --alter",
		"kafka-features.sh": "Command line error:",
	} {
		r := runAsKafkaScript(t, name, "--command-config", "/dev/null")
		r.Expect(t, 1, text)
		if r.Stdout != "" {
			t.Errorf("%s printed %q on standard output, want it on standard error", name, r.Stdout)
		}
	}
}

// Kafka's tools ignore arguments that belong to no flag, so users often write --cluster kafka-cluster.
func TestACLCommandsAcceptANameAfterTheClusterFlag(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t, harness.AuthorizerProperties()...)
	server := []string{"--bootstrap-server", b.Address("PLAINTEXT")}
	for _, r := range []harness.Result{
		runAsKafkaScript(t, "kafka-acls.sh", append(server, "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--cluster", "kafka-cluster")...),
		harness.Brokerlab(t, append([]string{"acls", "--add", "--allow-principal", "User:bob", "--operation", "Describe", "--cluster", "kafka-cluster"}, server...)...),
	} {
		r.Expect(t, 0, "ResourcePattern(resourceType=CLUSTER, name=kafka-cluster, patternType=LITERAL)")
	}
	harness.Brokerlab(t, "acls", "lnt").Expect(t, 2, "unknown command: brokerlab acls lnt: did you mean lint?")
}

func TestACLsAreManagedOverSASLSSLAndSurviveAKill(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t, harness.AuthorizerProperties()...)
	root := []string{"--bootstrap-server", b.Address("PLAINTEXT")}
	for _, user := range []string{"admin", "bob"} {
		harness.Brokerlab(t, append([]string{"configs", "--alter", "--user", user, "--add-config", "SCRAM-SHA-512=[password=" + user + "-secret]"}, root...)...).
			Expect(t, 0, "Completed updating config for user "+user+".")
	}
	harness.Brokerlab(t, append([]string{"acls", "--add", "--cluster", "--allow-principal", "User:admin", "--allow-host", "127.0.0.0/8", "--operation", "Alter"}, root...)...).
		Expect(t, 0, "(principal=User:admin, host=127.0.0.0/8, operation=ALTER, permissionType=ALLOW)")

	acls := func(as string, args ...string) harness.Result {
		t.Helper()
		return harness.Brokerlab(t, append([]string{"acls", "--bootstrap-server", b.Address("SASL_SSL"), "--command-config", as}, args...)...)
	}
	admin := b.SCRAMProperties(t, "admin", "admin-secret")
	rule := []string{"--allow-principal", "User:alice", "--allow-host", "2001:db8::/32", "--operation", "Read", "--topic", "orders"}
	acls(admin, append([]string{"--add"}, rule...)...).Expect(t, 0, "host=2001:db8::/32")
	acls(admin, append([]string{"--add"}, rule...)...).Expect(t, 0, "already exists.")
	acls(admin, "--list", "--topic", "orders").Expect(t, 0, "(principal=User:alice, host=2001:db8::/32, operation=READ, permissionType=ALLOW)")

	b.Restart(t)
	explain := func(host string) harness.Result {
		t.Helper()
		return harness.Brokerlab(t, "acls", "explain", "--bootstrap-server", b.Address("SASL_SSL"), "--command-config", admin,
			"--principal", "User:alice", "--host", host, "--operation", "Read", "--topic", "orders")
	}
	explain("2001:db8::7").Expect(t, 0, "ALLOWED", "2001:db8:0:0:0:0:0:7, as Kafka prints it")
	explain("10.0.0.7").Expect(t, 1, "DENIED", "range of the other address family")

	acls(b.SCRAMProperties(t, "bob", "bob-secret"), "--list").Expect(t, 1, "ClusterAuthorizationException")
	acls(b.SCRAMProperties(t, "bob", "wrong"), "--list").Expect(t, 1, "invalid credentials with SASL mechanism SCRAM-SHA-512")
	acls(b.ClientProperties(t, "SSL", false), "--list").Expect(t, 1)

	acls(admin, append([]string{"--remove", "--force"}, rule...)...).Expect(t, 0)
	if r := acls(admin, "--list", "--topic", "orders"); r.Code != 0 || r.Stdout != "" {
		t.Errorf("--list = exit %d %q, want 0 and nothing: the rule was removed", r.Code, r.Stdout)
	}
}

func TestConfigsSurviveAKill(t *testing.T) {
	t.Parallel()
	harness.NeedKcat(t)
	b := harness.StartBroker(t)
	configs := func(args ...string) harness.Result {
		t.Helper()
		return harness.Brokerlab(t, append([]string{"configs", "--bootstrap-server", b.Address("PLAINTEXT")}, args...)...)
	}
	harness.MustRun(t, "x\n", "kcat", b.KcatArgs("PLAINTEXT", "-P", "-t", "orders")...)
	file := harness.WriteFile(t, b.Dir, "broker.properties", "max.connections=1000\nnum.io.threads=5\n")
	configs("--alter", "--topic", "orders", "--add-config", "retention.ms=3600000,cleanup.policy=[compact,delete]").
		Expect(t, 0, "Completed updating config for topic orders.")
	configs("--alter", "--broker", "1", "--add-config-file", file).Expect(t, 0, "Completed updating config for broker 1.")
	configs("--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "max.connections=2000").
		Expect(t, 0, "Completed updating default config for brokers in the cluster.")
	configs("--alter", "--user", "alice", "--add-config", "SCRAM-SHA-512=[iterations=8192,password=scram-secret]").Expect(t, 0)
	configs("--alter", "--user", "alice", "--client", "app", "--add-config", "consumer_byte_rate=1000000").Expect(t, 0)
	configs("--alter", "--broker", "1", "--add-config", "node.id=2").Expect(t, 1, "InvalidRequestException: Cannot update these configs dynamically: [node.id]")
	configs("--alter", "--topic", "orders", "--add-config", "retention.ms=abc").Expect(t, 1, "InvalidConfigurationException")

	b.Restart(t)
	configs("--describe", "--topic", "orders").Expect(t, 0, "  retention.ms=3600000 sensitive=false", "  cleanup.policy=compact,delete sensitive=false")
	configs("--describe", "--broker", "1").Expect(t, 0, "  num.io.threads=5 ", "DYNAMIC_BROKER_CONFIG:max.connections=1000, DYNAMIC_DEFAULT_BROKER_CONFIG:max.connections=2000")
	configs("--describe", "--user", "alice").Expect(t, 0, "SCRAM credential configs for user-principal 'alice' are SCRAM-SHA-512=iterations=8192")
	configs("--describe", "--user", "alice", "--client", "app").Expect(t, 0, "consumer_byte_rate=1000000.0")
	features := func() harness.Result {
		t.Helper()
		return harness.Brokerlab(t, "features", "describe", "--bootstrap-server", b.Address("SASL_SSL"), "--command-config", b.SCRAMProperties(t, "alice", "scram-secret"))
	}
	features().Expect(t, 0, "metadata.version")

	configs("--alter", "--user", "alice", "--delete-config", "SCRAM-SHA-512").Expect(t, 0)
	features().Expect(t, 1, "invalid credentials with SASL mechanism SCRAM-SHA-512")
	configs("--alter", "--broker", "1", "--delete-config", "max.connections,num.io.threads").Expect(t, 0)
	configs("--describe", "--broker", "1", "--all").Expect(t, 0, "  max.connections=2000 ", "  num.io.threads=8 ")
}

func TestAnUpgradeEnablesCIDRRangesAndCannotBeUndone(t *testing.T) {
	t.Parallel()
	b := harness.StartBroker(t, append(harness.AuthorizerProperties(), "metadata.version=4.3-IV0")...)
	features := func(args ...string) harness.Result {
		t.Helper()
		return harness.Brokerlab(t, append([]string{"features", "--bootstrap-server", b.Address("PLAINTEXT")}, args...)...)
	}
	add := func() harness.Result {
		t.Helper()
		return harness.Brokerlab(t, "acls", "--bootstrap-server", b.Address("PLAINTEXT"), "--add", "--allow-principal", "User:alice",
			"--allow-host", "10.0.0.0/8", "--operation", "Read", "--topic", "orders")
	}
	add().Expect(t, 1, "UnsupportedVersionException: CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.")
	features("upgrade", "--dry-run", "--release-version", "4.4-IV1").Expect(t, 0, "metadata.version can be upgraded to 32.")
	add().Expect(t, 1, "UnsupportedVersionException")
	features("upgrade", "--feature", "metadata.version=32").Expect(t, 0, "metadata.version was upgraded to 32.")
	add().Expect(t, 0)

	b.Restart(t)
	features("describe").Expect(t, 0, "FinalizedVersionLevel: 4.4-IV1")
	for _, mode := range [][]string{nil, {"--unsafe"}} {
		features(append([]string{"downgrade", "--feature", "metadata.version=31"}, mode...)...).
			Expect(t, 1, "Could not downgrade metadata.version to 31.", "1 out of 1 operation(s) failed.")
	}
	features("upgrade", "--feature", "metadata.version=34").Expect(t, 1, "Local controller 1 only supports versions 7-33")
}

// A Fetch response with an authorization error must have empty records and not null ones, because null records send
// librdkafka into a loop.
func TestADeniedConsumerGetsAnErrorAndExits(t *testing.T) {
	t.Parallel()
	harness.NeedKcat(t)
	b := harness.StartBroker(t, harness.AuthorizerProperties()...)
	harness.MustRun(t, "x\n", "kcat", b.KcatArgs("PLAINTEXT", "-P", "-t", "orders")...)
	harness.Brokerlab(t, "acls", "--bootstrap-server", b.Address("PLAINTEXT"), "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--topic", "orders").
		Expect(t, 0)
		// These are arguments for timeout(1), which stops a looping kcat after 20 seconds.
	args := append([]string{"20", "kcat"}, b.KcatArgs("SASL_SSL", "-C", "-t", "orders", "-o", "beginning", "-e")...)
	harness.Run(t, "", "timeout", args...).Expect(t, 1, "Broker: Topic authorization failed")
	harness.Brokerlab(t, "acls", "--bootstrap-server", b.Address("PLAINTEXT"), "--add", "--allow-principal", "User:alice", "--operation", "Read", "--topic", "orders").
		Expect(t, 0)
	harness.Run(t, "", "timeout", args...).Expect(t, 0, "x\n")
}
