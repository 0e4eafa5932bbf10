package plan

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// The labs of these tests. Each has a broker named broker1.
const (
	standaloneLab = "nodes: {broker1: {kind: broker}}\n"
	clusterLab    = "brokers: 3\n"
	engineNodeLab = "nodes: {broker1: {kind: broker, cluster: c}, e: {kind: engine, cluster: c}}\n"
	proxyLab      = "brokers: 2\nengine: kafka\n"
)

// loadWithStep plans a scenario whose second step is on line 3.
func loadWithStep(t *testing.T, lab, step string, o Options) (*Plan, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s.yaml")
	text := "steps:\n  - {connect: a, until: {connected: 1}}\n  - " + step + "\n" +
		"name: s\nsubnets: {dc: {cidr: 10.1.0.0/24}}\nclients: {a: {count: 1}}\n" + lab
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(path, o)
}

func TestAStepChangesATopicConfigOnlyWhereItTakesEffect(t *testing.T) {
	const limit = "defaults: {broker: {config: {message.max.bytes: 500}}}\n"
	for _, step := range []string{
		"{restart: broker1, with: {config: {message.max.bytes: 600}}}",
		"{restart: broker1, with: {config: {message.max.bytes: ''}}}",
		"{config: {broker1: {message.max.bytes: 600}}}",
		"{config: {broker1: {message.max.bytes: 500}}}",
	} {
		g := NewWithT(t)
		g.Expect(loadWithStep(t, standaloneLab+limit, step, Options{})).To(HaveField("Unchecked", BeEmpty()), step)
		remedies := map[string]string{clusterLab: "--set", engineNodeLab: "--target kafka", proxyLab: "Kafka nodes"}
		for lab, remedy := range remedies {
			_, err := loadWithStep(t, lab+limit, step, Options{})
			g.Expect(err).To(MatchError(MatchRegexp(`s\.yaml:3:\d+: message\.max\.bytes: .*`+remedy)), lab+step)
		}
	}
	const onKafka = "{restart: [kafka1, kafka2], with: {config: {message.max.bytes: 600}}}"
	NewWithT(t).Expect(loadWithStep(t, proxyLab, onKafka, Options{})).To(HaveField("Unchecked", BeEmpty()))
}

func TestSetGivesAClusterOneValueOrIsRefused(t *testing.T) {
	g := NewWithT(t)
	const disagreeing = clusterLab + "nodes: {broker2: {config: {message.max.bytes: 600}}}\n"
	for _, lab := range []string{standaloneLab, clusterLab, engineNodeLab, disagreeing} {
		p, err := loadWithStep(t, lab, "{for: 1s}", withSet(t, "message.max.bytes=500"))
		g.Expect(p, err).To(HaveField("Unchecked", BeEmpty()), lab)
		for _, refused := range []string{"message.max.bytes=many", "min.insync.replicas=2"} {
			_, err = loadWithStep(t, lab, "{for: 1s}", withSet(t, refused))
			g.Expect(err).To(MatchError(HavePrefix("--set: ")), lab+refused)
		}
	}
	_, err := loadWithStep(t, proxyLab, "{for: 1s}", withSet(t, "message.max.bytes=500"))
	g.Expect(err).To(MatchError(HavePrefix("--set: message.max.bytes")))
}

func TestOnlyAConfigThatCouldAffectClientsIsLeftUnchecked(t *testing.T) {
	g := NewWithT(t)
	const lab = standaloneLab +
		"defaults: {broker: {config: {queued.max.request.bytes: 1000, num.replica.fetchers: 2}}}\n"
	p, err := loadWithStep(t, lab, "{for: 1s}", Options{})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(p.Unchecked).To(ConsistOf(ContainSubstring("queued.max.request.bytes")))
	g.Expect(p.Warnings).To(ConsistOf(p.Unchecked[0], ContainSubstring("num.replica.fetchers")))

	p, err = loadWithStep(t, lab, "{for: 1s}", Options{Target: &stage.Product{Kafka: "4.4.0"}})
	g.Expect(p, err).To(And(HaveField("Unchecked", BeEmpty()), HaveField("Warnings", BeEmpty())))
}

func TestARestartMayTurnOnTheAuthorizerOnlyForLaterACLs(t *testing.T) {
	g := NewWithT(t)
	const authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	const restart = "{restart: broker1, with: {config: {authorizer.class.name: " + authorizer + "}}}"
	const acls = "acls: [{principal: 'User:ANONYMOUS', operation: READ, resource: 'Topic:t'}]\n"
	g.Expect(loadWithStep(t, standaloneLab, restart, Options{})).NotTo(BeNil())
	_, err := loadWithStep(t, standaloneLab+acls, restart, Options{})
	g.Expect(err).To(MatchError(ContainSubstring("s.yaml:8: ")))
	set := withSet(t, "authorizer.class.name="+authorizer)
	g.Expect(loadWithStep(t, standaloneLab+acls, "{for: 1s}", set)).NotTo(BeNil())
}

func TestTheExamplesAndThoseOfReleasesApplyAllTheirConfigs(t *testing.T) {
	g := NewWithT(t)
	for _, dir := range []string{"examples", "examples/*", "e2e/testdata/releases/*", "e2e/testdata/releases/*/*"} {
		files, err := filepath.Glob("../../../../" + dir + "/*.yaml")
		g.Expect(files, err).NotTo(BeEmpty(), dir)
		for _, file := range files {
			lab, err := topology.Load(file)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(labconfig.Check(lab)).Error().NotTo(HaveOccurred())
			g.Expect(labconfig.Unapplied(netlab.Localize(lab))).To(BeEmpty(), file)
			if lab.Scenario != nil && len(lab.Scenario.Steps) > 0 {
				p, err := New(file, lab, Flags{})
				g.Expect(err).NotTo(HaveOccurred(), file)
				g.Expect(p.Unchecked).To(ConsistOf(p.Untested.Differences.Lines()), file) // a released gate needs one paste
			}
		}
	}
}

func TestAKafkaBuildMayUseOnlyTheKIPsThatItIsSaidToHave(t *testing.T) {
	const (
		kafkaLab = "nodes: {broker1: {kind: kafka}}\n"
		limit    = "{config: {broker1: {max.ssl.connections: 5}}}"
		restart  = "{restart: broker1, with: {config: {max.ssl.connections: 5}}}"
		list     = "{assert: {mismatches: 0}}"
		check    = "{assert: {connected: 1}}"
	)
	tlsLimit := Options{Implemented: kip.Implemented{TLSLimit: true}}
	listing := Options{Implemented: kip.Implemented{ListingKey: 95}}
	set := withSet(t, "max.ssl.connections=5")
	for _, c := range []struct {
		lab, step string
		options   Options
		valid     bool
	}{
		{kafkaLab, limit, tlsLimit, true},
		{kafkaLab, limit, listing, false},
		{kafkaLab, restart, tlsLimit, true},
		{kafkaLab, restart, Options{}, false},
		{kafkaLab, list, listing, true},
		{kafkaLab, list, tlsLimit, false},
		{kafkaLab, check, Options{Set: set.Set, Implemented: tlsLimit.Implemented}, true},
		{kafkaLab, check, set, false},
		{kafkaLab, "{restart: broker1, with: {version: 4.3.0}}", tlsLimit, false},
		{standaloneLab, limit, tlsLimit, false},
		{proxyLab, limit, tlsLimit, false},
	} {
		if _, err := loadWithStep(t, c.lab, c.step, c.options); (err == nil) != c.valid {
			t.Errorf("%s with %s and %+v: error = %v, want valid: %v", c.step, c.lab, c.options, err, c.valid)
		}
	}
}

func TestTheACLsOfASnapshotBuildCanBeExplained(t *testing.T) {
	for version, wantCIDR := range map[string]bool{"3.7.1-SNAPSHOT": false, "4.5.0-SNAPSHOT": true, "5.0.0-SNAPSHOT": true} {
		p, err := loadWithStep(t, standaloneLab, "{assert: {connected: 1}}", Options{Target: &stage.Product{Kafka: version}})
		if err != nil {
			t.Fatal(err)
		}
		if setup, err := p.Access(p.Steps[0].Before, "broker1"); err != nil || setup.Version.CIDR != wantCIDR {
			t.Errorf("Access() on %s = %+v, %v, want CIDR: %v", version, setup, err, wantCIDR)
		}
	}
}

func TestDeletingAConfigThatIsOnlyStaticIsUnchecked(t *testing.T) {
	const deletion = "{config: {b: {max.connections: ''}}}"
	for steps, want := range map[string]int{
		deletion: 1,
		"{config: {b: {max.connections: 9}}}, " + deletion:    0,
		"{restart: b, with: {config: {max.connections: ''}}}": 0,
	} {
		p := mustPlan(t, "name: s\nnodes: {b: {kind: broker, config: {max.connections: 5}}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n"+
			"clients: {a: {count: 1}}\nsteps: ["+steps+", {connect: a, until: {connected: 1}}]\n")
		if len(p.Unchecked) != want {
			t.Errorf("%s: Unchecked = %q, want %d entries", steps, p.Unchecked, want)
		}
	}
}
