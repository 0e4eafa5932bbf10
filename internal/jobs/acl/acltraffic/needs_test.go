package acltraffic

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// logOf reads entries of the form "REQUEST OPERATION TYPE:NAME [RULE [HOST [PRINCIPAL]]]". The rule DefaultDeny makes a denial.
func logOf(t *testing.T, entries ...string) *Traffic {
	t.Helper()
	traffic := trafficOf(t, textOf(entries...))
	if traffic.NotUnderstood > 0 {
		t.Fatal(traffic.Examples)
	}
	return traffic
}

func textOf(entries ...string) string {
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
	return text.String()
}

func trafficOf(t *testing.T, text string) *Traffic {
	t.Helper()
	log, err := kafkalog.Read(t.Context(), []string{"-"}, strings.NewReader(text), kafkalog.Options{})
	if err != nil {
		t.Fatalf("Read(%s) = %v", text, err)
	}
	return New(log)
}

func atTrace(entries ...string) string {
	return strings.NewReplacer("DEBUG", "TRACE", "INFO", "TRACE").Replace(textOf(entries...))
}

// needsOf returns the needs of allowed requests first.
func needsOf(traffic *Traffic) (all []Need) {
	for n := range traffic.needs(append(traffic.allowed(), traffic.denied()...)) {
		all = append(all, *n)
	}
	return all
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
		if got := NewJudge(setupOf(t, version, acls)).Met(&needsOf(logOf(t, entries...))[0]); got != want {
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
	f(Unknown, "", "", createdT) // the client may read the response
	f(Unknown, "", "", createdT, createdT+"2", "Metadata CREATE"+cluster)
	f(Unknown, "", "", createdT, "Metadata CREATE"+cluster, "Metadata DESCRIBE Topic:other")
	f(Filtered, "", "", createdT, "Metadata CREATE"+cluster, "Metadata DESCRIBE Topic:t")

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
	log := atTrace("DescribeTopicPartitions DELETE Topic:t", "DescribeTopicPartitions ALTER Topic:t DefaultDeny", idempotent+" DefaultDeny")
	needs, j := needsOf(trafficOf(t, log)), NewJudge(setupOf(t, "", ""))
	if len(needs) != 2 || j.Met(&needs[0]) != Filtered || j.Met(&needs[1]) != Denied {
		t.Errorf("Needs = %+v, want a harmless denial, and that of the producer", needs)
	}
}

func TestAnACLIsUsedByAFallbackToo(t *testing.T) {
	f := func(used, unused string, entries ...string) {
		t.Helper()
		got, want := NewJudge(setupOf(t, "", used+","+unused)).Used(logOf(t, entries...)), setupOf(t, "", used).ACLs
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
	f := func(want, log string) {
		t.Helper()
		if got := strings.Join(trafficOf(t, log).Gaps(), "\n"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("Gaps(%s) = %q, want %q", log, got, want)
		}
	}
	const fetch = "Fetch READ Topic:t"
	f("", textOf(fetch))
	f("no logged request was allowed", atTrace(fetch))
	controller := textOf("BrokerHeartbeat CLUSTER_ACTION"+cluster, "Fetch CLUSTER_ACTION"+cluster, createdT, "DeleteTopics DESCRIBE Topic:t")
	f("logs of the brokers", controller)
	f("logs of the brokers", controller+textOf(fetch+" DefaultDeny"))
	f("", controller+textOf("Metadata DESCRIBE Topic:t"))
	f("kafka.authorizer.logger=DEBUG", textOf(fetch+" DefaultDeny"))
	f("1 log line", textOf(fetch)+textOf(fetch)[:100])
}

func TestControllerChecksRequireTheControllersLog(t *testing.T) {
	f := func(want bool, acls string, op acl.Operation, kind acl.ResourceType) {
		t.Helper()
		q := acl.Query{Principal: "User:ann", Client: netip.MustParseAddr("10.0.0.7"), Operation: op, Type: kind}
		if got := NewJudge(setupOf(t, "", acls)).NeedsController(q); got != want {
			t.Errorf("NeedsController(%s on %s) under %q = %t", op, kind, acls, got)
		}
	}
	for _, row := range aclneeds.Requests() {
		if row.Controller {
			last := row.Checks[len(row.Checks)-1] // a broker makes the earlier ones before it forwards a creation
			f(true, "ALL Topic:t", acl.Operation(last.Operation), acl.ResourceType(last.Resource))
		}
	}
	f(true, "", acl.ClusterAction, acl.Cluster)
	f(true, "CREATE"+cluster, acl.DescribeConfigs, acl.Topic)
	f(false, "READ Topic:t", acl.DescribeConfigs, acl.Topic)
	f(false, "CREATE Topic:t", acl.Describe, acl.Topic)
	f(false, "ALL Topic:t", acl.Write, acl.Topic)
	f(false, "ALL Topic:t", acl.Read, acl.Group)
	f(false, "", acl.Delete, acl.Group)
	f(false, "", acl.IdempotentWrite, acl.Cluster)
}

func TestAStartIsMissingUnlessTheLogShowsIt(t *testing.T) {
	f := func(want bool, entries ...string) {
		t.Helper()
		if got := logOf(t, entries...).Unstarted(); (got != nil) != want {
			t.Errorf("Unstarted(%q) = %v, want some: %t", entries, got, want)
		}
	}
	const fetch, heartbeat, join, find = "Fetch READ Topic:t", "Heartbeat READ Group:g", "JoinGroup READ Group:g", "FindCoordinator DESCRIBE Group:g"
	f(true, fetch)
	f(true, fetch, "FindCoordinator DESCRIBE TransactionalId:tx")
	f(true, heartbeat, join) // a rebalance
	f(true, heartbeat, find) // the coordinator has moved
	f(true, find+"-sink", heartbeat)
	f(true, find+" DefaultAllow 10.0.0.7 User:bob", heartbeat)
	f(true, "ConsumerGroupHeartbeat READ Group:g")
	f(true, "Produce WRITE Topic:t")
	f(false, join, heartbeat, fetch)
	f(false, heartbeat, fetch, join, find+" DefaultAllow 10.0.0.8")
	f(false, heartbeat+"-4711", find+"-52001", join+"-52001")
	f(false, fetch, "ListOffsets DESCRIBE Topic:t")
	f(false, "Fetch CLUSTER_ACTION"+cluster, "BrokerHeartbeat CLUSTER_ACTION"+cluster)
	f(false, "Metadata DESCRIBE Topic:t", "Produce WRITE Topic:t")
}

func TestTheControllersLogMustCoverTheBrokersTime(t *testing.T) {
	at := func(entry string, clocks ...string) string {
		var text strings.Builder
		for _, clock := range clocks {
			text.WriteString(strings.Replace(textOf(entry), "09:15", clock, 1))
		}
		return text.String()
	}
	const heartbeat = "BrokerHeartbeat CLUSTER_ACTION" + cluster
	broker := at("Fetch READ Topic:t", "09:00", "09:10", "09:20")
	for controller, covers := range map[string]bool{
		at(heartbeat, "09:02", "09:10", "09:18"): true, at(heartbeat, "09:00"): false, at(heartbeat, "01:00", "23:00"): false,
		at("Fetch READ Topic:t ZooKeeper", "01:00"): false,
	} {
		if got := trafficOf(t, broker+controller).MissingController(); (got == "") != covers {
			t.Errorf("MissingController() = %q with\n%s", got, controller)
		}
	}
}
