package scenario

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// The calibration runs each model beside its library on Apache Kafka. Each group has a subnet of its own, in which the kernel counts
// its connections and attempts. With -v it prints them. The verdicts of single applications are compared in internal/jobs/scenariofile.

// calibrated is the number of applications in each group.
const calibrated = 10

func calibratedApps() []string {
	return []string{"java-producer", "java-consumer", "librdkafka-producer", "librdkafka-consumer"}
}

// situation is a lab in which the applications start, and what then happens to them.
type situation struct {
	name    string
	brokers int
	config  string // of each broker
	extra   string // further keys of the file
	action  string // a step after they all work
	// working is the apps of which all must work in the end. Of the others, at most lucky may.
	working []string
	lucky   int
	// steady counts attempts from the start. Otherwise they are counted in the last 10 s, once the trouble has settled.
	steady bool
	// flaps is set where librdkafka opens and closes its connections in bursts. Between its own runs, the mean of its connections then
	// varies by 2 and its attempts by a factor of 2.5.
	flaps bool
	// stalls is set where librdkafka makes anything from 0.2 to 20 attempts per second. Its model must not make too few.
	stalls bool
}

// behaviour holds the measurements of one client group: the number of working applications, of connections and of
// connection attempts.
type behaviour struct {
	working               int
	connections, attempts float64
}

// file returns the scenario. Its last step gives the verdict, and those before it are samples.
func (s *situation) file(samples int) string {
	var nodes, subnets, clients, groups, measures, started, harmed []string
	for i := range max(s.brokers, 1) {
		nodes = append(nodes, fmt.Sprintf("kafka%d: {kind: kafka, cluster: main}", i+1))
	}
	for i, app := range slices.Repeat(calibratedApps(), 2) {
		name := fmt.Sprintf("%s-%t", app, i >= len(calibratedApps()))
		subnets = append(subnets, fmt.Sprintf("%s: {cidr: 10.1.0.%d/32}", subnetOf(name), i+1))
		clients = append(clients, fmt.Sprintf("%s: {count: %d, app: %s, real: %t, topic: t, from: %s}",
			name, calibrated, app, i >= len(calibratedApps()), subnetOf(name)))
		groups = append(groups, name)
		measures = append(measures, fmt.Sprintf(`%[1]s.kernel.attempts: "< 1000000", %[1]s.kernel.established: "< 1000000"`, subnetOf(name)))
		if !slices.Contains(s.working, app) {
			harmed = append(harmed, name+`.working: "< 100%"`)
		}
		if slices.Contains(s.working, app) || s.action != "" {
			started = append(started, fmt.Sprintf("%s.working: %d", name, calibrated))
		} else {
			started = append(started, fmt.Sprintf(`%s.attempts: ">= %d"`, name, calibrated))
		}
	}
	assert := "assert: {" + strings.Join(measures, ", ") + "}"
	start := fmt.Sprintf("connect: [%s], until: {%s}, timeout: 5m", strings.Join(groups, ", "), strings.Join(started, ", "))
	// Starting JVMs keep the CPUs busy. A sample taken then is inconclusive unless all applications work.
	if s.steady {
		start += ", " + assert
	}
	steps := []string{"{" + start + "}"}
	if s.action != "" {
		steps = append(steps, s.action)
	}
	if !s.steady {
		steps = append(steps, "{for: 10s}")
	}
	steps = append(steps, slices.Repeat([]string{"{for: 500ms, " + assert + "}"}, samples)...)
	verdict := "{for: 4s, assert: {" + strings.Join(harmed, ", ") + "}}"
	if len(s.working) == len(calibratedApps()) { // a busy machine may delay a request
		verdict = fmt.Sprintf("{until: {working: %d}, timeout: 2m}", len(groups)*calibrated)
	}
	steps = append(steps, verdict)
	return fmt.Sprintf(`name: calibration
defaults:
  kafka:
    config: {socket.listen.backlog.size: 4096, offsets.topic.num.partitions: 3, %s}
    env: {KAFKA_HEAP_OPTS: -Xmx384m, KAFKA_JVM_PERFORMANCE_OPTS: -XX:+UseSerialGC}
nodes: {%s}
subnets: {%s}
topics: {t: {partitions: 6}}
clients: {%s}
%s
steps: [%s]
`, s.config, strings.Join(nodes, ", "), strings.Join(subnets, ", "), strings.Join(clients, ", "), s.extra, strings.Join(steps, ", "))
}

func subnetOf(group string) string { return "n" + strings.ReplaceAll(group, "librdkafka", "rd") }

// measure runs the situation, and returns the behaviour of each group. Connections are the mean of the samples.
func (s *situation) measure(t *testing.T, samples int) map[string]behaviour {
	t.Helper()
	harness.NeedRoot(t)
	harness.NeedEveryFeature(t)
	harness.NeedRealLibraries(t)
	var log kit.Log
	cmd := exec.Command(harness.BinaryPath(t), "run", "--wait", "no", "--format", "json", harness.WriteFile(t, t.TempDir(), "calibration.yaml", s.file(samples)))
	cmd.Stderr = &log
	out, err := cmd.Output() // each step has a timeout
	var result struct {
		Scenarios []struct {
			Steps []struct {
				Groups map[string]map[string]int
				Checks []struct {
					Metric string
					Value  float64
				}
			}
		}
	}
	if err = errors.Join(err, json.Unmarshal(out, &result)); err != nil {
		t.Fatalf("run = %v, want exit 0:\n%s\n%.2000s", err, kit.LastLines(log.String(), kit.LogTailLines), out)
	}
	steps, values := result.Scenarios[0].Steps, map[string][]float64{}
	for i, step := range steps[:len(steps)-1] {
		for _, c := range step.Checks {
			if i >= len(steps)-1-samples || s.steady && strings.HasSuffix(c.Metric, "attempts") {
				values[c.Metric] = append(values[c.Metric], c.Value)
			}
		}
	}
	all := map[string]behaviour{}
	for group, figures := range steps[len(steps)-1].Groups {
		b := behaviour{working: figures["working"]}
		for _, n := range values[subnetOf(group)+".kernel.established"] {
			b.connections += n / float64(samples)
		}
		for _, n := range values[subnetOf(group)+".kernel.attempts"] {
			b.attempts += n
		}
		all[group] = b
	}
	return all
}

// calibrate requires open connections within 20 %, and attempts within a factor of two. The same number must work, except where the
// applications compete for connections.
func (s *situation) calibrate(t *testing.T, samples int) {
	t.Helper()
	all := s.measure(t, samples)
	for _, app := range calibratedApps() {
		model, library := all[app+"-false"], all[app+"-true"]
		t.Logf("| %s | `%s` | %d / %d | %.0f / %.0f | %.0f / %.0f |",
			s.name, app, model.working, library.working, model.connections, library.connections, model.attempts, library.attempts)
		least, most := 0, s.lucky
		if slices.Contains(s.working, app) {
			least, most = calibrated, calibrated
		}
		if min(model.working, library.working) < least || max(model.working, library.working) > most {
			t.Errorf("%s: %d models and %d libraries work, want %d to %d of each", app, model.working, library.working, least, most)
		}
		slack, factor, librdkafka := 1.0, 2.0, strings.HasPrefix(app, "librdkafka") // a sample may catch a refused connection
		if s.flaps && librdkafka {
			slack, factor = 3, 4
		}
		if math.Abs(model.connections-library.connections) > max(0.2*library.connections, slack) {
			t.Errorf("%s: the model has %.1f connections, want the library's %.1f within 20 %%", app, model.connections, library.connections)
		}
		if model.attempts > 2*library.attempts && (!s.stalls || !librdkafka) || library.attempts > factor*model.attempts {
			t.Errorf("%s: the model makes %.0f attempts, want the library's %.0f within a factor of %.0f", app, model.attempts, library.attempts, factor)
		}
	}
}

//nolint:paralleltest // it compares rates of connection attempts
func TestModelsMatchTheirLibrariesOnOneBroker(t *testing.T) {
	harness.NeedIdleMachine(t)
	(&situation{name: "steady, one broker", steady: true, working: calibratedApps()}).calibrate(t, 1)
}

//nolint:paralleltest // it compares rates of connection attempts
func TestModelsMatchTheirLibrariesInEachSituation(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka for each situation")
	var refused []string
	for i := range 2 * len(calibratedApps()) {
		refused = append(refused, fmt.Sprintf("10.1.0.%d:0", i+1))
	}
	for _, s := range []situation{
		{name: "steady, three brokers", brokers: 3, steady: true, working: calibratedApps()},
		{name: "broker stopped", action: "{stop: kafka1}"},
		{name: "per-IP limit of 0", config: `max.connections.per.ip.overrides: "` + strings.Join(refused, ",") + `"`},
		{
			name: "per-IP limit of 5", lucky: 5, stalls: true,
			config: `max.connections.per.ip.overrides: "` + strings.ReplaceAll(strings.Join(refused, ","), ":0", ":5") + `"`,
		},
		{name: "localhost advertised", flaps: true, config: `advertised.listeners: "PLAINTEXT://localhost:9092"`},
		{
			name: "no READ on the group", config: "authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			extra: `acls: [{principal: "User:*", operation: ALL, resource: "Topic:t"}]`, working: []string{"java-producer", "librdkafka-producer"},
		},
	} {
		t.Run(s.name, func(t *testing.T) { s.calibrate(t, 20) })
	}
}
