package reproduce

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

func TestTheHostWildcardIsExpectedInEachFamily(t *testing.T) {
	const v4, v6 = "203.0.113.1", "2001:db8:ffff::1"
	from := func(host string) acl.Binding { return allowRead("User:ann", host, "a") }
	for name, test := range map[string]struct {
		acls            []acl.Binding
		properties      string
		allowed, denied []string
	}{
		"alone":                 {acls: []acl.Binding{from("*")}, allowed: []string{v4, v6}},
		"made redundant":        {acls: []acl.Binding{from("*"), allowOnHost("*", acl.All)}, allowed: []string{v4, v6}},
		"before Kafka had CIDR": {acls: []acl.Binding{from("*"), deny(from("::/0"))}, properties: "inter.broker.protocol.version=3.7", allowed: []string{v4, v6}},
		"beside a DENY of IPv4": {acls: []acl.Binding{from("*"), deny(from("0.0.0.0/0"))}, allowed: []string{v6}, denied: []string{"1.0.0.0", v4, "223.255.255.255"}},
		"beside a DENY of some IPv6": {
			acls:    []acl.Binding{from("*"), deny(from("fd00::10/127"))},
			allowed: []string{v4, v6, "fd00::f", "fd00::12"}, denied: []string{"fd00::10", "fd00::11"},
		},
		"a DENY":                {acls: []acl.Binding{from("*"), deny(from("*"))}, denied: []string{v4, v6}},
		"a DENY made redundant": {acls: []acl.Binding{from("*"), deny(from("*")), deny(allowOnHost("*", acl.All))}, denied: []string{v4, v6}},
	} {
		t.Run(name, func(t *testing.T) {
			setup, _ := planAndOpen(t, productionProperties+test.properties, test.acls...)
			allowed, denied := expectedReads(setup, true), expectedReads(setup, false)
			if !slices.Equal(allowed, test.allowed) || !slices.Equal(denied, test.denied) {
				t.Errorf("allowed from %v and denied from %v, want %v and %v", allowed, denied, test.allowed, test.denied)
			}
		})
	}
}

func TestTheHostWildcardIsNotExpectedInAFamilyThatTheBrokerCannotServe(t *testing.T) {
	const v4, v6 = "203.0.113.1", "2001:db8:ffff::1"
	for settings, want := range map[string][]string{
		"SASL_SSL://0.0.0.0:1":                                     {v4, v6},
		"SASL_SSL://[::]:1":                                        {v4, v6},
		"SASL_SSL://kafka.invalid:1":                               {v4, v6},
		"SASL_SSL://10.0.0.5:1,SSL://[fd00::5]:1":                  {v4, v6},
		"SASL_SSL://10.0.0.5:1":                                    {v4},
		"SASL_SSL://[fd00::5]:1":                                   {v6},
		"SASL_SSL://:1\nKAFKA_OPTS=" + serverconfig.IPv4OnlyOption: {v4},
	} {
		path := writeTo(t, t.TempDir(), "kafka.env", "KAFKA_SASL_ENABLED_MECHANISMS=PLAIN\nKAFKA_LISTENERS="+settings+"\n")
		source := Source{Name: "x", Rules: []acl.Binding{allowRead("User:ann", "*", "a")}}
		setup := must(Plan(source, must(serverconfig.Load(path, nil))(t), kafkaversion.Version{CIDR: true}, nil))(t)
		if got := expectedReads(setup, true); !slices.Equal(got, want) {
			t.Errorf("%s: allowed from %v, want %v", settings, got, want)
		}
	}
}

func TestTheAddressesOutsideAllRangesShareADualStackSubnet(t *testing.T) {
	setup, _ := planAndOpen(t, productionProperties, allowRead("User:ann", "fd00:1::/64", "a"))
	if got := quoteAll(setup.Subnets[0].Prefixes); setup.Subnets[0].Name != "elsewhere" || got != `203.0.113.0/24, "2001:db8:ffff::/64"` {
		t.Errorf("subnets = %v, want elsewhere with a range of each family", setup.Subnets)
	}
}

// expectNarrowingFails checks the lab of an ALLOW for the host *, and then that lab with each whole family as the host.
func expectNarrowingFails(t *testing.T, target string) {
	t.Helper()
	in := initLab(t, "families-"+target, []acl.Binding{allowOn(acl.Topic, "orders", "User:alice", acl.Write)}, productionProperties)
	checkLab(t, in.lab, "--target", target)
	text := string(must(os.ReadFile(in.lab))(t))
	for _, family := range families() {
		writeTo(t, "", in.lab, strings.Replace(text, `host: "*"`, `host: "`+family.String()+`"`, 1))
		status, results := checkResults(t, in.lab, "--target", target)
		if status != 1 {
			t.Errorf("check with the host %s = exit %d, want 1", family, status)
		}
		for i := range results {
			r := &results[i]
			isLost := r.Principal == "User:alice" && r.Expected == "allow" && !family.Contains(r.From)
			if isLost != (r.Outcome == outcome.Failed) {
				t.Errorf("with the host %s, %s is %s", family, r, r.Outcome)
			}
		}
	}
}

func checkResults(t *testing.T, path string, flags ...string) (status int, results []Result) {
	t.Helper()
	r := run(t, binaryPath(t), append([]string{"check", path, "--format", "json"}, flags...)...)
	var doc checkOutput
	if err := json.Unmarshal([]byte(r.stdout), &doc); err != nil || len(doc.Results) == 0 {
		t.Fatalf("check = exit %d without results: %s", r.ExitCode(), r.stderr)
	}
	return r.ExitCode(), doc.Results
}

func TestCheckFailsAfterTheHostWildcardBecameOneFamily(t *testing.T) {
	expectNarrowingFails(t, "broker")
}

func TestLongCheckFailsAfterTheHostWildcardBecameOneFamilyOnKafka(t *testing.T) {
	testenv.Long(t, "starts Kafka")
	testkafka.Need(t, kafkahome.Default)
	expectNarrowingFails(t, "kafka")
}

func TestALabWithoutIPv6PassesOnlyWithoutExpectationsForIPv6(t *testing.T) {
	in := initLab(t, "no-ipv6", []acl.Binding{allowOn(acl.Topic, "orders", "User:alice", acl.Write)}, productionProperties)
	mustRun(t, binaryPath(t), "lab", "up", in.lab, "--no-ipv6")
	status, results := checkResults(t, in.lab)
	if status != 2 {
		t.Errorf("check = exit %d, want 2", status)
	}
	for i := range results {
		r := &results[i]
		namesCause := r.Outcome == outcome.Inconclusive && strings.Contains(r.Why, "--no-ipv6")
		if r.From.Is6() != namesCause {
			t.Errorf("%s is %s: %s", r, r.Outcome, r.Why)
		}
	}
	lines := slices.Collect(strings.Lines(string(must(os.ReadFile(in.lab))(t))))
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, `from: "2001:`) })
	checkLab(t, writeTo(t, "", in.lab, strings.Join(lines, "")))
}
