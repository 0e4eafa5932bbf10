package command

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
)

const exampleACLs, exampleLog = "../../../../examples/acls/acls.txt", "../../../../examples/acls/kafka-authorizer.log"

// denialLogLine returns the line that Kafka's authorizer logs when no ACL allows a request from 10.0.0.7. level is the
// log level, and request is the name of the API.
func denialLogLine(level, principal, operation, resource, request string) string {
	return "[2026-03-02 09:15:04,120] " + level + " Principal = " + principal + " is Denied operation = " + operation + " from host = 10.0.0.7 on resource = " +
		resource + " for request = " + request + " with resourceRefCount = 1 based on rule DefaultDeny (kafka.authorizer.logger)"
}

func TestSuggestWritesACleanFileInEveryFormat(t *testing.T) {
	t.Parallel()
	for _, format := range aclfile.Formats() {
		code, out, errs := runBrokerlab(t, "acls", "suggest", noKafkaUsers(t), "--log", exampleLog, "--to", string(format))
		if code != 0 || !strings.Contains(errs, "3 ACLs to add") {
			t.Fatalf("suggest --to %s: status %d\n%s", format, code, errs)
		}
		checkACLCommand(t, "suggest --log "+exampleLog+" "+fileOfLines(t, "suggested", out), 0, "0 ACLs to add", "!merge")
	}
}

func TestSuggestChecksItsInput(t *testing.T) {
	t.Parallel()
	log := " --to ksm-csv --log " + exampleLog
	checkACLCommand(t, "suggest --hosts /24,/64"+log, 2, "--kafka-version", "!10.20.30.0/24")
	checkACLCommand(t, "suggest --hosts /24,/64 --kafka-version 4.4"+log, 0, "10.20.30.0/24")
	checkACLCommand(t, "suggest --hosts exact --kafka-version 3.9 --prefix topic:audit-"+log, 0, "PREFIXED,audit-,Write,Allow,10.20.30.7")
	checkACLCommand(t, "suggest --hosts /24,/64 --kafka-version 3.9"+log, 2, "CIDR hosts need Kafka 4.4")
	for _, hosts := range []string{"/24", "/33,/64", "/0,/64", "/24,/64x", "10.0.0.0/8"} {
		checkACLCommand(t, "suggest --hosts "+hosts+log, 2, "invalid --hosts")
	}
	checkACLCommand(t, "suggest --prefix topic:"+log, 2, "invalid --prefix")
	checkACLCommand(t, "suggest --principal billing"+log, 2, `no request of "billing"`)
	checkACLCommand(t, "suggest --super-users User:billing"+log, 0, "0 ACLs to add")
	checkACLCommand(t, "suggest", 2, "log")

	denied := " --to ksm-csv --log " + fileOfLines(t, "denied.log", denialLogLine("INFO", "User:ann", "READ", "Group:LITERAL:g", "JoinGroup"))
	checkACLCommand(t, "suggest"+denied, 2, "kafka.authorizer.logger=DEBUG", "!KafkaPrincipal")
	checkACLCommand(t, "suggest --include-denied"+denied, 0, "User:ann,Group,LITERAL,g,Read,Allow,*", "ACLs may be missing")
	deny := fileOfLines(t, "acls.csv", aclCSVHeader, "User:*,Topic,LITERAL,orders,Read,Deny,*")
	checkACLCommand(t, "suggest "+deny+log, 1, "a DENY overrides", "!orders,Read,Allow")
}

func TestSuggestOmitsOnlyACLsThatTheFormatCannotExpress(t *testing.T) {
	t.Parallel()
	produce := lintLogLine("Allowed", "Produce", "WRITE", "Topic:LITERAL:t")
	log := " --log " + fileOfLines(t, "a.log", produce, strings.Replace(produce, "User:ann", "User:Bob", 1))
	checkACLCommand(t, "suggest --to strimzi "+noKafkaUsers(t)+log, 1, `name: "ann"`, "1 ACL to add", "--to jsonl can: ALLOW User:Bob")
	checkACLCommand(t, "suggest --to jsonl"+log, 0, "2 ACLs to add")
}

func TestExplainReadsTheDenialsOfALog(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{" --log ", " --batch "} {
		checkACLCommand(t, "explain "+exampleACLs+flag+exampleLog, 1, "2 distinct denials", "denied 2 times",
			`--allow-principal User:bob --allow-host '*' \ --operation READ --group reports`, "outside the range", "--allow-host 10.20.31.7")
	}
	acls := fileOfLines(t, "acls.csv", aclCSVHeader, "User:ann,Topic,LITERAL,t,Write,Allow,*", "User:ann,Topic,LITERAL,u,Write,Deny,*")
	f := func(flags, line string, status int, texts ...string) {
		t.Helper()
		checkACLCommand(t, "explain "+acls+flags+" --log "+fileOfLines(t, "a.log", line), status, texts...)
	}
	idempotent := denialLogLine("INFO", "User:ann", "IDEMPOTENT_WRITE", "Cluster:LITERAL:kafka-cluster", "InitProducerId")
	f("", idempotent, 0, "the request succeeds", "!--add")
	f(" --kafka-version 2.7", idempotent, 1, "--operation IDEMPOTENTWRITE --cluster")
	f("", denialLogLine("TRACE", "User:ann", "CREATE", "Cluster:LITERAL:kafka-cluster", "CreateTopics"), 0, "harmless", "!--add")
	f("", denialLogLine("INFO", "User:ann", "WRITE", "Topic:LITERAL:t", "Produce"), 0, "ALLOWED", "today's ACLs")
	f("", denialLogLine("INFO", "User:ann", "WRITE", "Topic:LITERAL:u", "Produce"), 1, "a DENY overrides", "!--add")
	const deny = "MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=t, patternType=LITERAL, principal=User:*, host=*, operation=READ, permissionType=DENY])"
	f("", strings.Replace(denialLogLine("INFO", "User:ann", "READ", "Topic:LITERAL:t", "Fetch"), "DefaultDeny", deny, 1), 1,
		"not among these ACLs", "--operation READ --topic t", "!remove or narrow")
	f("", denialLogLine("INFO", "User:ann", "READ", "Group:LITERAL:*", "JoinGroup"), 1, "no ACL for a name", "!--add")
	f(" --format json", denialLogLine("INFO", "User:ann", "READ", "Topic:LITERAL:t", "Fetch"), 1, `"count": 1`, `"fails": true`, `"fix": "kafka-acls.sh`)
}

func TestTheFixForADenialKeepsAClientsNameAsOneWord(t *testing.T) {
	t.Parallel()
	const name = `it's  $(echo a) "b"; \`
	log := fileOfLines(t, "a.log", denialLogLine("INFO", "User:CN=a b", "READ", "Group:LITERAL:"+name, "JoinGroup"))
	_, out, _ := runBrokerlab(t, "acls", "explain", exampleACLs, "--log", log)
	_, arguments, _ := strings.Cut(out, "kafka-acls.sh")
	printed, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\n'`+arguments).Output()
	if words := strings.Split(string(printed), "\n"); err != nil || !slices.Contains(words, name) || !slices.Contains(words, "User:CN=a b") {
		t.Errorf("the shell reads %q, %v from\n%s", words, err, out)
	}
}

func TestExplainStatesItsAssumptions(t *testing.T) {
	t.Parallel()
	explain := "explain " + fileOfLines(t, "acls.csv", aclCSVHeader, "User:ann,Topic,LITERAL,t,Write,Allow,*") + " --principal User:ann --host 10.0.0.7"
	checkACLCommand(t, explain+" --operation IdempotentWrite --cluster --kafka-version 2.8", 1, "still succeeds")
	checkACLCommand(t, explain+" --operation IdempotentWrite --cluster --kafka-version 2.7.2", 1, "!still succeeds")
	checkACLCommand(t, explain+" --operation Read --topic other", 1, "assuming allow.everyone.if.no.acl.found=false")
	checkACLCommand(t, explain+" --operation Read --topic t", 1, "!assuming")
	checkACLCommand(t, explain+" --operation Read --topic other --set allow.everyone.if.no.acl.found=false", 1, "!assuming")
}
