package reproduce

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func must[T any](value T, err error) func(testing.TB) T {
	return func(tb testing.TB) T {
		tb.Helper()
		if err != nil {
			tb.Fatal(err)
		}
		return value
	}
}

// allowOn returns an ALLOW ACL for a literal resource and every host.
func allowOn(t acl.ResourceType, name, principal string, op acl.Operation) acl.Binding {
	return acl.Binding{Pattern: acl.Pattern{Type: t, Name: name, Kind: acl.Literal}, Principal: principal, Host: "*", Operation: op, Permission: acl.Allow}
}

func deny(b acl.Binding) acl.Binding {
	b.Permission = acl.Deny
	return b
}

func prefixed(b acl.Binding) acl.Binding {
	b.Kind = acl.Prefixed
	return b
}

// planAndOpen plans a lab, writes its files and opens them.
func planAndOpen(t *testing.T, properties string, acls ...acl.Binding) (*Setup, *Book) {
	t.Helper()
	parsed := must(javaprops.Parse("p", []byte(properties)))(t)
	setup := mustPlan(t, Source{Name: "x", Rules: acls, Properties: parsed.Map()})
	dir := t.TempDir()
	for _, f := range must(setup.Files("x.yaml"))(t) {
		writeTo(t, dir, f.Name, string(f.Content))
	}
	labFile := must(topology.Load(filepath.Join(dir, "x.yaml")))(t)
	return setup, must(Open(labFile))(t)
}

// passingResults returns the results of a run in which every decision is seen as the file expects it.
func passingResults(b *Book) []Result {
	var results []Result
	for i := range b.Rows {
		for _, c := range b.Rows[i].Cells {
			q := b.Rows[i].query(c.Operation)
			results = append(results, Result{
				Principal: q.Principal, From: q.Client, Resource: resourceText(q.Type, q.Name), Operation: q.Operation.String(),
				Expected: decisionText(c.Allow), Seen: decisionText(c.Allow), Outcome: outcome.Passed, query: q, policy: b.policy,
			})
		}
	}
	return results
}

func TestAnACLIsExercisedOrNamedWithItsReason(t *testing.T) {
	const mutual, plain = "listeners=SSL://:9093\nssl.client.auth=required\n", productionProperties
	read := func(name string) acl.Binding { return allowRead("User:"+name, "*", "orders") }
	for name, test := range map[string]struct {
		properties string
		acls       []acl.Binding // the first is the one in question
		kind       GapKind       // "": exercised
		reason     string
	}{
		"a prefix whose first sample is denied": {plain, []acl.Binding{prefixed(allowRead("User:ann", "*", "app")), deny(allowOn(acl.Topic, "app1", "User:ann", acl.All))}, "", ""},
		"a range with a denied part":            {plain, []acl.Binding{allowRead("User:ann", "10.0.0.0/8", "a"), deny(allowRead("User:*", "10.0.0.0/9", "a"))}, "", ""},
		"only the implied DESCRIBE is left":     {plain, []acl.Binding{read("ann"), deny(read("ann"))}, "", ""},
		"redundant":                             {plain, []acl.Binding{read("ann"), allowOn(acl.Topic, "*", "User:*", acl.All)}, "", ""},
		"of a super user":                       {plain, []acl.Binding{read("kafka")}, "", ""},
		"a name and the subject with that name": {plain, []acl.Binding{read("CN=ann"), read("ann")}, "", ""},
		"a subject with an e-mail address":      {mutual, []acl.Binding{read("1.2.840.113549.1.9.1=#160d61406578616d706c652e636f6d,CN=ann")}, "", ""},
		"mapped by the listener's own rules":    {mutual + "listener.name.ssl.ssl.principal.mapping.rules=RULE:^CN=([^,]*).*$/$1/", []acl.Binding{read("ann")}, "", ""},
		"everyone, with certificates only":      {mutual, []acl.Binding{read("*")}, "", ""},
		"anonymous on SSL without client auth":  {"listeners=SSL://:9093", []acl.Binding{read("ANONYMOUS")}, "", ""},
		"a subject on SSL without client auth":  {"listeners=SSL://:9093", []acl.Binding{read("CN=ann")}, Unmatchable, "ssl.client.auth"},
		"anonymous without such a listener":     {plain, []acl.Binding{read("ANONYMOUS")}, Unmatchable, "anonymous"},
		"a subject with spaces":                 {plain, []acl.Binding{read("CN=a, OU=b")}, Unmatchable, "CN=a,OU=b"},
		"a bare name without mapping rules":     {mutual, []acl.Binding{read("ann")}, Unmatchable, "DEFAULT"},
		"a group principal":                     {plain, []acl.Binding{allowRead("Group:developers", "*", "a")}, Unobservable, "type User"},
		"an impossible topic":                   {plain, []acl.Binding{allowRead("User:ann", "*", "salaries ")}, Unmatchable, "no topic"},
		"a host name":                           {plain, []acl.Binding{allowRead("User:ann", "example.com", "a")}, Unmatchable, "not an IP address"},
		"an invalid range":                      {plain, []acl.Binding{allowRead("User:ann", "10.0.0.0/33", "a")}, Unmatchable, "no effect"},
		"a range before 4.4":                    {plain + "inter.broker.protocol.version=3.7", []acl.Binding{allowRead("User:ann", "10.0.0.0/8", "a")}, Unmatchable, "before Kafka 4.4"},
		"a meaningless operation":               {plain, []acl.Binding{allowOn(acl.Group, "g", "User:ann", acl.Create)}, Unmatchable, "no request needs"},
		"a loopback host":                       {plain, []acl.Binding{allowRead("User:ann", "127.0.0.1", "a")}, Unobservable, "loopback"},
		"a delegation token":                    {plain, []acl.Binding{allowOn(acl.DelegationToken, "t", "User:ann", acl.Describe)}, Unobservable, "no request for"},
		"CREATE denied on a topic only":         {plain, []acl.Binding{deny(allowOn(acl.Topic, "pay", "User:ops", acl.Create)), allowOn(acl.Topic, "pay", "User:ops", acl.Describe), allowOn(acl.Cluster, acl.ClusterName, "User:ops", acl.Create)}, Overridden, "CREATE on the cluster"},
		"a DENY of a super user":                {plain, []acl.Binding{deny(read("kafka"))}, Overridden, "super.users"},
		"under a wider DENY":                    {plain, []acl.Binding{read("ann"), deny(prefixed(allowOn(acl.Topic, "ord", "User:*", acl.All)))}, Overridden, "by ACL 2: DENY User:* ALL on Topic:ord… from *"},
	} {
		t.Run(name, func(t *testing.T) {
			setup, book := planAndOpen(t, test.properties, test.acls...)
			c := book.Coverage(passingResults(book))
			setup.Locate(book.entries)
			if !slices.Equal(setup.Gaps, c.NotExercised) || c.ACLs != len(test.acls) || c.Exercised+len(c.NotExercised) != c.ACLs {
				t.Errorf("lab init names %v, but check has %+v", setup.Gaps, c)
			}
			switch gaps := c.NotExercised; {
			case test.kind == "" && len(gaps) > 0, test.kind != "" && (len(gaps) != 1 || gaps[0].Kind != test.kind || !strings.Contains(gaps[0].Reason, test.reason)):
				t.Errorf("not exercised: %+v, want kind %q with %q", gaps, test.kind, test.reason)
			}
		})
	}
}

func TestAGapFromJSONHasItsTexts(t *testing.T) {
	var g Gap
	if err := json.Unmarshal([]byte(`{"acl":"ALLOW User:ann","reason":"why","file":"x.yaml","line":7}`), &g); err != nil {
		t.Fatal(err)
	}
	if want := "x.yaml:7: ALLOW User:ann"; g.Text() != want || g.Why() != "why" {
		t.Errorf("Text(), Why() = %q, %q, want %q and the reason", g.Text(), g.Why(), want)
	}
}

// The planner's search is compared with trying every request of a small universe.
func TestAnACLIsCalledOverriddenOnlyIfItAlwaysIs(t *testing.T) {
	overridden := 0
	for seed := range uint64(100) {
		g := &generatedCluster{Rand: rand.New(rand.NewPCG(seed, 0))}
		var acls []acl.Binding
		for range 8 {
			acls = append(acls, acl.Binding{
				Pattern:   acl.Pattern{Type: acl.Topic, Name: oneOf(g, "a", "a1", "ab", "*"), Kind: oneOf(g, acl.Literal, acl.Prefixed)},
				Principal: oneOf(g, "User:ann", "User:*"), Host: oneOf(g, "*", "10.0.0.0/30", "10.0.0.0/31", "10.0.0.2/31", "10.0.0.1", "0.0.0.0/0", "::/0"),
				Operation: oneOf(g, acl.All, acl.All, acl.Read, acl.Describe), Permission: oneOf(g, acl.Allow, acl.Deny),
			})
		}
		_, book := planAndOpen(t, productionProperties, acls...)
		for _, gap := range book.Coverage(passingResults(book)).NotExercised {
			b := book.Rules[gap.Number-1]
			if gap.Kind == Overridden {
				overridden++
			} else if b.Name != "*" {
				t.Errorf("seed %d: %+v, want it exercised or overridden", seed, gap)
			}
			for _, name := range []string{"a", "a1", "a1z", "ab", "abz", "az", "z"} {
				for _, from := range []string{"10.0.0.0", "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "2001:db8::1"} {
					for _, who := range []string{"User:ann", "User:bob"} {
						for _, op := range observableOperations(acl.Topic) {
							if q := (acl.Query{Principal: who, Client: netip.MustParseAddr(from), Operation: op, Type: acl.Topic, Name: name}); book.decides(gap.Number, q) {
								t.Fatalf("seed %d: %+v, but it decides %+v", seed, gap, q)
							}
						}
					}
				}
			}
		}
	}
	if overridden < 20 {
		t.Errorf("only %d ACLs were overridden: the test shows little", overridden)
	}
}

func TestUnknownAnonymousAndSuperUsersAreAlwaysChecked(t *testing.T) {
	setup, _ := planAndOpen(t, "listeners=PLAINTEXT://:9092,SSL://:9093,SASL_SSL://:9094\nssl.client.auth=requested\nsuper.users=User:ops", companyACLs(500)...)
	for _, want := range []string{"User:ANONYMOUS PLAINTEXT", "User:ANONYMOUS SSL", "User:CN=stranger SSL", "User:stranger SASL_SSL", "User:ops SASL_SSL"} {
		if !slices.ContainsFunc(setup.Expect, func(r Row) bool { return r.Principal+" "+r.Listener == want }) {
			t.Errorf("no expectation for %s", want)
		}
	}
}

func TestADenyIsCheckedWhereAnAllowWouldOtherwiseDecide(t *testing.T) {
	setup, _ := planAndOpen(t, productionProperties, deny(allowRead("User:*", "10.9.0.0/16", "*")), allowRead("User:ann", "*", "orders"))
	if !slices.ContainsFunc(setup.Expect, func(r Row) bool {
		return r.Principal == "User:ann" && r.Name == "orders" && slices.Contains(r.Cells, Expected{acl.Read, false, 1})
	}) {
		t.Errorf("no expectation in which ACL 1 denies ann READ on orders: %+v", setup.Expect)
	}
}

func TestALargeLabUsesSideFilesAndGrowsWithItsACLs(t *testing.T) {
	testenv.Long(t, "it writes and checks a large lab")
	manyHosts := make([]acl.Binding, 5000)
	for i := range manyHosts {
		manyHosts[i] = allowRead("User:ann", fmt.Sprintf("%d.%d.0.7", 1+i%120, i/120), "orders")
	}
	for name, acls := range map[string][]acl.Binding{"a company": companyACLs(5000), "many hosts": manyHosts} {
		setup, book := planAndOpen(t, productionProperties+"ssl.keystore.password=hunter2\n", acls...)
		results := passingResults(book)
		if c := book.Coverage(results); c.Exercised != len(acls) || len(results) > 8*len(acls) {
			t.Errorf("%s: %s with %d decisions, want all with at most 8 each", name, c, len(results))
		}
		files := must(setup.Files("x.yaml"))(t)
		if len(files) != 4 || slices.ContainsFunc(files, func(f File) bool { return strings.Contains(string(f.Content), "hunter2") }) {
			t.Errorf("%s: %d files, want a lab file and three side files without the password", name, len(files))
		}
	}
}

func TestAssumptionsAreNoted(t *testing.T) {
	ranged := allowRead("User:ann", "10.0.0.0/8", "orders")
	for properties, want := range map[string]string{
		"listeners=SASL_SSL://:1":                                       "Kerberos (GSSAPI) is reproduced with passwords",
		"listeners=SASL_SSL://:1\nsasl.enabled.mechanisms=OAUTHBEARER":  "OAUTHBEARER is reproduced with passwords",
		"principal.builder.class=com.example.Teams":                     "principal.builder.class",
		"super.users=User:ANONYMOUS":                                    "ACLs do not restrict them",
		"super.users=User:a, User:b":                                    "separated by semicolons",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer": "Kafka before 4.0 (from authorizer.class.name)",
		"listeners=SSL://:1":                                            "ACLs that the source ignores",
		"listeners=SSL://:1\nauthorizer.class.nam=x":                    "ACLs that the source ignores",
		"node.id=1":          "Assumed: SASL_SSL with passwords; Kafka's StandardAuthorizer; no super users; allow.everyone.if.no.acl.found=false",
		productionProperties: "Kafka 4.4 (assumed): ACLs with CIDR hosts (1) match the addresses in their ranges. Before 4.4 they match no client, which reverses 4",
		productionProperties + "inter.broker.protocol.version=3.7": "Kafka 3.7 (from inter.broker.protocol.version): ACLs with CIDR hosts (1) have no effect",
	} {
		setup, _ := planAndOpen(t, properties, ranged)
		if notes := strings.Join(mustParse(t, setup.YAML()).Notes, "\n"); !strings.Contains(notes, want) {
			t.Errorf("%q: notes = %s\nwant %q", properties, notes, want)
		}
	}
}

func TestEachPrincipalIsTestedOnAListenerForClients(t *testing.T) {
	const brokers = "inter.broker.listener.name=BROKERS\nlisteners=BROKERS://:1,APPS://:2\nssl.client.auth=required\nlistener.security.protocol.map="
	for _, c := range []struct{ properties, principal, want string }{
		{"", "User:ann", "SASL_SSL"},
		{"", "User:CN=ann", "SSL"},
		{"", "User:ANONYMOUS", "PLAINTEXT"},
		{brokers + "BROKERS:SSL,APPS:SSL", "User:CN=ann", "APPS"},
		{brokers + "BROKERS:SASL_SSL,APPS:SSL\nssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/", "User:ann", "APPS"},
		{brokers + "BROKERS:SSL,APPS:SASL_SSL", "User:CN=ann", "BROKERS"},
	} {
		setup, _ := planAndOpen(t, c.properties, allowRead(c.principal, "*", "orders"))
		i := slices.IndexFunc(setup.Expect, func(r Row) bool { return r.Principal == c.principal })
		if len(setup.Gaps) > 0 || i < 0 || setup.Expect[i].Listener != c.want {
			t.Errorf("%s with %q: rows %+v, gaps %v, want it on %s", c.principal, c.properties, setup.Expect, setup.Gaps, c.want)
		}
	}
}

func TestOnlyAnErrorAfterAuthorizationCountsAsAllowed(t *testing.T) {
	for code, want := range map[int16]string{
		0: "allow", kerr.TopicAlreadyExists.Code: "allow", kerr.TopicAuthorizationFailed.Code: "deny",
		kerr.RequestTimedOut.Code: "", kerr.NotController.Code: "", kerr.InvalidRequest.Code: "", 9999: "",
	} {
		allowed, err := createTopicProbe("a").decision(&kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{ErrorCode: code}}})
		if (err != nil) != (want == "") || err == nil && decisionText(allowed) != want {
			t.Errorf("error code %d = %t, %v, want %q", code, allowed, err, want)
		}
	}
}

func TestEveryReportHasTheCoverageAndFailsARunThatProvedNothing(t *testing.T) {
	_, book := planAndOpen(t, productionProperties, allowRead("User:ann", "*", "a"), allowRead("Group:developers", "*", "a"))
	r := &Run{File: "x.yaml", Results: passingResults(book)}
	r.Coverage = book.Coverage(r.Results)
	dir := t.TempDir()
	if err := r.Report("check").Write(dir); err != nil || r.Verdict().Outcome != outcome.Passed {
		t.Fatal(err, r.Verdict())
	}
	for _, name := range []string{report.HTMLFile, report.JSONFile, report.JUnitFile} {
		text := string(must(os.ReadFile(filepath.Join(dir, name)))(t))
		gap := "not exercised: 2: ALLOW Group:developers"
		if name == report.HTMLFile {
			gap = `not exercised: 1 of 2</h3></summary><ul><li id="acl-2">#2 ` + book.entries[1].File + fmt.Sprintf(":%d: ALLOW Group:developers", book.entries[1].Line)
		}
		if !strings.Contains(text, "1 of 2 ACLs exercised") || !strings.Contains(text, gap) {
			t.Errorf("%s lacks the coverage", name)
		}
	}
	unproven := &Run{Results: []Result{{Outcome: outcome.Skipped, Why: "another principal"}}}
	r.RequireCoverage = true
	for _, one := range []*Run{r, unproven} {
		if rep := one.Report("check"); one.Verdict().Outcome != outcome.Inconclusive || rep.Succeeded || rep.Totals.Failed != 1 {
			t.Errorf("%+v, %+v, want an inconclusive run and a failed report", one.Verdict(), rep.Totals)
		}
	}
}

func TestARunPassesOnlyIfItExercisedOneOfItsACLs(t *testing.T) {
	for properties, passes := range map[string]bool{productionProperties: true, "listeners=PLAINTEXT://:9092": false} {
		_, book := planAndOpen(t, properties, allowRead("User:shop", "*", "orders"))
		r := &Run{Results: passingResults(book)}
		r.Coverage = book.Coverage(r.Results)
		if v := r.Verdict(); (v.Outcome == outcome.Passed) != passes || r.Report("check").Succeeded != passes {
			t.Errorf("with %s, Verdict() = %+v, want a pass to be %t", r.Coverage, v, passes)
		}
	}
	if v := (&Run{Results: []Result{{Outcome: outcome.Passed}}}).Verdict(); v.Outcome != outcome.Passed || !v.Partial {
		t.Errorf("without ACLs, Verdict() = %+v, want a partial pass", v)
	}
}

func TestAdvertisedListenersAreNotDroppedSilently(t *testing.T) {
	for _, protocols := range []string{"APPS:SSL", "APPS:SSL,PLAINTEXT:PLAINTEXT"} {
		_, err := planSource(Source{Name: "x", Rules: []acl.Binding{allowRead("User:ann", "*", "a")}, Properties: map[string]string{
			"advertised.listeners": "APPS://kafka:9093", "listener.security.protocol.map": protocols,
		}})
		if err == nil || !strings.Contains(err.Error(), "--set listeners=") {
			t.Errorf("%s: %v, want an error that asks for listeners", protocols, err)
		}
	}
}

func TestARepeatedACLCountsOnce(t *testing.T) {
	_, book := planAndOpen(t, productionProperties, allowRead("User:ann", "*", "a"), allowRead("User:ann", "*", "a"))
	if c := book.Coverage(passingResults(book)); c.ACLs != 1 || c.Exercised != 1 {
		t.Errorf("%s, want 1 of 1", c)
	}
}

func TestWideningARangeByOneBitChangesAnExpectedDecision(t *testing.T) {
	for host, wider := range map[string]string{"10.1.0.0/24": "10.1.0.0/23", "10.1.1.0/24": "10.1.0.0/23", "10.1.0.7": "10.1.0.6/31", "10.1.0.2/31": "10.1.0.0/30", "2001:db8:1::/64": "2001:db8:1::/63"} {
		setup, _ := planAndOpen(t, productionProperties, allowRead("User:ann", host, "a"))
		if !slices.ContainsFunc(setup.Expect, func(r Row) bool {
			return r.Principal == "User:ann" && r.Name == "a" && acl.Matches(wider, r.From) && slices.Contains(r.Cells, Expected{Operation: acl.Read})
		}) {
			t.Errorf("%s: no denial is expected inside %s", host, wider)
		}
	}
}

func TestACIDRACLIsNotExercisedOnAReleaseThatIgnoresIt(t *testing.T) {
	_, book := planAndOpen(t, productionProperties, allowRead("User:ann", "*", "a"), deny(allowRead("User:eve", "10.1.5.0/24", "a")))
	book.observeVersion(kafkaversion.Version{Name: "4.3.0"})
	if c := book.Coverage(passingResults(book)); c.Exercised != 1 || c.NotExercised[0].Kind != Unmatchable || len(book.Notes()) != 1 {
		t.Errorf("coverage = %+v, notes = %q, want the DENY named as unmatchable", c, book.Notes())
	}
}

func TestAFullKerberosNameIsUnmatchableUnlessAnotherMechanismGivesIt(t *testing.T) {
	const properties = "listeners=SASL_PLAINTEXT://:9092\nsasl.enabled.mechanisms=GSSAPI"
	acls := []acl.Binding{allowOn(acl.Topic, "t", acl.Everybody, acl.Read), deny(allowOn(acl.Topic, "t", "User:ann@EXAMPLE.COM", acl.Read))}
	_, book := planAndOpen(t, properties, acls...)
	if c := book.Coverage(passingResults(book)); c.Exercised != 1 || len(c.NotExercised) != 1 || c.NotExercised[0].Kind != Unmatchable ||
		!strings.Contains(c.NotExercised[0].Reason, "Kerberos") {
		t.Errorf("Coverage with GSSAPI = %+v, want an unmatchable DENY", c)
	}
	if _, book = planAndOpen(t, properties+",PLAIN", acls...); book.Coverage(passingResults(book)).Exercised != 2 {
		t.Errorf("Coverage with PLAIN = %+v, want both ACLs exercised", book.Coverage(passingResults(book)))
	}
}
