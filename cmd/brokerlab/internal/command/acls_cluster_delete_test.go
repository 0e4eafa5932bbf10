package command

import (
	"encoding/json"
	"fmt"
	"testing"
)

func toolOnCluster(operation string) string {
	return "User:tool,Cluster,LITERAL,kafka-cluster," + operation + ",Allow,*"
}

func TestExplainAndMatrixReportThatAllOnTheClusterCanDeleteADeniedTopic(t *testing.T) {
	file := fileOfLines(t, "acls.csv", aclCSVHeader, toolOnCluster("All"), "User:tool,Topic,LITERAL,payroll,Delete,Deny,*")
	explain := "explain " + file + " --principal User:tool --host 10.0.0.7 --operation Delete "
	expectACLs(t, explain+"--topic payroll", 1, "DeleteTopics still succeeds: DELETE on the cluster")
	expectACLs(t, explain+"--topic payroll --kafka-version 2.7", 1, "!still succeeds")
	expectACLs(t, explain+"--cluster --format json", 0, `"allowed": true`)

	const exception = "Exception for User:tool: DELETE on the cluster"
	expectACLs(t, "matrix "+file, 0, "CREATE, DELETE, ALTER", exception)
	expectACLs(t, "matrix "+file+" --topic payroll --format json", 0, exception)
	expectPage(t, "matrix "+file+" --topic payroll", 0, exception)
	expectACLs(t, "matrix "+file+" --group payroll", 0, "!Exception")
	expectACLs(t, "matrix "+file+" --principal User:ann", 0, "!Exception")
}

func TestDiffFailsIfAPrincipalGainsDeleteOnTheCluster(t *testing.T) {
	before := fileOfLines(t, "old.csv", aclCSVHeader, toolOnCluster("Describe"))
	after := fileOfLines(t, "new.csv", aclCSVHeader, toolOnCluster("Describe"), toolOnCluster("Delete"))
	var changes []struct {
		Principal, ResourceType string
		Allowed, Denied         []string
	}
	err := json.Unmarshal([]byte(expectACLs(t, "diff --format json "+before+" "+after, 1).out), &changes)
	if want := "[{User:tool CLUSTER [DELETE] []}]"; err != nil || fmt.Sprint(changes) != want {
		t.Errorf("diff = %v, %v, want %s", changes, err, want)
	}
}

func TestLintPassesAnAdministratorWithRemarks(t *testing.T) {
	file := fileOfLines(t, "acls.csv", aclCSVHeader, toolOnCluster("Alter"), toolOnCluster("Describe"), toolOnCluster("Delete"))
	var findings []struct {
		Code   string
		Line   int
		Remark bool
	}
	err := json.Unmarshal([]byte(expectACLs(t, "lint --format json "+file, 0).out), &findings)
	if want := "[{implied 3 true} {changes-acls 2 true} {deletes-topics 4 true}]"; err != nil || fmt.Sprint(findings) != want {
		t.Errorf("lint = %v, %v, want %s", findings, err, want)
	}
}

func TestSuggestWarnsOfDeleteOnTheCluster(t *testing.T) {
	log := fileOfLines(t, "a.log",
		lintLogLine("Allowed", "Produce", "WRITE", "Topic:LITERAL:busy"),
		lintLogLine("Allowed", "DeleteTopics", "DELETE", "Cluster:LITERAL:kafka-cluster"))
	expectACLs(t, "suggest --log "+log, 0, "operation=DELETE", "delete every topic", "kafka-acls.sh refuses")
}
