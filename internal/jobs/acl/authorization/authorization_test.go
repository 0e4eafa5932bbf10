//go:build linux

package authorization

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

func TestEachRowHasAProbe(t *testing.T) {
	probes := readProbes(t)
	for _, row := range aclneeds.Requests() {
		if probes[row.String()] == nil {
			t.Errorf("%s has no probe of its own in testdata/probes.txt", row)
		}
		delete(probes, row.String())
	}
	for name := range probes {
		t.Errorf("the probe %s has no row", name)
	}
}

func TestRequestsNeedThePermissionsInTheTable(t *testing.T) {
	c := comparison{permissionsFor: likelyPermissions, reference: map[string]results{}}
	t.Run("kafka", func(t *testing.T) {
		testenv.Long(t, "it starts a broker and a controller of Apache Kafka")
		c.runKafka(t, kafkahome.Default)
	})
	t.Run("standalone", func(t *testing.T) { c.runBrokerlab(t) })
}

func TestNoOtherACLDecidesARequest(t *testing.T) {
	testenv.Long(t, "it sends every request under every ACL to four brokers")
	c := comparison{permissionsFor: everyPermission, reference: map[string]results{}}
	t.Run("kafka", func(t *testing.T) { c.runKafka(t, kafkahome.Default) })
	t.Run("3.9.1", func(t *testing.T) { c.runKafka(t, "3.9.1") })
	t.Run("standalone", func(t *testing.T) { c.runBrokerlab(t) })
	t.Run("proxy", func(t *testing.T) {
		c.runBrokerlab(t, "engine.bootstrap.servers="+startKafka(t, kafkahome.Default).internalAddr)
	})
}

// comparison checks whether brokers authorize requests as the table in internal/kafka/aclneeds predicts. It is used for one
// broker after another.
type comparison struct {
	permissionsFor permissionChooser
	reference      map[string]results // results of the default Kafka version, keyed by the name of the table's row
}

// runKafka starts this version of Apache Kafka, and checks the table in internal/kafka/aclneeds and the ACL tools against
// Kafka's results. It stores the results of the default version in c.reference.
func (c comparison) runKafka(t *testing.T, version string) {
	t.Helper()
	cluster := startKafka(t, version)
	c.run(t, newClient(t, cluster.clientAddr), version, func(t *testing.T, row aclneeds.Request, sets []aclSet, observed results) {
		t.Helper()
		if version == kafkahome.Default {
			c.reference[row.String()] = observed
		}
		observation := kafkaObservation{row: row, sets: sets, observed: observed}
		observation.checkLogs(t, cluster)
		observation.checkExplain(t)
		observation.checkDiffMatrixAndLint(t)
		observation.checkLogTools(t)
	})
}

// runBrokerlab starts brokerlab's broker with these properties, and compares the broker's results with the table in
// internal/kafka/aclneeds and with Kafka's results in c.reference.
func (c comparison) runBrokerlab(t *testing.T, properties ...string) {
	t.Helper()
	cl := newClient(t, startBrokerlab(t, properties...))
	for key := range protocol.DefaultKeys().Names() {
		delete(cl.versions, key) // brokerlab's own APIs are not in the table
	}
	c.run(t, cl, kafkahome.Default, func(t *testing.T, row aclneeds.Request, sets []aclSet, observed results) {
		t.Helper()
		for _, set := range sets {
			want, known := c.reference[row.String()][set.String()]
			if got := observed[set.String()]; known && got != want {
				t.Fatalf("under %s: brokerlab = %v, Kafka = %v", set, got, want)
			}
		}
	})
}

// run sends the request of each row of the table in internal/kafka/aclneeds to a broker under generated ACL sets, and
// compares the outcomes with the table. It then passes each row's results to extraCheck. It logs the rows that it could
// not check, and fails if the broker advertises an API that the table lacks. version is the Kafka version that the
// broker should behave like.
func (c comparison) run(t *testing.T, cl *client, version string, extraCheck func(*testing.T, aclneeds.Request, []aclSet, results)) {
	t.Helper()
	for key := range cl.versions {
		if !slices.ContainsFunc(aclneeds.Requests(), func(r aclneeds.Request) bool { return r.Key == key }) {
			t.Errorf("the broker serves %s (%d), which the table lacks", kmsg.NameForKey(key), key)
		}
	}
	cl.createResources(t)
	probes := readProbes(t)
	var rows, cases int
	for _, row := range aclneeds.Requests() {
		rowProbe := cmp.Or(probes[row.String()], &probe{unchecked: "it has no probe"})
		if reason := skipReason(t, cl, version, row, rowProbe); reason != "" {
			t.Logf("not checked: %s: %s", row, reason)
			continue
		}
		t.Run(row.String(), func(t *testing.T) {
			if kafkahome.Before(version, 4, 0) {
				row.Checks = slices.DeleteFunc(slices.Clone(row.Checks), func(c aclneeds.Check) bool { return c.NotIn3 })
			}
			permissions := c.permissionsFor(row)
			if kafkahome.Before(version, 4, 1) { // older versions cannot store a TWO_PHASE_COMMIT ACL
				permissions = slices.DeleteFunc(permissions, func(p aclneeds.Permission) bool {
					return acl.Operation(p.Operation) == acl.TwoPhaseCommit
				})
			}
			sets := generateSets(row, permissions)
			rowTrial := &trial{client: cl, probe: rowProbe, row: row}
			observed := rowTrial.run(t, sets)
			rows++
			cases += len(sets)
			compareWithTable(t, row, sets, observed)
			extraCheck(t, row, sets, observed)
		})
	}
	t.Logf("checked %d of %d rows in %d cases", rows, len(aclneeds.Requests()), cases)
}

// skipReason returns why a row cannot be checked against this broker, or "" if it can.
func skipReason(t *testing.T, cl *client, version string, row aclneeds.Request, p *probe) string {
	t.Helper()
	maxVersion, advertised := cl.versions[row.Key]
	firstMajorVersion, _ := strconv.Atoi(p.since)
	setsVersion := strings.Contains(p.send, `"Version"`)
	switch {
	case p.unchecked != "":
		return p.unchecked
	case !advertised:
		return "the broker does not advertise the API"
	case kafkahome.Before(version, firstMajorVersion, 0):
		return "it needs Kafka " + p.since
	case setsVersion && cl.parse(t, row.API+" "+p.send).GetVersion() > maxVersion:
		return "the broker does not advertise the version"
	}
	return ""
}

// compareWithTable fails the test if the observed outcome under any ACL set differs from the outcome that the table's
// row predicts. It prints the first few such sets.
func compareWithTable(t *testing.T, row aclneeds.Request, sets []aclSet, observed results) {
	t.Helper()
	var differing []aclSet
	for _, set := range sets {
		if observed[set.String()].outcome != predict(row, set) {
			differing = append(differing, set)
		}
	}
	if len(differing) == 0 {
		return
	}
	t.Errorf("%d of %d cases differ from the table; the smallest follow", len(differing), len(sets))
	const maxShown = 4
	for _, set := range differing[:min(len(differing), maxShown)] {
		t.Errorf("under %s: broker = %v, table = %s", set, observed[set.String()], predict(row, set))
	}
}
