package reproduce

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// commandResult holds the output and the exit status of a finished command.
type commandResult struct {
	stdout, stderr string
	*os.ProcessState
}

// run runs a command and returns its output and exit status. It fails the test only if the command cannot be started.
func run(tb testing.TB, name string, args ...string) commandResult {
	tb.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		tb.Fatal(err)
	}
	return commandResult{stdout.String(), stderr.String(), cmd.ProcessState}
}

func binaryPath(tb testing.TB) string {
	tb.Helper()
	path, err := stage.Binary(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	return path
}

// mustRun is like run, and also fails the test unless the exit status is 0.
func mustRun(tb testing.TB, name string, args ...string) commandResult {
	tb.Helper()
	r := run(tb, name, args...)
	if r.ExitCode() != 0 {
		tb.Fatalf("%s %s: exit %d\n%.3000s\n%s", name, strings.Join(args, " "), r.ExitCode(), r.stdout, r.stderr)
	}
	return r
}

func writeTo(tb testing.TB, dir, name, text string) string {
	tb.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

// uniqueLab returns a lab name that no other test has, and removes that lab after the test.
func uniqueLab(tb testing.TB, name string) string {
	tb.Helper()
	testenv.NeedRoot(tb)
	name = fmt.Sprintf("%s-%d", name, os.Getpid())
	tb.Cleanup(func() {
		if err := netlab.Down(context.WithoutCancel(tb.Context()), name, netlab.Options{}); err != nil && !errors.Is(err, netlab.ErrNoLab) {
			tb.Error(err)
		}
	})
	return name
}

// inputs are the files of one run of lab init.
type inputs struct{ acls, properties, lab string }

// initLab runs "brokerlab lab init" on the given ACLs and server.properties text. It writes the ACLs as kafka-acls.sh
// lists them.
func initLab(tb testing.TB, name string, acls []acl.Binding, properties string, flags ...string) inputs {
	tb.Helper()
	var listing bytes.Buffer
	if err := aclfile.Write(&listing, aclfile.KafkaACLs, acls); err != nil {
		tb.Fatal(err)
	}
	dir := tb.TempDir()
	in := inputs{
		acls:       writeTo(tb, dir, "acls.txt", listing.String()),
		properties: writeTo(tb, dir, "server.properties", properties),
		lab:        filepath.Join(dir, uniqueLab(tb, name)+".yaml"),
	}
	args := []string{"lab", "init", "--acls", in.acls, "--properties", in.properties, "-o", in.lab}
	mustRun(tb, binaryPath(tb), append(args, flags...)...)
	return in
}

// checkOutput is the JSON output of brokerlab check.
type checkOutput struct {
	Target   string
	Results  []Result
	Coverage Coverage
}

// checkLab runs "brokerlab check", and fails the test unless every decision was proven as expected.
func checkLab(tb testing.TB, path string, flags ...string) checkOutput {
	tb.Helper()
	return checkLabWithStatus(tb, 0, path, flags...)
}

func checkLabWithStatus(tb testing.TB, status int, path string, flags ...string) checkOutput {
	tb.Helper()
	r := run(tb, binaryPath(tb), append([]string{"check", path, "--format", "json"}, flags...)...)
	var doc checkOutput
	if err := json.Unmarshal([]byte(r.stdout), &doc); err != nil {
		tb.Fatalf("check: exit %d: %s", r.ExitCode(), r.stderr)
	}
	requireAllPassed(tb, doc.Target, doc.Results)
	if r.ExitCode() != status {
		tb.Errorf("check: exit %d, want %d: %s", r.ExitCode(), status, r.stderr)
	}
	return doc
}

// requireAllPassed fails the test if there are no results, or if any result did not pass. It reports at most 20
// results.
func requireAllPassed(tb testing.TB, target string, results []Result) {
	tb.Helper()
	reported := 0
	for i := range results {
		if r := &results[i]; r.Outcome != outcome.Passed && reported < 20 {
			reported++
			tb.Errorf("%s: %s on listener %s: %s: expected %s by %s, seen %q: %s", target, r, r.Listener, r.Outcome, r.Expected, r.Rule, r.Seen, r.Why)
		}
	}
	if len(results) == 0 {
		tb.Errorf("%s: no results", target)
	}
}

const productionProperties = `listeners=CLIENTS://:9094,MACHINES://:9095
listener.security.protocol.map=CLIENTS:SASL_SSL,MACHINES:SSL
ssl.client.auth=required
sasl.enabled.mechanisms=SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:kafka
`

// everyOperation returns ACLs for each operation on each kind of pattern: an ALLOW for one principal, and for another
// principal a DENY together with a wider ALLOW.
func everyOperation() []acl.Binding {
	var acls []acl.Binding
	for _, pattern := range []acl.Pattern{
		{Type: acl.Topic, Name: "orders", Kind: acl.Literal},
		{Type: acl.Topic, Name: "__consumer_offsets", Kind: acl.Literal},
		{Type: acl.Topic, Name: "audit-", Kind: acl.Prefixed},
		{Type: acl.Topic, Name: "*", Kind: acl.Literal},
		{Type: acl.Group, Name: "a group", Kind: acl.Literal},
		{Type: acl.TransactionalID, Name: "tx", Kind: acl.Prefixed},
		{Type: acl.Cluster, Name: acl.ClusterName, Kind: acl.Literal},
	} {
		for _, op := range append(observableOperations(pattern.Type), acl.All) {
			allowed, denied := fmt.Sprint("User:allowed", len(acls)), fmt.Sprint("User:CN=denied", len(acls))
			acls = append(acls,
				acl.Binding{Pattern: pattern, Principal: allowed, Host: "10.1.0.0/24", Operation: op, Permission: acl.Allow},
				acl.Binding{Pattern: pattern, Principal: denied, Host: "2001:db8:1::/64", Operation: op, Permission: acl.Deny},
				acl.Binding{Pattern: pattern, Principal: denied, Host: "*", Operation: acl.All, Permission: acl.Allow})
		}
	}
	// Add the ACLs of kafka-acls.sh --producer --idempotent, and CREATE both on all topics and on the cluster.
	for _, op := range []acl.Operation{acl.IdempotentWrite, acl.Create} {
		acls = append(acls, allowOn(acl.Cluster, acl.ClusterName, "User:producer", op))
	}
	return append(acls, allowOn(acl.Topic, "orders", "User:producer", acl.Write), allowOn(acl.Topic, "*", "User:producer", acl.Create))
}

func exercisesAll(t *testing.T, acls []acl.Binding, properties, target string) {
	t.Helper()
	in := initLab(t, "all-"+target, acls, properties, "--kafka-version", "4.4")
	c := checkLab(t, in.lab, "--target", target, "--require-coverage").Coverage
	if c.Exercised != len(acls) || c.ACLs != len(acls) {
		t.Errorf("%s, want all %d: %.5v", c, len(acls), c.NotExercised)
	}
}

func TestEveryOperationIsExercised(t *testing.T) {
	exercisesAll(t, everyOperation(), productionProperties, "broker")
}

func TestLongEveryOperationIsExercisedOnKafka(t *testing.T) {
	testenv.Long(t, "starts Kafka")
	testkafka.Need(t, kafkahome.Default)
	exercisesAll(t, everyOperation(), productionProperties, "kafka")
}

func TestLongAProductionDumpIsExercised(t *testing.T) {
	testenv.Long(t, "checks 5,000 ACLs on brokerlab and on Kafka")
	for _, target := range []string{"broker", "kafka"} {
		t.Run(target, func(t *testing.T) {
			if target == "kafka" {
				testkafka.Need(t, kafkahome.Default)
			}
			exercisesAll(t, companyACLs(5000), productionProperties, target)
		})
	}
}

func TestKerberosPrincipalsLogInByPassword(t *testing.T) {
	var acls []acl.Binding
	for _, name := range []string{"etl/worker1@EXAMPLE.COM", "ann@example.com", strings.Repeat("long-", 20), "Zoë", `a "b\c`, "anonymous", "1:2+3=4"} {
		acls = append(acls, allowOn(acl.Topic, "orders", "User:"+name, acl.Read))
	}
	exercisesAll(t, acls, "listeners=SASL_SSL://:9093\nsasl.enabled.mechanisms=GSSAPI,OAUTHBEARER\nlistener.name.sasl_ssl.ssl.client.auth=required\nsuper.users=User:Zo\\u00eb2\n"+
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n", "broker")
}

func TestOmittedACLsStillCloseTheirResource(t *testing.T) {
	ranged := allowOn(acl.Topic, "orders", "User:ann", acl.Read)
	ranged.Host = "10.0.0.0/8"
	in := initLab(t, "omitted", []acl.Binding{ranged}, productionProperties+"allow.everyone.if.no.acl.found=true\ninter.broker.protocol.version=3.7\n")
	doc := checkLabWithStatus(t, 2, in.lab) // its only ACL cannot be exercised
	seen := map[string]string{}
	for _, r := range doc.Results {
		if r.Operation == "READ" && r.Principal != "User:kafka" {
			seen[r.Resource] = r.Seen
		}
	}
	if seen["Topic:orders"] != "deny" || seen["Topic:unnamed"] != "allow" {
		t.Errorf("READ = %v, want orders denied and other topics allowed", seen)
	}
	if c := doc.Coverage; c.Exercised != 0 || c.ACLs != 1 || !strings.Contains(c.NotExercised[0].Reason, "before Kafka 4.4") {
		t.Errorf("coverage = %+v, want the CIDR ACL named as having no effect", c)
	}
}

func TestADenialThatKafkaBypassesNeverPasses(t *testing.T) {
	acls := []acl.Binding{allowOn(acl.Cluster, acl.ClusterName, "User:ops", acl.Create), allowOn(acl.Topic, "pay", "User:ops", acl.Describe), deny(allowOn(acl.Topic, "pay", "User:ops", acl.Create))}
	in := initLab(t, "bypass", acls, productionProperties)
	text := string(must(os.ReadFile(in.lab))(t))
	for expected, want := range map[string]outcome.Outcome{"deny": outcome.Inconclusive, "allow": outcome.Passed} {
		writeTo(t, "", in.lab, text+"  - {principal: 'User:ops', from: 203.0.113.1, resource: 'Topic:pay', operations: {CREATE: "+expected+"}}\n")
		var doc checkOutput
		r := run(t, binaryPath(t), "check", in.lab, "--format", "json")
		if err := json.Unmarshal([]byte(r.stdout), &doc); err != nil {
			t.Fatal(err)
		}
		if passes := r.ExitCode() == 0; passes != (want == outcome.Passed) {
			t.Errorf("CREATE expected as %s: exit %d, want the status of %s", expected, r.ExitCode(), want)
		}
		if last := doc.Results[len(doc.Results)-1]; last.Outcome != want || doc.Coverage.Exercised != 2 {
			t.Errorf("CREATE expected as %s: %+v, %s, want %s and the DENY not exercised", expected, last, doc.Coverage, want)
		}
	}
	r := run(t, binaryPath(t), "acls", "explain", in.acls, "--principal", "User:ops", "--host", "10.0.0.1", "--operation", "Create", "--topic", "pay")
	if !strings.Contains(r.stdout, "still succeeds: CREATE on the cluster") {
		t.Errorf("explain = %d, %s, want a note about the cluster's ACL", r.ExitCode(), r.stdout)
	}
}

func TestADenialOfDeleteIsInconclusiveBesideAllOnTheCluster(t *testing.T) {
	acls := []acl.Binding{allowOn(acl.Cluster, acl.ClusterName, "User:ops", acl.All), deny(allowOn(acl.Topic, "pay", "User:ops", acl.Delete))}
	in := initLab(t, "deletion", acls, productionProperties)
	const row = "  - {principal: 'User:ops', from: 203.0.113.1, resource: 'Topic:pay', operations: {DELETE: deny}}\n"
	writeTo(t, "", in.lab, string(must(os.ReadFile(in.lab))(t))+row)
	var doc checkOutput
	if err := json.Unmarshal([]byte(run(t, binaryPath(t), "check", in.lab, "--format", "json").stdout), &doc); err != nil {
		t.Fatal(err)
	}
	if last := doc.Results[len(doc.Results)-1]; last.Outcome != outcome.Inconclusive || doc.Coverage.Exercised != 1 {
		t.Errorf("check = %+v, %s, want inconclusive and the DENY not exercised", last, doc.Coverage)
	}
}
