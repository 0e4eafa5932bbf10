package reproduce

import (
	"bytes"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// exampleSource returns the source in examples/acls.
func exampleSource(t *testing.T) Source {
	t.Helper()
	setup, err := aclsource.Load(t.Context(), aclsource.Options{Files: []string{"../../../../examples/acls/acls.txt"}})
	if err != nil {
		t.Fatal(err)
	}
	rules := setup.ACLs
	p, err := javaprops.Load("../../../../examples/acls/server.properties")
	if err != nil {
		t.Fatal(err)
	}
	return Source{Name: "reproduced", Rules: rules, Properties: p.Map()}
}

func mustPlan(t *testing.T, s Source) *Setup {
	t.Helper()
	setup, err := planSource(s)
	if err != nil {
		t.Fatal(err)
	}
	return setup
}

func mustParse(t *testing.T, text []byte) *topology.Lab {
	t.Helper()
	lab, err := topology.Parse("lab.yaml", text)
	if err != nil {
		t.Fatalf("the lab file cannot be used: %v\n%s", err, text)
	}
	return lab
}

func TestPlanIsDeterministicAndItsLabFileIsValid(t *testing.T) {
	first := mustPlan(t, exampleSource(t)).YAML()
	for range 20 {
		if again := mustPlan(t, exampleSource(t)).YAML(); !bytes.Equal(first, again) {
			t.Fatalf("a second plan differs:\n%s\n%s", first, again)
		}
	}
	lab := mustParse(t, first)
	book, err := Open(lab)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := len(book.Rules), len(exampleSource(t).Rules); got != want {
		t.Errorf("rules = %d, want %d", got, want)
	}
	if err := book.LogIns(lab.Users); err != nil {
		t.Error(err)
	}
	for i := range book.Rows {
		for _, c := range book.Rows[i].Cells {
			q := book.Rows[i].query(c.Operation)
			if r := book.reason(q); r.Allowed != c.Allow || c.Rule > 0 && !book.decides(c.Rule, q) {
				t.Errorf("%+v: expected %v by %d, the rules say %v by %s", q, c.Allow, c.Rule, r.Allowed, r)
			}
		}
	}
}

func TestEveryClassOfAddressesHasAnExampleInASubnet(t *testing.T) {
	for _, hosts := range [][]string{
		{},
		{"*"},
		{"10.0.0.0/8", "10.1.0.0/16", "10.1.2.0/24", "10.1.2.3", "192.168.0.7", "192.168.0.9"},
		{"0.0.0.0/0", "::/0"},
		{"0.0.0.0/1", "128.0.0.0/1"},
		{"127.0.0.1", "127.0.0.0/8", "0:0:0:0:0:0:0:1", "::1", "fe80::/10"},
		{"198.18.0.0/15", "fd00::/8", "203.0.113.0/24", "2001:db8::/32"},
		{"10.0.0.0/31", "10.0.0.2/31", "10.0.0.0/30"},
		{"255.255.255.255", "224.0.0.1", "1.2.3.4/0"},
		{"2001:db8::1/128", "2001:db8::/127", "2001:db8:0:0:0:0:0:9"},
		{"::/1", "8000::/1"},
		{"bad/path", "example.com", "10.0.0.1-10.0.0.9", "::ffff:10.0.0.5"},
	} {
		plan := planAddresses(hosts, families())
		plan.complete(nil)
		for i, a := range plan.networks {
			for _, b := range plan.networks[:i] {
				if a.prefix.Overlaps(b.prefix) {
					t.Errorf("%v: subnets %s and %s overlap", hosts, a.prefix, b.prefix)
				}
			}
			for _, node := range plan.brokerAddresses {
				if a.prefix.Contains(node) {
					t.Errorf("%v: the broker's %s is in subnet %s", hosts, node, a.prefix)
				}
			}
		}
		seen := map[string]bool{}
		matchedHostBits := func(a netip.Addr) string {
			var b strings.Builder
			for _, h := range hosts {
				if acl.Matches(h, a) {
					b.WriteString("1")
				} else {
					b.WriteString("0")
				}
			}
			return b.String()
		}
		for _, c := range plan.classes {
			if !slices.ContainsFunc(plan.networks, func(p clientNetwork) bool { return p.prefix.Contains(c.example) }) {
				t.Errorf("%v: %s is in no subnet", hosts, c.example)
			}
			seen[matchedHostBits(c.example)] = true
		}
		// Check the addresses at and just beyond the edges of each range: each must match the same ACL hosts as one of
		// the examples.
		for _, p := range append(slices.Collect(maps.Keys(prefixSet(hosts))), netip.MustParsePrefix("172.16.0.0/12"), netip.MustParsePrefix("2a00::/16")) {
			for _, a := range []netip.Addr{p.Masked().Addr(), cidr.Last(p.Masked()), p.Masked().Addr().Prev(), cidr.Last(p.Masked()).Next()} {
				if !a.IsValid() || overlapsAny(netip.PrefixFrom(a, a.BitLen()), reservedRanges(a.Is6())) {
					continue
				}
				if !seen[matchedHostBits(a)] {
					t.Errorf("%v: no example is like %s", hosts, a)
				}
			}
		}
	}
}

func prefixSet(hosts []string) map[netip.Prefix]bool {
	set := map[netip.Prefix]bool{}
	for _, h := range hosts {
		if p, _ := hostRange(h); p.IsValid() {
			set[p] = true
		}
	}
	return set
}

func TestSubjectsAreFoundForMappedPrincipals(t *testing.T) {
	for _, test := range []struct {
		rules, name string
		found       bool
	}{
		{"DEFAULT", "CN=alice,OU=billing", true},
		{"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", "alice", true},
		{"RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L", "alice@admin", true},
		{"RULE:^CN=([^,]+).*$/$1/,DEFAULT", "alice", true},
		{"RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L,DEFAULT", "alice", true},
		{"RULE:^CN=(.*?),OU=.*,O=.*$/$1/", "alice", true},
		{"RULE:^.*,CN=([^,]+),.*O=Example$/$1/", "alice", true},
		{"RULE:^CN=(?<host>[a-z]+)\\.(prod|test)\\.example,O=(.+)$/svc-$3-${host}.$2/", "svc-acme-db.test", true},
		{"RULE:^CN=([A-Z]+)-\\d{4},OU=.+$/$1/L", "alice", true},
		{"RULE:^.*OU=Brokers.*$/kafka/,DEFAULT", "kafka", true},
		{"RULE:^(CN=[^,]+),OU=Apps$/$1/", "CN=alice", true},
		{"RULE:^CN=([^,]+).*$/$1/L", "Alice", false},
		{"RULE:^cn=(.*?),ou=(.*?),dc=(.*?),dc=(.*?)$/$1@$2/U,DEFAULT", "a@b", false},
	} {
		rules := must(principal.ParseRules(test.rules))(t)
		got := rules.SubjectFor(test.name)
		if mapped, _ := rules.Map(got); (got != "") != test.found || test.found && mapped != test.name {
			t.Errorf("SubjectFor(%q) with %s = %q, which is mapped to %q", test.name, test.rules, got, mapped)
		}
		if strings.HasSuffix(got, "=") {
			t.Errorf("SubjectFor(%q) with %s = %q, want no attribute without a value", test.name, test.rules, got)
		}
		if _, ok := unknownIdentity(principal.Listener{Protocol: "SSL", ClientAuth: "required", Rules: rules}, map[string]bool{"User:" + test.name: true}); !ok {
			t.Errorf("%s: found no unknown principal", test.rules)
		}
	}
}

func TestDeletingAnACLLeavesTheExpectationsOfOthersValid(t *testing.T) {
	rules := []acl.Binding{allowRead("User:ann", "*", "a"), allowRead("User:bob", "*", "b")}
	before, after, _ := strings.Cut(string(mustPlan(t, Source{Name: "x", Rules: rules, Properties: exampleSource(t).Properties}).YAML()), "\nacls:\n")
	_, after, _ = strings.Cut(after, "\n")
	book, err := Open(mustParse(t, []byte(before+"\nacls:\n"+after)))
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range book.Rows {
		for _, c := range row.Cells {
			if valid := book.reason(row.query(c.Operation)).Allowed == c.Allow; valid == (row.Principal == "User:ann" && c.Allow) {
				t.Errorf("%s %s on %s: valid = %t after deleting ann's ACL", row.Principal, c.Operation, row.Name, valid)
			}
		}
	}
}

// planSource plans the lab for a source whose properties are not resolved yet.
func planSource(source Source) (*Setup, error) {
	version, err := kafkaversion.ForFiles("", &serverconfig.Config{Properties: source.Properties})
	if err != nil {
		return nil, err
	}
	config, err := serverconfig.FromMap(source.Properties)
	if err != nil {
		return nil, withSourceProblems(source, err)
	}
	return Plan(source, config, version, nil)
}
