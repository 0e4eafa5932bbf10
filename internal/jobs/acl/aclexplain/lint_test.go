package aclexplain_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclexplain"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

var (
	kafka43      = kafkaversion.Version{Name: "4.3", Known: true}
	kafka44      = kafkaversion.Version{Name: "4.4", Known: true, CIDR: true}
	notFinalized = kafkaversion.Version{Name: "4.4", Known: true, CIDR: true, MetadataVersion: 30}
)

func binding(permission acl.Permission, op acl.Operation, host string) acl.Binding {
	return acl.Binding{Pattern: acl.Pattern{Type: acl.Topic, Name: "t", Kind: acl.Literal}, Principal: "User:ann", Host: host, Operation: op, Permission: permission}
}

func read(host string) acl.Binding { return binding(acl.Allow, acl.Read, host) }

// lint returns the result without remarks on groups, and its findings as "code: instead; …".
func lint(t *testing.T, v kafkaversion.Version, properties []string, acls ...acl.Binding) (aclexplain.LintResult, string) {
	t.Helper()
	c, err := serverconfig.Load("", properties)
	if err != nil {
		t.Fatal(err)
	}
	s := &aclsource.Setup{ACLs: acls, Config: c, Version: v, Entries: make([]aclsource.Entry, len(acls))}
	r := aclexplain.Lint(s, false, nil)
	r.Findings = slices.DeleteFunc(r.Findings, func(f aclexplain.Finding) bool { return f.Code == aclexplain.NoGroup })
	var texts []string
	for _, f := range r.Findings {
		texts = append(texts, strings.TrimSuffix(string(f.Code)+": "+f.Instead, ": "))
	}
	return r, strings.Join(texts, "; ")
}

func TestInactiveRangeIsAFindingAndCoversNoOtherACL(t *testing.T) {
	for _, wider := range []acl.Binding{read("10.0.0.0/24"), read("10.0.0.1/32"), binding(acl.Deny, acl.All, "10.0.0.0/24")} {
		r, got := lint(t, kafka43, nil, read("10.0.0.1"), wider)
		if r.Count() != 1 || !strings.HasPrefix(got, "range-inactive") || r.Findings[0].Rule != 1 || !strings.Contains(strings.Join(r.Notes, " "), "diff --upgrade") {
			t.Errorf("4.3 with %s: %+v", wider, r)
		}
		if r, got = lint(t, kafka44, nil, read("10.0.0.1"), wider); r.Count() != 1 || strings.Contains(got, "range-inactive") {
			t.Errorf("4.4 with %s: %+v", wider, r)
		}
	}
}

func TestRangesAreRecommendedOnlyWhereTheyWork(t *testing.T) {
	for _, hosts := range []string{
		"10.0.0.0 10.0.0.1", "2001:db8::1", "10.0.0.*", "10.0.0.0-10.0.0.7", "10.0.0.0/255.0.0.0", "10.0.0.5/24",
		"::ffff:10.0.0.0/120", "::10.0.0.0/120", "fe80:0:0:0:0:0:0:1%4",
	} {
		var acls []acl.Binding
		for host := range strings.FieldsSeq(hosts) {
			acls = append(acls, read(host))
		}
		for _, v := range []kafkaversion.Version{kafka43, notFinalized} {
			if _, got := lint(t, v, nil, acls...); strings.Contains(got, "/") {
				t.Errorf("%s on %#v: %s", hosts, v, got)
			}
		}
		if r, got := lint(t, kafkaversion.Default(), nil, acls...); !strings.Contains(got, "/") || !strings.Contains(strings.Join(r.Notes, " "), "4.4 (assumed)") {
			t.Errorf("%s on the default version: %s; note %q", hosts, got, r.Notes)
		}
	}
	if r, _ := lint(t, kafkaversion.Default(), nil, read("*")); strings.Contains(strings.Join(r.Notes, " "), "Checked for") {
		t.Errorf("note without any range: %s", r.Notes)
	}
}

func TestPrincipalsThatNoClientCanHave(t *testing.T) {
	mutual := []string{"listeners=SSL://10.0.0.1:9093", "ssl.client.auth=required"}
	const rule = "listener.name.ssl.ssl.principal.mapping.rules=RULE:^CN=([^,]*).*$/$1/"
	for _, c := range []struct {
		properties      []string
		principal, want string
	}{
		{nil, "User:CN=ann, OU=Apps, O=Example", "principal: User:CN=ann,OU=Apps,O=Example"},
		{nil, "User:emailAddress=a@b,CN=ann", "principal: User:1.2.840.113549.1.9.1=#1603614062,CN=ann"},
		{nil, "User:/O=Example/CN=ann", "principal: User:CN=ann,O=Example"},
		{nil, "User:CN=ann,OU=Apps,O=Example", ""},
		{nil, "User:ann", ""},
		{nil, "User:dXNlcg==", ""},
		{[]string{"ssl.principal.mapping.rules=RULE:^(.*)$/$1/L"}, "User:cn=ann", ""},
		{[]string{"principal.builder.class=com.example.Builder"}, "User:CN=ann, O=x", ""},
		{mutual, "User:ann", "principal"},
		{mutual, "User:*", ""},
		{mutual, "User:ANONYMOUS", ""},
		{append([]string{rule}, mutual...), "User:ann", ""},
		{append([]string{rule}, mutual...), "User:CN=ann,O=x", "principal: User:ann"},
		{mutual[:1], "User:CN=ann", "principal"},
		{[]string{"listeners=SASL_SSL://10.0.0.1:9093"}, "User:ann", ""},
	} {
		b := read("*")
		b.Principal = c.principal
		if _, got := lint(t, kafka44, c.properties, b); got != c.want {
			t.Errorf("%s with %v: %q, want %q", c.principal, c.properties, got, c.want)
		}
	}
}

func TestClusterACLsMayBeForAControllerListener(t *testing.T) {
	b := binding(acl.Allow, acl.ClusterAction, "*")
	b.Type, b.Name, b.Principal = acl.Cluster, acl.ClusterName, "User:CN=broker1"
	if _, got := lint(t, kafka44, []string{"listeners=SASL_SSL://10.0.0.1:9093", "controller.listener.names=CONTROLLER"}, b); got != "" {
		t.Errorf("got %s", got)
	}
}

func TestNamesThatNoTopicCanHave(t *testing.T) {
	for p, want := range map[acl.Pattern]string{
		{Type: acl.Topic, Kind: acl.Literal, Name: "salaries "}:              `topic-name: name "salaries"`,
		{Type: acl.Topic, Kind: acl.Prefixed, Name: `"app."`}:                `topic-name: name "app."`,
		{Type: acl.Topic, Kind: acl.Literal, Name: "a,b"}:                    "topic-name: one ACL for each topic",
		{Type: acl.Topic, Kind: acl.Literal, Name: "café"}:                   "topic-name",
		{Type: acl.Topic, Kind: acl.Literal, Name: ".."}:                     "topic-name",
		{Type: acl.Topic, Kind: acl.Literal, Name: strings.Repeat("a", 250)}: "topic-name",
		{Type: acl.Topic, Kind: acl.Literal, Name: strings.Repeat("a", 249)}: "",
		{Type: acl.Topic, Kind: acl.Prefixed, Name: "."}:                     "",
		{Type: acl.Topic, Kind: acl.Literal, Name: "*"}:                      "",
		{Type: acl.Group, Kind: acl.Literal, Name: "my group"}:               "",
	} {
		b := read("*")
		b.Pattern = p
		if _, got := lint(t, kafka44, nil, b); got != want {
			t.Errorf("%+v: %q, want %q", p, got, want)
		}
	}
}

func TestDescribeOfProducersAndConsumersIsOneRemark(t *testing.T) {
	r, got := lint(t, kafka44, nil,
		binding(acl.Allow, acl.Write, "10.0.0.1"), binding(acl.Allow, acl.Describe, "10.0.0.1"), binding(acl.Allow, acl.Create, "10.0.0.1"),
		read("10.0.0.7"), binding(acl.Allow, acl.Describe, "10.0.0.7"))
	if got != "implied" || r.Count() != 0 || !strings.Contains(r.Findings[0].Text, "2 in all") {
		t.Errorf("got %+v", r)
	}
}

func TestOnlyAClientListenerThatServesIPv6MeansDualStack(t *testing.T) {
	for listeners, want := range map[string]bool{
		"SASL_SSL://:9093": true, "SASL_SSL://[::]:9093": true, "SASL_SSL://${POD_IP}:9093": false, "SASL_SSL://10.0.0.1:9093,C://:9094": false,
		"SASL_SSL://0.0.0.0:9093": true, "SASL_SSL://[fd00::1]:9093": true, "SASL_SSL://kafka:9093": false,
	} {
		_, got := lint(t, kafka44, []string{"listeners=" + listeners, "controller.listener.names=C"}, read("10.0.0.1"))
		if strings.HasPrefix(got, "one-family") != want {
			t.Errorf("%s: %q", listeners, got)
		}
	}
}

func TestOtherPrincipalTypesAreFindingsOnlyWithKafkasOwnClasses(t *testing.T) {
	group, lower := read("*"), read("*")
	group.Principal, lower.Principal = "Group:ops", "user:ann"
	for property, want := range map[string]string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer": "principal; principal: User:ann",
		"authorizer.class.name=com.example.DirectoryAuthorizer":                         "principal: User:ann",
		"principal.builder.class=com.example.Builder":                                   "principal: User:ann",
	} {
		r, got := lint(t, kafka44, []string{property}, group, lower)
		if noted := strings.Contains(strings.Join(r.Notes, " "), "other types than User"); got != want || noted != (r.Count() == 1) {
			t.Errorf("%s: findings %q and notes %q, want %q", property, got, r.Notes, want)
		}
	}
}

func TestWithoutAuthenticationEveryClientIsReportedAsAnonymous(t *testing.T) {
	r, _ := lint(t, kafka44, []string{"listeners=PLAINTEXT://localhost:9092"}, read("*"))
	if r.Count() != 1 || !strings.Contains(r.Findings[0].Text, "every client is User:ANONYMOUS") {
		t.Errorf("findings = %+v", r.Findings)
	}
}
