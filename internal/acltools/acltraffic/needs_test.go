package acltraffic

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/aclneeds"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafkaversion"
	"github.com/brokerlab/brokerlab/internal/snapshot/kafkalog"
)

// logOf reads entries of the form "REQUEST OPERATION TYPE:NAME [RULE [HOST [PRINCIPAL]]]". The rule DefaultDeny makes a denial.
func logOf(t *testing.T, entries ...string) *kafkalog.Log {
	t.Helper()
	var text strings.Builder
	for _, entry := range entries {
		f := strings.Fields(entry)
		f = append(f, []string{"DefaultAllow", "10.0.0.7", "User:ann"}[len(f)-3:]...)
		level, decision, rule := "DEBUG", "Allowed", " based on rule "+f[3]
		switch f[3] {
		case "DefaultDeny":
			level, decision = "INFO", "Denied"
		case "ZooKeeper":
			rule = ""
		case "*", "t":
			rule = " based on rule MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=" + f[3] +
				", patternType=LITERAL, principal=User:ann, host=*, operation=ALL, permissionType=ALLOW])"
		}
		fmt.Fprintf(&text, "[2026-03-02 09:15:04,120] %s Principal = %s is %s operation = %s from host = %s on resource = %s "+
			"for request = %s with resourceRefCount = 1%s (kafka.authorizer.logger)\n",
			level, f[5], decision, f[1], f[4], strings.Replace(f[2], ":", ":LITERAL:", 1), f[0], rule)
	}
	log, err := kafkalog.Read(t.Context(), []string{"-"}, strings.NewReader(text.String()), kafkalog.Options{})
	if err != nil || log.NotUnderstood > 0 {
		t.Fatalf("Read(%s) = %+v, %v", &text, log, err)
	}
	return log
}

// setupOf has ACLs of User:ann in the form "[DENY] OPERATION TYPE:NAME", separated by commas.
func setupOf(t *testing.T, version, acls string) *aclsource.Setup {
	t.Helper()
	v, err := kafkaversion.ForFiles(version, nil)
	if err != nil {
		t.Fatal(err)
	}
	s := &aclsource.Setup{Version: v}
	for text := range strings.FieldsFuncSeq(acls, func(r rune) bool { return r == ',' }) {
		b := acl.Binding{Principal: "User:ann", Host: acl.AnyHost, Permission: acl.Allow}
		f := strings.Fields(text)
		if f[0] == "DENY" {
			b.Permission, f = acl.Deny, f[1:]
		}
		kind, name, _ := strings.Cut(f[1], ":")
		b.Name, b.Kind = name, acl.Literal
		if b.Operation, err = acl.ParseOperation(f[0]); err != nil {
			t.Fatal(err)
		}
		if b.Type, err = acl.ParseResourceType(kind); err != nil {
			t.Fatal(err)
		}
		s.ACLs = append(s.ACLs, b)
	}
	return s
}

const (
	cluster    = " Cluster:kafka-cluster"
	idempotent = "InitProducerId IDEMPOTENT_WRITE" + cluster
	create     = "CreateTopics CREATE" + cluster
	createdT   = "CreateTopics DESCRIBE_CONFIGS Topic:t"
	leader     = "OffsetForLeaderEpoch CLUSTER_ACTION" + cluster
)

func TestTheRequestDecidesWhatACheckNeeds(t *testing.T) {
	f := func(want Verdict, version, acls string, entries ...string) {
		t.Helper()
		if got := NewJudge(setupOf(t, version, acls)).Met(&Needs(logOf(t, entries...))[0]); got != want {
			t.Errorf("Met(%q) under %q = %d, want %d", entries, acls, got, want)
		}
	}
	f(Allowed, "", "READ Topic:t", "ListOffsets DESCRIBE Topic:t")
	f(Denied, "", "READ Topic:t", "Produce WRITE Topic:t")

	f(Allowed, "2.8", "WRITE Topic:t", idempotent)
	f(Denied, "2.7.2", "WRITE Topic:t", idempotent)
	f(Denied, "", "READ Topic:t", idempotent)
	f(Allowed, "", "WRITE Topic:t", "InitProducerId WRITE Topic:hardcode")
	f(Allowed, "", "IDEMPOTENT_WRITE"+cluster, "InitProducerId WRITE Topic:hardcode")

	f(Allowed, "", "CREATE"+cluster, "CreateTopics CREATE Topic:t")
	f(Allowed, "", "CREATE Topic:t", create, createdT)
	f(Allowed, "", "CREATE Topic:t", create, createdT+" *")
	f(Allowed, "", "CREATE Topic:t", "Metadata CREATE"+cluster, create, createdT)
	f(Denied, "", "CREATE Topic:u", create, createdT)
	f(Denied, "", "CREATE Topic:u", create, createdT, "CreateTopics DESCRIBE_CONFIGS Topic:u")
	f(Unknown, "", "CREATE Topic:t", create)
	f(Unknown, "", "CREATE Topic:t", create, createdT+" t") // the request may have had a topic without DESCRIBE_CONFIGS
	f(Unknown, "", "CREATE Topic:t", create, create, createdT)
	f(Denied, "", "READ Topic:t", create)
	f(Filtered, "", "", createdT)

	f(Unknown, "", "DELETE Topic:t", "DeleteTopics DELETE"+cluster)
	f(Allowed, "", "ALL"+cluster, "DeleteTopics DELETE Topic:t")
	f(Denied, "", "ALL"+cluster, "DeleteTopics DELETE Topic:t ZooKeeper")
	f(Denied, "", "ALL"+cluster, "DeleteRecords DELETE Topic:t")

	f(Allowed, "", "READ Topic:t", leader, "Fetch READ Topic:t")
	f(Unknown, "", "CREATE Topic:t,CREATE Topic:u", create, createdT, "CreateTopics DESCRIBE_CONFIGS Topic:u t")
	f(Denied, "", "READ Topic:t", "Fetch CLUSTER_ACTION"+cluster)
	f(Allowed, "", "CLUSTER_ACTION"+cluster, "WriteTxnMarkers ALTER"+cluster)

	f(Filtered, "", "", "ListGroups DESCRIBE"+cluster)
	f(Denied, "", "", "DescribeAcls DESCRIBE"+cluster)
	f(Unknown, "", "", "Metadata DESCRIBE Topic:t")
	f(Denied, "", "", "Metadata DESCRIBE Topic:t DefaultDeny")
	f(Filtered, "", "", create+" DefaultDeny")
}

func TestChecksForAuthorizedOperationsNeedNothing(t *testing.T) {
	log := logOf(t, "DescribeTopicPartitions DELETE Topic:t", "DescribeTopicPartitions ALTER Topic:t DefaultDeny", idempotent+" DefaultDeny")
	for i := range log.Checks {
		log.Checks[i].Trace = true
	}
	needs, j := Needs(log), NewJudge(setupOf(t, "", ""))
	if len(needs) != 2 || j.Met(&needs[0]) != Filtered || j.Met(&needs[1]) != Denied {
		t.Errorf("Needs = %+v, want a harmless denial, and that of the producer", needs)
	}
}

func TestAnACLIsUsedByAFallbackToo(t *testing.T) {
	f := func(used, unused string, entries ...string) {
		t.Helper()
		got, want := NewJudge(setupOf(t, "", used+","+unused)).Used(Needs(logOf(t, entries...))), setupOf(t, "", used).ACLs
		if len(got) != len(want) || slices.ContainsFunc(want, func(b acl.Binding) bool { return !got[b] }) {
			t.Errorf("Used(%q) = %v, want %s", entries, got, used)
		}
	}
	f("READ Topic:t", "READ Topic:u", "Metadata DESCRIBE Topic:t")
	f("WRITE Topic:t", "READ Topic:t", idempotent)
	f("IDEMPOTENT_WRITE"+cluster, "WRITE Topic:t", idempotent)
	f("CREATE Topic:t", "DELETE Topic:t", create, createdT)
	f("DELETE Topic:t,DELETE Topic:u", "READ Topic:t", "DeleteTopics DELETE"+cluster)
	f("CREATE"+cluster, "", "CreateTopics CREATE Topic:t")
}

func TestALogWithoutAllowedRequestsProvesNothing(t *testing.T) {
	f := func(want string, log kafkalog.Log) {
		t.Helper()
		if got := strings.Join(Gaps(&log), "\n"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("Gaps(%+v) = %q, want %q", log, got, want)
		}
	}
	fetch := logOf(t, "Fetch READ Topic:t")
	f("", kafkalog.Log{Files: []kafkalog.File{{Allowed: 1}, {Requests: 1}}, Checks: fetch.Checks})
	fetch.Checks[0].Trace = true
	f("no logged request was allowed", *fetch)
	controller := []string{"BrokerHeartbeat CLUSTER_ACTION" + cluster, "Fetch CLUSTER_ACTION" + cluster, createdT, "DeleteTopics DESCRIBE Topic:t"}
	f("logs of the brokers", *logOf(t, controller...))
	f("logs of the brokers", *logOf(t, append(controller, "Fetch READ Topic:t DefaultDeny")...))
	f("", *logOf(t, append(controller, "Metadata DESCRIBE Topic:t")...))
	f("kafka.authorizer.logger=DEBUG", kafkalog.Log{Files: []kafkalog.File{{Denied: 1}}})
	f("b2.log has no allowed requests", kafkalog.Log{Files: []kafkalog.File{{Allowed: 1}, {Name: "b2.log", Denied: 1}}})
	f("a request log has no decisions", kafkalog.Log{Files: []kafkalog.File{{Requests: 1}}})
	f("2 log lines", kafkalog.Log{Files: []kafkalog.File{{Allowed: 1}}, NotUnderstood: 2})
}

func TestNoPermissionThatCountsAsABrokersIsNeededOnlyOnTheController(t *testing.T) {
	for _, row := range aclneeds.Requests() {
		if !row.Controller {
			continue
		}
		last := row.Checks[len(row.Checks)-1] // a broker makes the earlier ones before it forwards a creation
		if OnBrokers(acl.Operation(last.Operation), acl.ResourceType(last.Resource)) && row.API != "DeleteTopics" {
			t.Errorf("OnBrokers = true for the last check of %s, which the controller makes", row)
		}
	}
}
