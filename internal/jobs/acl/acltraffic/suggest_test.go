package acltraffic

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// checkSuggestion compares the ACLs, as "OPERATION TYPE:NAME[…] HOST" in any order, and looks for a text in the notes.
func checkSuggestion(t *testing.T, o Options, existing, want, note string, entries ...string) *Suggestion {
	t.Helper()
	s, err := Suggest(logOf(t, entries...), setupOf(t, "", existing), o)
	if err != nil {
		t.Fatal(err)
	}
	remarks := append(s.Warnings.Lines(), s.Notes.Lines()...)
	var got []string
	for _, b := range s.ACLs {
		dots := map[acl.PatternType]string{acl.Prefixed: "…"}[b.Kind]
		got = append(got, strings.TrimSuffix(fmt.Sprintf("%s %s:%s%s %s", b.Operation, b.Type, b.Name, dots, b.Host), " *"))
	}
	slices.Sort(got)
	if strings.Join(got, ", ") != want || !strings.Contains(fmt.Sprint(remarks), note) {
		t.Errorf("Suggest(%q) = %q with notes %v, want %q with %q", entries, got, remarks, want, note)
	}
	return s
}

func TestSuggestGrantsMinimalPermissions(t *testing.T) {
	f := func(want, note string, entries ...string) {
		t.Helper()
		for range 2 {
			if checkSuggestion(t, Options{}, "", want, note, entries...).Fails {
				t.Errorf("Suggest(%q) fails", entries)
			}
			slices.Reverse(entries)
		}
	}
	f("WRITE TOPIC:t", "closes it to all other", "Metadata DESCRIBE Topic:t", idempotent, "Produce WRITE Topic:t")
	f("IDEMPOTENT_WRITE CLUSTER:kafka-cluster", "", idempotent, "InitProducerId WRITE Topic:hardcode")
	f("READ GROUP:g, READ TOPIC:t", "", "FindCoordinator DESCRIBE Group:g", "JoinGroup READ Group:g", leader, "ListOffsets DESCRIBE Topic:t", "Fetch READ Topic:t")
	f("ALTER_CONFIGS TOPIC:t", "", "DescribeConfigs DESCRIBE_CONFIGS Topic:t", "IncrementalAlterConfigs ALTER_CONFIGS Topic:t")
	f("CREATE TOPIC:t, DESCRIBE TOPIC:t", "", "Metadata DESCRIBE Topic:t", "Metadata CREATE"+cluster, create, createdT)
	f("CREATE TOPIC:t, DESCRIBE_CONFIGS TOPIC:t", "reads the response", create, createdT)
	f("WRITE TOPIC:t", "keep its state", "ListOffsets DESCRIBE Topic:t", "Produce WRITE Topic:t")
	f("READ TOPIC:t", "lack its start", "Fetch READ Topic:t")
	f("CREATE CLUSTER:kafka-cluster", "wider than needed", create, "CreateTopics CREATE Topic:t")
	f("DELETE CLUSTER:kafka-cluster", "wider than needed", "DeleteTopics DELETE"+cluster)
	f("DELETE TOPIC:t", "", "DeleteTopics DESCRIBE Topic:t", "DeleteTopics DELETE Topic:t")
	f("CLUSTER_ACTION CLUSTER:kafka-cluster", "", "WriteTxnMarkers ALTER"+cluster, "BrokerHeartbeat CLUSTER_ACTION"+cluster)
	f("", "User:ann: lists all groups", "ListGroups DESCRIBE"+cluster)
	f("DESCRIBE TOPIC:t", "only Metadata", "Metadata DESCRIBE Topic:t")
	f("DESCRIBE TOPIC:t", "match them: ", "Metadata DESCRIBE Topic:__consumer_offsets", "Metadata DESCRIBE Topic:other",
		"Metadata DESCRIBE Topic:t", "Metadata DESCRIBE Topic:t")
	f("DESCRIBE TOPIC:t, READ TOPIC:__consumer_offsets", "only Metadata", "Metadata DESCRIBE Topic:__consumer_offsets",
		"Fetch READ Topic:__consumer_offsets", "Metadata DESCRIBE Topic:t")
	f("ALTER CLUSTER:kafka-cluster", "CLUSTER_ACTION is enough", "WriteTxnMarkers ALTER"+cluster)
	f("READ TOPIC:t", "controller's log", "Fetch READ Topic:t")
	f("", "super users", "Produce WRITE Topic:t SuperUser")
	f("", "--include-denied", "Produce WRITE Topic:t DefaultDeny")
	f("READ GROUP:console-consumer-4711", "look generated", "JoinGroup READ Group:console-consumer-4711")
}

func TestSuggestOffersNoPrefixThatCoversANameOfAnotherPrincipal(t *testing.T) {
	const ofBob = " DefaultAllow 10.0.0.7 User:bob"
	for _, c := range []struct {
		own, other string
		isOffered  bool
	}{
		{"JoinGroup READ Group:pay-20241", "JoinGroup READ Group:pay-settlement", false},
		{"JoinGroup READ Group:pay-20241", "JoinGroup READ Group:shop", true},
		{"JoinGroup READ Group:pay-20241", "Fetch READ Topic:pay-settlement", true},
		{"JoinGroup READ Group:console-consumer-1", "JoinGroup READ Group:console-consumer-2", true},
		{"EndTxn WRITE TransactionalId:pay-20241", "EndTxn WRITE TransactionalId:pay-settlement", false},
		{"Produce WRITE Topic:pay-20241", "Fetch READ Topic:pay-20241", true},
	} {
		for _, o := range []Options{{}, {Principals: []string{"User:ann"}}} {
			entries := []string{c.own, c.other + ofBob}
			s, err := Suggest(logOf(t, entries...), setupOf(t, "", ""), o)
			if err != nil {
				t.Fatal(err)
			}
			if notes := fmt.Sprint(s.Notes.Lines()); strings.Contains(notes, "--prefix ") != c.isOffered {
				t.Errorf("Suggest(%q) notes %s, want a prefix = %v", entries, notes, c.isOffered)
			}
		}
	}
}

func TestSuggestFollowsItsOptions(t *testing.T) {
	const write = "Produce WRITE Topic:t DefaultAllow "
	hosts := []string{write + "10.0.0.7", write + "10.0.0.8", write + "2001:db8:0:0:0:0:0:7"}
	checkSuggestion(t, Options{Bits: map[int]int{32: 24, 128: 64}}, "", "WRITE TOPIC:t 10.0.0.0/24, WRITE TOPIC:t 2001:db8::/64", "Kafka 4.4 (assumed)", hosts...)
	checkSuggestion(t, Options{Bits: map[int]int{32: 32, 128: 128}}, "",
		"DESCRIBE TOPIC:t 10.0.0.9, WRITE TOPIC:t 10.0.0.8, WRITE TOPIC:t 2001:db8:0:0:0:0:0:7", "",
		hosts[1], hosts[2], "ListOffsets DESCRIBE Topic:t DefaultAllow 10.0.0.9")
	checkSuggestion(t, Options{IncludeDenied: true}, "", "CREATE TOPIC:t", "", create+" DefaultDeny", "CreateTopics CREATE Topic:t DefaultDeny")
	checkSuggestion(t, Options{Principals: []string{"User:ann"}}, "", "READ TOPIC:t", "", "Fetch READ Topic:t SuperUser", write+"10.0.0.7 User:bob")
	checkSuggestion(t, Options{Prefixes: []acl.Pattern{{Type: acl.Group, Name: "app-", Kind: acl.Prefixed}}}, "", "READ GROUP:app-…, READ TOPIC:app-1", "",
		"JoinGroup READ Group:app-1", "JoinGroup READ Group:app-2", "Fetch READ Topic:app-1")
	checkSuggestion(t, Options{}, "WRITE Topic:t", "READ TOPIC:t", "",
		idempotent, "Produce WRITE Topic:t", "Fetch READ Topic:t")
}

func TestSuggestNamesWhatItCannotGrant(t *testing.T) {
	f := func(existing, note, entry string) {
		t.Helper()
		if !checkSuggestion(t, Options{}, existing, "", note, entry).Fails {
			t.Errorf("Suggest(%q) does not fail", entry)
		}
	}
	f("DENY ALL Topic:t", "a DENY overrides", "Produce WRITE Topic:t")
	f("", inexact, "JoinGroup READ Group:*")
	f("", inexact, "JoinGroup READ Group:")
	f("", `\x1b`, "JoinGroup READ Group:a\x1b[2J")
	f("", inexact, "Produce WRITE Topic:t DefaultAllow 10.0.0.7 User:*")
	if isExact(acl.Binding{Principal: "User:ann", Host: acl.AnyHost, Pattern: acl.Pattern{Type: acl.Group, Name: " *"}}) {
		t.Error("a name that kafka-acls.sh trims to * is exact")
	}
}

func TestAnExactHostKeepsItsZone(t *testing.T) {
	const host = "fe80:0:0:0:0:0:0:7%2"
	const write = "Produce WRITE Topic:t DefaultAllow " + host
	checkSuggestion(t, Options{Bits: map[int]int{128: 128}}, "", "WRITE TOPIC:t "+host, "the zone", write)
	checkSuggestion(t, Options{Bits: map[int]int{128: 64}}, "", "WRITE TOPIC:t fe80::/64", "", write)
	for aclHost, want := range map[string]Verdict{host: Allowed, "fe80::/64": Allowed, "fe80:0:0:0:0:0:0:7": Denied, "fe80:0:0:0:0:0:0:7%3": Denied} {
		setup := setupOf(t, "", "WRITE Topic:t")
		setup.ACLs[0].Host = aclHost
		if got := NewJudge(setup).Met(&needsOf(logOf(t, write))[0]); got != want {
			t.Errorf("verdict with the host %s = %d, want %d", aclHost, got, want)
		}
	}
}

func TestAPrincipalThatListsAndDescribesGroupsGetsAWildcardIfItHadOne(t *testing.T) {
	const list, describe, offsets = "ListGroups DESCRIBE" + cluster, "DescribeGroups DESCRIBE Group:g", "OffsetFetch DESCRIBE Topic:t"
	checkSuggestion(t, Options{}, "", "DESCRIBE GROUP:*, DESCRIBE TOPIC:*", "wildcard", "ListOffsets DESCRIBE Topic:t", list, describe, offsets)
	checkSuggestion(t, Options{}, "", "DESCRIBE GROUP:*, DESCRIBE TOPIC:t, READ TOPIC:u", "", list, describe, offsets, "Fetch READ Topic:u")
	checkSuggestion(t, Options{}, "", "DESCRIBE GROUP:g", "", describe)
	checkSuggestion(t, Options{}, "", "DESCRIBE GROUP:g", "lists all groups", list, describe+" t")
	checkSuggestion(t, Options{}, "", "READ GROUP:g", "lists all groups", list, describe, "JoinGroup READ Group:g")
	checkSuggestion(t, Options{}, "", "DESCRIBE GROUP:g", "lists all groups", list, describe+" *", describe+"2 DefaultDeny")
	checkSuggestion(t, Options{}, "DESCRIBE_CONFIGS Group:payroll", "DESCRIBE GROUP:g", "lists all groups", list, describe)
	prefix := Options{Prefixes: []acl.Pattern{{Type: acl.Group, Name: "g", Kind: acl.Prefixed}}}
	checkSuggestion(t, prefix, "", "DESCRIBE GROUP:g…", "lists all groups", list, describe)
}

func TestALogShowsAHostRestrictionOnlyIfADecisionDependedOnTheHost(t *testing.T) {
	byACL := func(host, permission string) string {
		return " based on rule MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=t, patternType=LITERAL, " +
			"principal=User:ann, host=" + host + ", operation=ALL, permissionType=" + permission + "])"
	}
	const byDefault, newPod = " based on rule DefaultDeny", "10.0.0.9"
	for _, c := range []struct{ denial, grant, want string }{
		{byDefault, byACL("*", "ALLOW"), "*"},
		{byDefault, " based on rule DefaultAllow", "*"},
		{byACL("*", "DENY"), byACL("*", "ALLOW"), "*"},
		{byDefault, byACL("10.0.0.8/30", "ALLOW"), newPod},
		{byACL("10.0.0.5", "DENY"), byACL("*", "ALLOW"), newPod},
		{"", "", newPod}, // the ZooKeeper authorizer
	} {
		text := textOf("Metadata DESCRIBE Topic:t DefaultDeny 10.0.0.5",
			"Metadata DESCRIBE Topic:t DefaultAllow "+newPod, "Produce WRITE Topic:t DefaultAllow "+newPod)
		text = strings.NewReplacer(byDefault, c.denial, " based on rule DefaultAllow", c.grant).Replace(text)
		s, err := Suggest(trafficOf(t, text), setupOf(t, "", ""), Options{})
		if err != nil || len(s.ACLs) != 1 || s.ACLs[0].Host != c.want {
			t.Errorf("Suggest(%s) = %v, %v, want one ACL with the host %s", text, s, err, c.want)
		}
	}
}
