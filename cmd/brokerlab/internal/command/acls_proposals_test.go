package command

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
)

// proposedFix is what acls explain --log --format json says about a denial.
type proposedFix struct {
	Notes  []string `json:"notes"`
	Logged struct {
		Fix           string                              `json:"fix"`
		Warnings      []string                            `json:"warnings"`
		Role          string                              `json:"role"`
		RoleFixes     []struct{ Role, Fix string }        `json:"roleFixes"`
		Entry         string                              `json:"entry"`
		KafkaUser     aclfile.KafkaUser                   `json:"kafkaUser"`
		PrefixFix     struct{ Prefix, Fix, Entry string } `json:"prefixFix"`
		WritesNoTopic bool                                `json:"writesNoTopic"`
	} `json:"logged"`
}

// explainDenial explains a log with one denial, whose request must still fail.
func explainDenial(t *testing.T, acls, log string, flags ...string) proposedFix {
	t.Helper()
	code, out, errs := runBrokerlab(t, append([]string{"acls", "explain", acls, "--log", log, "--format", "json"}, flags...)...)
	var fixes []proposedFix
	err := json.Unmarshal([]byte(out), &fixes)
	if code != 1 || err != nil || len(fixes) != 1 {
		t.Fatalf("explain = status %d, %v, want 1 and one denial\n%s%s", code, err, out, errs)
	}
	return fixes[0]
}

// suggestRows returns the status, the suggested rows of a CSV file, and standard error.
func suggestRows(t *testing.T, args ...string) (code int, rows, errs string) {
	t.Helper()
	code, out, errs := runBrokerlab(t, append([]string{"acls", "suggest", "--to", "ksm-csv"}, args...)...)
	return code, strings.TrimSpace(strings.TrimPrefix(out, aclCSVHeader)), errs
}

// servedRead is the log entry of an allowed Fetch. Tests add this entry so that a log counts as complete. The Fetch
// needs only the ACL that [writeACLsWithRead] always writes.
const servedRead = "User:app Allowed READ 10.0.0.7 Topic:LITERAL:prices Fetch DefaultAllow"

// writeACLsWithRead writes a CSV file of ACLs and returns its path. The file has the given rows, after an ACL that lets
// User:app read the topic "prices".
func writeACLsWithRead(t *testing.T, rows ...string) string {
	t.Helper()
	return fileOfLines(t, "acls.csv", append([]string{aclCSVHeader, "User:app,Topic,LITERAL,prices,Read,Allow,*"}, rows...)...)
}

func TestADeniedAnonymousRequestGetsNoGrant(t *testing.T) {
	t.Parallel()
	acls := writeACLsWithRead(t, "User:ANONYMOUS,Topic,LITERAL,closed,All,Deny,*")
	for _, request := range []string{
		"ALTER 10.0.0.77 Cluster:LITERAL:kafka-cluster CreateAcls",
		"CLUSTER_ACTION 10.0.0.2 Cluster:LITERAL:kafka-cluster BrokerRegistration",
		"DESCRIBE 10.0.0.77 Topic:LITERAL:orders Metadata",
		"WRITE 10.0.0.77 Topic:LITERAL:closed Produce",
	} {
		log := writeAuthorizerLog(t, servedRead, "User:ANONYMOUS Denied "+request+" DefaultDeny")
		if fix := explainDenial(t, acls, log).Logged.Fix; fix != "" {
			t.Errorf("fix for %s = %q, want none", request, fix)
		}
		checkACLCommand(t, "explain "+acls+" --log "+log, 1, "did not authenticate", "!--add", "!remove or narrow")
		checkACLCommand(t, "suggest "+acls+" --log "+log, 0, "did not authenticate", "!ALLOW User:ANONYMOUS")
		for _, format := range aclfile.Formats() {
			code, out, errs := runBrokerlab(t, "acls", "suggest", acls, "--log", log, "--include-denied", "--principal", "User:ANONYMOUS", "--to", string(format))
			if code != 1 || strings.Contains(out, "ANONYMOUS") {
				t.Errorf("suggest --to %s for %s = status %d, want 1 and no ACL\n%s%s", format, request, code, out, errs)
			}
		}
	}
}

func TestAnAllowedAnonymousRequestKeepsItsACLWithAWarning(t *testing.T) {
	t.Parallel()
	log := writeAuthorizerLog(t, "User:ANONYMOUS Denied WRITE 10.0.0.7 Topic:LITERAL:orders Produce DefaultDeny",
		"User:ANONYMOUS Allowed WRITE 10.0.0.7 Topic:LITERAL:orders Produce DefaultAllow")
	for _, includeDenied := range []string{"--include-denied=false", "--include-denied=true"} {
		code, rows, errs := suggestRows(t, "--log", log, includeDenied)
		if code != 0 || rows != "User:ANONYMOUS,Topic,LITERAL,orders,Write,Allow,*" {
			t.Errorf("suggest %s = status %d and %q, want 0 and WRITE on orders", includeDenied, code, rows)
		}
		if !strings.Contains(errs, "warning: the client did not authenticate") {
			t.Errorf("suggest %s has no warning:\n%s", includeDenied, errs)
		}
	}
}

func TestSuggestKeepsAHostRestrictionThatOnlyTheLogShows(t *testing.T) {
	t.Parallel()
	for _, user := range []string{"User:ANONYMOUS", "User:shop"} {
		rule := "MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=orders, patternType=LITERAL, " +
			"principal=" + user + ", host=10.0.0.2, operation=WRITE, permissionType=ALLOW])"
		log := writeAuthorizerLog(t, user+" Allowed WRITE 10.0.0.2 Topic:LITERAL:orders Produce "+rule,
			user+" Denied WRITE 203.0.113.9 Topic:LITERAL:orders Produce DefaultDeny")
		if code, rows, _ := suggestRows(t, "--log", log); code != 0 || rows != user+",Topic,LITERAL,orders,Write,Allow,10.0.0.2" {
			t.Errorf("suggest = status %d and %q, want 0 and WRITE for %s from 10.0.0.2", code, rows, user)
		}
	}
}

func TestAGrantThatCanOpenTheClusterHasAWarning(t *testing.T) {
	t.Parallel()
	acls := writeACLsWithRead(t)
	for request, risky := range map[string]bool{
		"ALTER 10.0.0.7 Cluster:LITERAL:kafka-cluster CreateAcls":                      true,
		"CLUSTER_ACTION 10.0.0.7 Cluster:LITERAL:kafka-cluster BrokerRegistration":     true,
		"ALTER_CONFIGS 10.0.0.7 Cluster:LITERAL:kafka-cluster IncrementalAlterConfigs": true,
		"CREATE_TOKENS 10.0.0.7 User:LITERAL:User:admin CreateDelegationToken":         true,
		"DESCRIBE 10.0.0.7 Cluster:LITERAL:kafka-cluster DescribeAcls":                 true,
		"DESCRIBE_CONFIGS 10.0.0.7 Cluster:LITERAL:kafka-cluster DescribeConfigs":      false,
		"ALTER 10.0.0.7 Topic:LITERAL:orders CreatePartitions":                         false,
	} {
		denied := writeAuthorizerLog(t, servedRead, "User:shop Denied "+request+" DefaultDeny")
		allowed := writeAuthorizerLog(t, servedRead, "User:shop Allowed "+request+" DefaultAllow")
		if got := explainDenial(t, acls, denied).Logged; got.Fix == "" || (len(got.Warnings) > 0) != risky {
			t.Errorf("explain %s = %+v, want a fix, and a warning: %t", request, got, risky)
		}
		for _, args := range [][]string{
			{"explain", "--log", denied},
			{"suggest", "--log", denied},
			{"suggest", "--log", denied, "--include-denied"},
			{"suggest", "--log", allowed, "--to", "jsonl"},
		} {
			_, out, errs := runBrokerlab(t, append([]string{"acls", args[0], acls}, args[1:]...)...)
			if warns := strings.Contains(out+errs, "warning: "); warns != risky {
				t.Errorf("%v for %s warns = %t, want %t\n%s%s", args, request, warns, risky, out, errs)
			}
		}
	}
}

func TestADenialThatKafkaTopicsIgnoresSaysSo(t *testing.T) {
	t.Parallel()
	for request, isIgnored := range map[string]bool{"ListPartitionReassignments": true, "DescribeAcls": false} {
		log := writeAuthorizerLog(t, "User:shop Denied DESCRIBE 10.0.0.7 Cluster:LITERAL:kafka-cluster "+request+" DefaultDeny")
		notes := strings.Join(explainDenial(t, writeACLsWithRead(t), log).Notes, "\n")
		_, _, errs := suggestRows(t, "--log", log, "--include-denied")
		if strings.Contains(notes, "kafka-topics.sh") != isIgnored || strings.Contains(errs, "kafka-topics.sh") != isIgnored {
			t.Errorf("for %s, want the tool named = %v:\n%s\n%s", request, isIgnored, notes, errs)
		}
	}
}

func TestExplainAndSuggestKeepAHostRestriction(t *testing.T) {
	t.Parallel()
	const (
		client     = "10.0.9.9"
		produce    = "WRITE " + client + " Topic:LITERAL:orders Produce"
		create     = "CREATE " + client + " Topic:LITERAL:orders CreateTopics"
		idempotent = "IDEMPOTENT_WRITE " + client + " Cluster:LITERAL:kafka-cluster InitProducerId"
	)
	for _, test := range []struct{ existing, request, host string }{
		{"User:shop,Topic,LITERAL,orders,Write,Allow,10.0.0.0/24", produce, client},
		{"User:shop,Topic,LITERAL,orders,Read,Allow,10.0.9.0/24", produce, client},
		{"User:shop,Topic,PREFIXED,ord,All,Allow,10.0.0.7", produce, client},
		{"User:shop,Topic,LITERAL,*,Write,Allow,2001:db8::/64", produce, client},
		{"User:*,Topic,LITERAL,orders,Write,Allow,10.0.0.0/24", produce, client},
		{"User:Shop,Topic,LITERAL,orders,Write,Allow,10.0.0.0/24", produce, client},
		{"User:shop,Cluster,LITERAL,kafka-cluster,Create,Allow,10.0.0.0/24", create, client},
		{"User:shop,Topic,LITERAL,orders,Write,Allow,10.0.0.0/24", idempotent, client},
		{"User:shop,Topic,LITERAL,orders,Read,Allow,*", produce, "*"},
		{"User:shop,Topic,LITERAL,other,Write,Allow,10.0.0.0/24", produce, "*"},
		{"User:other,Topic,LITERAL,orders,Write,Allow,10.0.0.0/24", produce, "*"},
		{"User:shop,Topic,LITERAL,orders,Write,Deny,10.0.0.0/24", produce, "*"},
		{"User:shop,Cluster,LITERAL,kafka-cluster,Describe,Allow,10.0.0.0/24", create, "*"},
	} {
		acls := writeACLsWithRead(t, test.existing)
		log := writeAuthorizerLog(t, servedRead, "User:shop Denied "+test.request+" DefaultDeny")
		version := "--kafka-version=4.4"
		if test.request == idempotent { // later releases need no ACL on the cluster
			version = "--kafka-version=2.7"
		}
		fix := strings.ReplaceAll(explainDenial(t, acls, log, version).Logged.Fix, "'", "")
		if !strings.Contains(fix, "--allow-host "+test.host+" ") {
			t.Errorf("explain %s beside %s = %q, want the host %s", test.request, test.existing, fix, test.host)
		}
		code, rows, _ := suggestRows(t, acls, "--log", log, "--include-denied", version)
		if code != 0 || !strings.HasSuffix(rows, ",Allow,"+test.host) {
			t.Errorf("suggest %s beside %s = status %d and %q, want 0 and the host %s", test.request, test.existing, code, rows, test.host)
		}
		checkACLCommand(t, "suggest "+acls+" "+version+" --log "+log, 0, "ALLOW User:shop from "+test.host+":")
	}
}

func TestSuggestKeepsAHostRestrictionForAllowedRequests(t *testing.T) {
	t.Parallel()
	const (
		writeOrders = "User:shop,Topic,LITERAL,orders,Write,Allow,10.0.0.0/24"
		produce     = "User:shop Allowed WRITE 10.0.9.9 Topic:LITERAL:orders Produce DefaultAllow"
	)
	check := func(existing, flags, want string, entries ...string) {
		t.Helper()
		args := append(strings.Fields(flags), writeACLsWithRead(t, existing), "--log", writeAuthorizerLog(t, append(entries, servedRead)...))
		if code, rows, errs := suggestRows(t, args...); code != 0 || rows != want {
			t.Errorf("suggest %s for %q = status %d and %q, want 0 and %q\n%s", flags, entries, code, rows, want, errs)
		}
	}
	check(writeOrders, "", "User:shop,Topic,LITERAL,orders,Write,Allow,10.0.9.9", produce)
	check(writeOrders, "--hosts /24,/64 --kafka-version 4.4", "User:shop,Topic,LITERAL,orders,Write,Allow,10.0.9.0/24", produce)
	check(writeOrders, "--prefix topic:ord", "User:shop,Topic,PREFIXED,ord,Write,Allow,10.0.9.9", strings.Replace(produce, "orders", "ordinals", 1))
	check("User:shop,Topic,LITERAL,orders,Delete,Allow,10.0.0.0/24", "", "User:shop,Cluster,LITERAL,kafka-cluster,Delete,Allow,10.0.9.9",
		"User:shop Allowed DELETE 10.0.9.9 Cluster:LITERAL:kafka-cluster DeleteTopics DefaultAllow")
	check("User:shop,Cluster,LITERAL,kafka-cluster,Create,Allow,10.0.0.0/24", "",
		"User:shop,Topic,LITERAL,orders,Create,Allow,10.0.9.9\nUser:shop,Topic,LITERAL,orders,DescribeConfigs,Allow,*",
		"User:shop Allowed CREATE 10.0.9.9 Cluster:LITERAL:kafka-cluster CreateTopics DefaultAllow",
		"User:shop Allowed DESCRIBE_CONFIGS 10.0.9.9 Topic:LITERAL:orders CreateTopics DefaultAllow")
}
