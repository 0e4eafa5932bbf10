package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// inspectedLab has a cluster of two brokers with only SASL_SSL and an authorizer, and standalone brokers: one with only SSL,
// one that allows one connection per address, and one whose super user is not a user of the lab.
const inspectedLab = `
brokers: 2
defaults:
  broker:
    listeners: ["SASL_SSL://:9095"]
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}
nodes:
  tls: {kind: broker, listeners: ["SSL://:9093"], addresses: 10.9.0.1}
  single: {kind: broker, config: {max.connections.per.ip: 1}}
  locked: {kind: broker, config: {super.users: "User:nobody"}}
subnets:
  office: {cidr: 10.1.0.0/24}
`

func TestConnectionsAndLimitsQueryALabFromTheHost(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	name := fmt.Sprintf("inspect%d", os.Getpid())
	file := harness.WriteFile(t, t.TempDir(), "lab.yaml", "name: "+name+inspectedLab)
	t.Cleanup(func() { harness.Brokerlab(t, "lab", "down", name) })
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "up", file)
	check := func(command string, code int, want string) {
		t.Helper()
		r := harness.Brokerlab(t, append(strings.Fields(command), "--lab", name)...)
		if r.Code != code || !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Errorf("%s = exit %d\n%s%swant %d and %q", command, r.Code, r.Stdout, r.Stderr, code, want)
		}
	}

	var limits struct{ Brokers []struct{ NodeID int } }
	out := harness.MustRun(t, "", harness.BinaryPath(t), "limits", "show", "--lab", file, "--node", "broker1,broker2", "--format", "json")
	if err := json.Unmarshal([]byte(out), &limits); err != nil || !slices.Equal(limits.Brokers, []struct{ NodeID int }{{1}, {2}}) {
		t.Errorf("limits show = %s, %v, want brokers 1 and 2", out, err)
	}
	check("connections list --node broker2", 0, "User:admin")
	check("connections list --node tls", 0, "10.9.0.1")
	check("connections timeline --node tls --listener SSL", 0, "User:admin")
	check("connections watch --node tls --count 1", 0, "connections=")
	check("connections clients --node tls", 0, "on 1 broker")
	check("connections close --node tls --client-address 10.1.0.0/24", 0, "no connection matches")
	check("limits watch --node tls --count 1", 0, "listener=SSL")

	check("acls --node broker1 --add --allow-principal User:alice --operation Read --topic orders", 0, "Adding ACLs")
	check("acls export --node broker2 --to jsonl", 0, "User:alice")
	check("acls lint --node tls", 0, "in 0 ACLs") // another cluster
	check("acls explain --node broker1 --principal User:admin --host 10.1.0.1 --operation Write --topic t", 0, "SuperUser")
	check("configs --node tls --describe --entity-type brokers", 0, "Dynamic configs")
	check("features describe --node tls", 0, "metadata.version")
	check("cluster show --node broker1", 0, "broker2:9095")
	check("kernel reconcile --node tls", 0, "SSL")
	check("acls --list", 2, "different clusters")
	check("acls --list --node 77", 2, `no broker "77"`)
	check("check --node tls --principal User:alice "+file, 2, "needs its --command-config") // it would log in as the super user

	check("connections list", 2, "different clusters")
	check("connections list --node nosuch", 2, `no broker "nosuch"`)
	check("connections list --node tls --listener NOPE", 2, `unknown listener "NOPE": the listeners are SSL`)
	check("limits watch --node tls --listener NOPE", 2, `unknown listener "NOPE"`)
	check("limits show --node locked", 1, "CLUSTER_AUTHORIZATION_FAILED")
	check("limits show --node locked", 1, "listener SASL_SSL as User:admin (--command-config")
	check("limits show --node tls --command-config /run/brokerlab/"+name+"/properties/ssl/alice.properties", 1, "CLUSTER_AUTHORIZATION_FAILED")

	check("limits show --node single", 0, "max.connections.per.ip")
	if r := harness.Brokerlab(t, "limits", "show", "--lab", name, "--node", "tls,7"); r.Code != 1 || strings.Contains(r.Stderr, "credentials") {
		t.Errorf("limits show --node 7 = exit %d %q, want 1 and nothing about credentials", r.Code, r.Stderr)
	}

	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "stop", name, "broker1")
	check("connections list --node broker2", 0, "User:admin")
	check("connections list --node broker1,broker2", 1, "broker 1")
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "stop", name, "tls")
	check("limits show --node tls", 1, "tls: stopped")
}

func TestTheLabFlagRejectsInvalidUseAndNeedsRoot(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"connections list --lab x --bootstrap-server 127.0.0.1:1":   "cannot be used together",
		"limits show --node broker1 --bootstrap-server 127.0.0.1:1": "node names need --lab",
		"limits show":             "--bootstrap-server or --lab is required",
		"connections list --lab=": "needs the name or file",
	} {
		if r := harness.Brokerlab(t, strings.Fields(command)...); r.Code != 2 || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s = exit %d %q, want 2 and %q", command, r.Code, r.Stderr, want)
		}
	}
	binary, err := os.Open(harness.BinaryPath(t)) // another user may not be allowed to enter its directory
	if err != nil {
		t.Fatal(err)
	}
	defer binary.Close()
	cmd := exec.CommandContext(t.Context(), "/proc/self/fd/3", "connections", "list", "--lab", "x")
	cmd.ExtraFiles, cmd.Dir = []*os.File{binary}, "/"
	if os.Geteuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	out, err := cmd.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 1 || !strings.Contains(string(out), "sudo") {
		t.Errorf("--lab without root = %v %q, want exit 1 and a hint at sudo", err, out)
	}
}
