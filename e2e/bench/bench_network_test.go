package bench

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// verdictCase is a broker config, and the verdict that a benchmark of 100 connections has to reach with it.
type verdictCase struct {
	setting string
	flags   string
	kind    string
	text    string // a part of the verdict
	up      int
	long    bool
}

// checkVerdicts runs the cases in l. A verdict of the kind "limit" has to name the case's setting.
func (l benchLab) checkVerdicts(t *testing.T, cases []verdictCase, flags ...string) {
	t.Helper()
	for _, c := range cases {
		t.Run(strings.TrimSpace(c.setting+" "+c.flags), func(t *testing.T) {
			if c.long {
				kit.Long(t, "it waits for a timeout or a rate")
			}
			if c.setting != "" {
				l.configure(t, c.setting, "--entity-type", "brokers", "--entity-name", "1")
			}
			v := l.bench(t, slices.Concat([]string{"--max", "100", "--timeout", "60s", "--warm-up", "0"}, flags, strings.Fields(c.flags))...).Verdict
			want, _, _ := strings.Cut(c.setting, "=")
			got, _, _ := strings.Cut(v.Limit.Key, " ")
			if v.Kind != c.kind || c.kind == "limit" && got != want || v.Connections != c.up || !strings.Contains(v.Text, c.text) {
				t.Errorf("verdict = %+v, want %s at %d connections with %q", v, c.kind, c.up, c.text)
			}
			t.Log(v.Text)
		})
	}
}

func onBothBrokers(t *testing.T, test func(t *testing.T, kind string)) {
	t.Helper()
	t.Run("broker", func(t *testing.T) {
		t.Parallel()
		test(t, "broker")
	})
	t.Run("kafka", func(t *testing.T) {
		t.Parallel()
		kit.Long(t, "it starts Apache Kafka")
		test(t, "kafka")
	})
}

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestABenchDoesNotMistakeLatencyForALimit(t *testing.T) {
	harness.NeedIdleMachine(t)
	onBothBrokers(t, func(t *testing.T, kind string) {
		t.Helper()
		l := benchLab{harness.UpLab(t, kind, t.TempDir(), fmt.Sprintf(`nodes: {broker: {kind: %s, config: {node.id: 1, quota.window.num: 3}}}
subnets: {clients: {cidr: 10.1.0.0/29, link: {rtt: 80ms}}, office: {cidr: 10.2.0.0/24}}
`, kind))}
		l.checkVerdicts(t, []verdictCase{
			{"", "", "max", "no limit was reached", 100, false},
			{"", "--max-latency 200ms", "latency bound", "The network alone exceeds it: 3 round trips", 100, false},
			{"max.connections.per.ip=7", "", "limit", "", 6 * 7, false},
			{"max.connections=101", "", "max", "no limit was reached", 100, true},
			{"max.connections=40", "--timeout 10s", "limit", "", 40, true},
			{"max.connection.creation.rate=100", "", "max", "stayed below", 100, true},
			{"max.connection.creation.rate=10", "", "limit", "rate limit reached", 100, true},
		})
	})
}

// The balancer's port for SSL is the broker's port for PLAINTEXT, so the port does not identify the listener.
const benchBalancer = `global
    maxconn 500
defaults
    mode tcp
    timeout connect 60s
    timeout client 10m
    timeout server 10m
listen ssl
    bind :9092
    server broker broker:9093
listen small
    bind :7000
    maxconn 30
    server broker broker:9094
`

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestABenchMeasuresABrokerThroughALoadBalancer(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedProgram(t, "haproxy")
	onBothBrokers(t, func(t *testing.T, kind string) {
		t.Helper()
		dir := t.TempDir()
		harness.WriteFile(t, dir, "lb.cfg", benchBalancer)
		l := benchLab{harness.UpLab(t, kind, dir, fmt.Sprintf(`nodes:
  broker: {kind: %s, config: {node.id: 1, quota.window.num: 3, advertised.listeners: "SSL://lb:9092,SASL_PLAINTEXT://lb:7000"}}
  lb: {kind: exec, addresses: [192.0.2.20], cmd: [haproxy, -db, -f, lb.cfg], ports: [9092, 7000]}
subnets: {clients: {cidr: 10.1.0.0/29}, office: {cidr: 10.2.0.0/24}}
`, kind))}
		through := l.bench(t, "--node", "lb", "--max", "20", "--timeout", "60s")
		target, step := &through.Target, through.Steps[0]
		if got := fmt.Sprint(target.Servers, target.Listeners, target.Proxies); got != "[lb:9092] [SSL] [{lb 192.0.2.20 broker}]" {
			t.Errorf("target = %s, want the listener SSL of the broker behind lb", got)
		}
		if len(target.Programs) != 1 || target.Programs[0] == "haproxy" || step.Storm.ResidentBytes == 0 || step.Storm.Kernel != nil || step.Overflows != nil {
			t.Errorf("measured %+v of %v, want the broker's memory and no kernel figures", step, target.Programs)
		}
		direct := l.bench(t, "--max", "20", "--timeout", "60s")
		if got := fmt.Sprint(direct.Target.Servers, direct.Target.Listeners, direct.Target.Proxies); got != "[broker:9093] [SSL] []" {
			t.Errorf("target without --node = %s, want the broker's own port", got)
		}
		l.checkVerdicts(t, []verdictCase{
			{"max.connections.per.ip=20", "", "limit", "192.0.2.20, the address of lb", 20, false},
			{"max.connections.per.ip.overrides=192.0.2.20:25", "", "limit", "192.0.2.20, the address of lb", 25, true},
			{"listener.name.ssl.max.connections=40", "--timeout 10s", "limit", "", 40, true},
			{"max.connection.creation.rate=10", "", "limit", "rate limit reached", 100, true},
			{"", "--listener SASL_PLAINTEXT --timeout 10s", "undetermined", "the limits and timeouts of lb cannot be read", 30, true},
		}, "--node", "lb")
	})
}

func TestABenchRefusesThePIDOfAnotherServer(t *testing.T) {
	t.Parallel()
	target, other := harness.StartBroker(t), harness.StartBroker(t)
	bench := []string{"bench", "connections", "--bootstrap-server", target.Address("PLAINTEXT"), "--max", "5", "--settle", "0", "--pid"}
	harness.Brokerlab(t, append(bench, strconv.Itoa(other.Cmd.Process.Pid))...).Expect(t, 2, "--pid", "does not serve "+target.Address("PLAINTEXT"))
	harness.Brokerlab(t, append(bench, strconv.Itoa(target.Cmd.Process.Pid))...).Expect(t, 0, "all 5 connections are up")
}
