package command

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/acls"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

const aclCSVHeader = "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host"

func fileOfLines(t *testing.T, name string, lines ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// checkACLCommand runs an acls command. Its output, however it is wrapped, must have each text, and none of those that start with "!".
func checkACLCommand(t *testing.T, line string, status int, texts ...string) {
	t.Helper()
	code, out, errs := runBrokerlab(t, append([]string{"acls"}, strings.Fields(line)...)...)
	if code != status {
		t.Errorf("%s: status %d, want %d\n%s%s", line, code, status, out, errs)
	}
	flat := strings.Join(strings.Fields(out+errs), " ")
	for _, text := range texts {
		if words, absent := strings.CutPrefix(text, "!"); strings.Contains(flat, words) == absent {
			t.Errorf("%s: has %q: %t\n%s%s", line, words, absent, out, errs)
		}
	}
	for row := range strings.Lines(out) {
		if !strings.Contains(line, "json") && utf8.RuneCountInString(row) > textfmt.HelpWidth+1 {
			t.Errorf("%s: line is too wide: %s", line, row)
		}
	}
}

func cidrDenyFile(t *testing.T) string {
	t.Helper()
	return fileOfLines(t, "acls.csv", aclCSVHeader, "User:bob,Topic,LITERAL,orders,Write,Allow,*", "User:bob,Topic,LITERAL,orders,Write,Deny,10.20.99.0/24")
}

func TestExplainNamesTheVersionWhenACIDRHostDecides(t *testing.T) {
	t.Parallel()
	explain := "explain " + cidrDenyFile(t) + " --principal User:bob --operation Write --topic orders --host "
	old := fileOfLines(t, "server.properties", "inter.broker.protocol.version=3.7")
	checkACLCommand(t, explain+"10.20.99.1", 2, "DENIED", "--kafka-version", "before 4.4 ALLOWED by ALLOW User:bob from *")
	checkACLCommand(t, explain+"10.20.99.1 --kafka-version 4.4", 1, "Kafka 4.4 (from --kafka-version)", "!before 4.4")
	checkACLCommand(t, explain+"10.20.99.1 --kafka-version 4.3.0", 0, "CIDR hosts match nobody", "from 4.4 DENIED by DENY", "diff --upgrade", "!(no match")
	checkACLCommand(t, explain+"10.20.99.1 --properties "+old, 0, "Kafka 3.7 (from inter.broker.protocol.version)")
	checkACLCommand(t, explain+"10.20.99.1 --set zookeeper.connect=zk:2181", 0, "before 4.0")
	checkACLCommand(t, explain+"10.20.1.1", 0, "!version")
	checkACLCommand(t, explain+"10.20.99.1 --format json", 2, `"known": false`, `"before44": { "allowed": true`)
	checkACLCommand(t, explain+"10.20.99.1 --format json --kafka-version 3.9", 0, `"cidr": false`, `"from44": { "allowed": false`)
	checkACLCommand(t, explain+"10.20.99.1 --kafka-version 7.6", 2, "Confluent")
}

func TestExplainBatchUsesEachRowsListener(t *testing.T) {
	t.Parallel()
	explain := "explain " + fileOfLines(t, "acls.csv", aclCSVHeader, "User:ann,Topic,LITERAL,t,Read,Allow,*") + " --properties " +
		fileOfLines(t, "server.properties", "listeners=A://:1,B://:2", "listener.security.protocol.map=A:SSL,B:SSL",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"listener.name.a.ssl.client.auth=required", "listener.name.a.ssl.principal.mapping.rules=RULE:^CN=([^,]*).*$/$1/") + " --batch "
	const header = "principal,host,operation,resourceType,resourceName"
	batch := fileOfLines(t, "batch.csv", header+",listener", `"CN=ann, O=x",::1,Read,Topic,t,A`, `"CN=ann, O=x",::1,Read,Topic,t,`)
	code, out, errs := runBrokerlab(t, strings.Fields("acls "+explain+batch+" --listener b --format json")...)
	var answers []acls.JSONExplanation
	if err := json.Unmarshal([]byte(out), &answers); err != nil || code != 1 || len(answers) != 2 {
		t.Fatalf("status %d, %v\n%s%s", code, err, out, errs)
	}
	for i, want := range []string{"A CN=ann,O=x User:ann true", "B CN=ann,O=x User:ANONYMOUS false"} {
		if a := answers[i]; fmt.Sprintf("%s %s %s %t", a.Listener, a.Subject, a.Principal, a.Allowed) != want {
			t.Errorf("answer %d = %+v, want %s", i, a, want)
		}
	}
	checkACLCommand(t, explain+batch+" --listener B", 1, "listener: A", "gets the principal User:ANONYMOUS")
	checkACLCommand(t, explain+batch, 2, "batch.csv:3: ", "--listener", "ALLOWED")
	checkACLCommand(t, explain+fileOfLines(t, "b.csv", header+",listener", "User:ann,::1,Read,Topic,t,B"), 2, `b.csv:2: no client is "User:ann"`)
	checkACLCommand(t, explain+fileOfLines(t, "b.csv", header+",listner", "User:ann,::1,Read,Topic,t,B"), 2, `unknown column "listner"`)
	checkACLCommand(t, explain+fileOfLines(t, "b.csv", header), 2, "no requests")
}

func TestExplainDoesNotGuessAProvidersValue(t *testing.T) {
	t.Parallel()
	explain := "explain " + cidrDenyFile(t) + " --principal User:alice --host ::1 --operation Write --topic orders --properties " +
		fileOfLines(t, "server.properties", "super.users=User:${env:BOSS}")
	checkACLCommand(t, explain, 2, "--set super.users=")
	checkACLCommand(t, explain+" --set super.users=User:alice", 0, "SuperUser")
}

func TestLintFailsForCIDRHostsBeforeKafka44(t *testing.T) {
	t.Parallel()
	lint := "lint " + cidrDenyFile(t)
	checkACLCommand(t, lint, 2, "--kafka-version")
	checkACLCommand(t, lint+" --kafka-version 4.4", 0)
	checkACLCommand(t, lint+" --format json", 2, "[]", "--kafka-version")
	checkACLCommand(t, lint+" --kafka-version 4.3", 1, "range-inactive", "this DENY denies nothing", "diff --upgrade")
}

func TestLintRemarkDoesNotFail(t *testing.T) {
	t.Parallel()
	lint := "lint " + fileOfLines(t, "acls.csv", aclCSVHeader, "User:a,Topic,LITERAL,t,Write,Allow,*", "User:a,Topic,LITERAL,t,Describe,Allow,*")
	checkACLCommand(t, lint, 0, "remark", "Findings: 0 in 2 ACLs.", "!remove it")
	checkACLCommand(t, lint+" --format json", 0, `"remark": true`)
}

func TestLintTextShowsAFewFindingsOfEachKind(t *testing.T) {
	testenv.SkipUnderRace(t, "it computes much")
	t.Parallel()
	const n = 5000
	lines := []string{aclCSVHeader}
	for i := range n {
		lines = append(lines, fmt.Sprintf("User:u%d,Topic,LITERAL,t,Write,Allow,10.0.0.0/8", i))
	}
	lint := "lint --kafka-version 3.9 " + fileOfLines(t, "acls.csv", append(lines, "User:a,Topic,LITERAL,t,Write,Allow,localhost")...)
	checkACLCommand(t, lint, 1, "User:u9 ", "!User:u10 ", "localhost", "1 host-name, 5000 range-inactive", "the other 4990")
	for _, flags := range []string{" --all", " --format json"} {
		if _, out, _ := runBrokerlab(t, strings.Fields("acls "+lint+flags)...); strings.Count(out, "range-inactive") != n {
			t.Errorf("%s shows %d findings, want %d", flags, strings.Count(out, "range-inactive"), n)
		}
	}
}

func TestFoldAndExpandClaimEqualityOnlyWhereItHolds(t *testing.T) {
	t.Parallel()
	fold := "fold --to jsonl " + fileOfLines(t, "acls.csv", aclCSVHeader, "User:a,Topic,LITERAL,t,Read,Deny,10.0.0.0", "User:a,Topic,LITERAL,t,Read,Deny,10.0.0.1")
	checkACLCommand(t, fold+" --kafka-version 3.9.1", 2, "match nobody", "!equal", "!10.0.0.0/31")
	checkACLCommand(t, fold, 2, "!10.0.0.0/31", "--kafka-version")
	checkACLCommand(t, fold+" --kafka-version 4.4", 0, "10.0.0.0/31", "equal", "!warning")
	checkACLCommand(t, "expand --to jsonl --kafka-version 4.3 "+cidrDenyFile(t), 0, "10.20.99.255", "on Kafka 4.4 only", "changes the decisions")
}

func TestImportRefusesARangeThatTheClusterCannotMatch(t *testing.T) {
	t.Parallel()
	for level, status := range map[int16]int{0: 2, 21: 2, 30: 2, 33: 0} {
		server := admintest.Start(t, &admintest.Broker{
			NodeID: 1, MaxMetadataVersion: level, Keys: []int16{int16(kmsg.DescribeACLs)},
			Handle: func(r kmsg.Request) kmsg.Response { return r.ResponseKind() },
		}).Addr(0)
		checkACLCommand(t, "import --bootstrap-server "+server+" "+cidrDenyFile(t), status, "!warning")
	}
	server := admintest.Real(t, []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "metadata.version=4.3", "super.users=User:ANONYMOUS",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	}).Addr("PLAINTEXT").String()
	checkACLCommand(t, "import --bootstrap-server "+server+" --yes "+cidrDenyFile(t), 2, "metadata.version 4.3-IV0")
	invalid := fileOfLines(t, "acls.csv", aclCSVHeader, "User:bob,Topic,LITERAL,t,Write,Allow,*", "User:bob,Topic,LITERAL,t,Write,Deny,10.0.0.0/33")
	checkACLCommand(t, "import --yes --bootstrap-server "+server+" "+invalid, 2, "acls.csv:3")
	checkACLCommand(t, "export --to jsonl --bootstrap-server "+server, 0, "!User:bob")
	checkACLCommand(t, "lint --bootstrap-server "+server+" --kafka-version 4.3", 2, "contradicts")
}
