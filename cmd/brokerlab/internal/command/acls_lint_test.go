package command

import (
	"fmt"
	"strings"
	"testing"
)

// lintLogLine is an entry of the authorizer log for User:ann.
func lintLogLine(decision, request, operation, resource string) string {
	level, rule := "DEBUG", "DefaultAllow"
	if decision == "Denied" {
		level, rule = "INFO", "DefaultDeny"
	}
	return fmt.Sprintf("[2026-03-02 09:15:04,120] %s Principal = User:ann is %s operation = %s from host = 10.0.0.7 on resource = %s "+
		"for request = %s with resourceRefCount = 1 based on rule %s (kafka.authorizer.logger)", level, decision, operation, resource, request, rule)
}

func TestLintReportsAnACLAsUnusedOnlyIfTheLogWouldShowItsUse(t *testing.T) {
	lint := "lint " + fileOfLines(t, "acls.csv", aclCSVHeader, "User:ann,Topic,LITERAL,busy,Write,Allow,*", "User:ann,Topic,LITERAL,idle,Write,Allow,*",
		"User:ann,Topic,LITERAL,secret,Write,Deny,*", "User:ann,Topic,LITERAL,scratch,Delete,Allow,*") + " --log "
	produce := lintLogLine("Allowed", "Produce", "WRITE", "Topic:LITERAL:busy")
	heartbeat := lintLogLine("Allowed", "BrokerHeartbeat", "CLUSTER_ACTION", "Cluster:LITERAL:kafka-cluster")
	deletion := lintLogLine("Allowed", "DeleteTopics", "DELETE", "Cluster:LITERAL:kafka-cluster")
	checkACLCommand(t, lint+fileOfLines(t, "a.log", produce), 1, "TOPIC idle", "Findings: 1 ", "active controller", "Log: ")
	checkACLCommand(t, lint+fileOfLines(t, "a.log", produce, heartbeat), 1, "TOPIC idle", "TOPIC scratch", "Findings: 2 ", "!active controller")
	checkACLCommand(t, lint+fileOfLines(t, "a.log", produce, heartbeat, deletion), 1, "TOPIC idle", "Findings: 1 ")
	checkACLCommand(t, lint+fileOfLines(t, "a.log", lintLogLine("Denied", "Produce", "WRITE", "Topic:LITERAL:busy")), 2, "DEBUG", "!Findings")
	checkACLCommand(t, lint+fileOfLines(t, "a.log", heartbeat, deletion), 2, "logs of the brokers", "!Findings")
}

func TestLintAndSuggestCompareTheLogsWithTheNodesOfACluster(t *testing.T) {
	t.Parallel()
	live := " --bootstrap-server " + brokerWithAuthorizer(t, "4.4-IV2")
	checkACLCommand(t, "import --yes "+fileOfLines(t, "acls.csv", aclCSVHeader, "User:ann,Topic,LITERAL,idle,Write,Allow,*")+live, 0)
	log := fileOfLines(t, "a.log", lintLogLine("Allowed", "Produce", "WRITE", "Topic:LITERAL:busy"))
	checkACLCommand(t, "lint --log 2="+log+live, 2, "does not cover broker 1", "!Findings")
	checkACLCommand(t, "lint --log 1="+log+live, 1, "TOPIC idle unused")
	checkACLCommand(t, "suggest --log "+log+live, 0, "name=busy", "ACLs may be missing", "does not cover broker 1")
	checkACLCommand(t, "suggest --log 1="+log+live, 0, "name=busy", "!ACLs may be missing")
}

func TestLintPrintsAFixOnlyIfItHasOne(t *testing.T) {
	checkACLCommand(t, "lint "+fileOfLines(t, "acls.csv", aclCSVHeader, "User:ann,Topic,LITERAL,t,Write,Allow,*", "User:ann,Topic,LITERAL,t,Describe,Allow,*"), 0,
		"implies DESCRIBE", "!instead")
}

func TestLintMarkdownIsShortAndEscaped(t *testing.T) {
	rows := []string{aclCSVHeader, "User:'@team|<b>',Topic,LITERAL,t,Write,Allow,*"}
	for i := range 100 {
		rows = append(rows, fmt.Sprintf("User:a,Topic,LITERAL,t%d,Write,Allow,localhost", i))
	}
	code, out, _ := runBrokerlab(t, "acls", "lint", "--allow-everyone", "--format", "markdown", fileOfLines(t, "acls.csv", rows...))
	if code != 1 || !strings.Contains(out, "|\n| open-cluster |") || !strings.Contains(out, "\n77 more not shown") || strings.Contains(out, "@team") || strings.Contains(out, "<b>") {
		t.Errorf("lint --format markdown = %d, %s", code, out)
	}
}

func TestLintJSONNamesASettingWithItsLine(t *testing.T) {
	properties := fileOfLines(t, "server.properties", "node.id=1", "listeners=PLAINTEXT://h:9092")
	checkACLCommand(t, "lint --format json --properties "+properties+" "+fileOfLines(t, "acls.csv", aclCSVHeader, "User:*,Topic,LITERAL,t,Write,Allow,*"), 1,
		`"code": "open-cluster"`, `"line": 2`, `"setting": "authorizer.class.name"`)
}

func TestAnAllowForIPv4IsARemarkUnlessClientsUseIPv6(t *testing.T) {
	t.Parallel()
	const lint = "lint --format json --set listeners=SASL_SSL://:9093 "
	allow := writeReadACLs(t, "ALLOW User:a t 10.0.0.7")
	expectACLs(t, lint+allow, 0, `"code": "one-family"`)
	expectACLs(t, lint+allow+" --dual-stack", 1, `"code": "one-family"`)
	expectACLs(t, lint+writeReadACLs(t, "ALLOW User:a t *", "DENY User:a t 10.0.0.7"), 1, `"code": "one-family"`)
}
