package scenariofile

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func parseCheck(t *testing.T, text string) *topology.Check {
	t.Helper()
	c, err := (&condition.Scope{Metrics: condition.ScenarioMetrics(), Groups: []string{"busy", "other"}}).Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return &topology.Check{Condition: c}
}

func TestAKernelCountDecidesOnlyWhatItsBoundsAllow(t *testing.T) {
	report := func(exactness string, p broker.KernelPort) broker.KernelReport {
		return broker.KernelReport{Mode: broker.KernelModeFull, Exactness: exactness, Ports: []broker.KernelPort{p}, Group: broker.KernelGauge{ServedMax: 10}}
	}
	lower := report(broker.KernelLowerBound, broker.KernelPort{Established: 10})
	closing := report(broker.KernelExact, broker.KernelPort{Established: 10, TLS: 10, Closing: 4})
	mixed := report(broker.KernelExact, broker.KernelPort{Established: 10, TLS: 5, Closing: 4})
	drifted := lower
	drifted.Lost = map[string]uint64{"drift": 1}
	for _, c := range []struct {
		counts    broker.KernelReport
		condition string
		want      outcome.Outcome
	}{
		{lower, "kernel.served.max <= 10", outcome.Inconclusive},
		{lower, "kernel.established = 10", outcome.Inconclusive},
		{lower, "kernel.established >= 10", outcome.Passed},
		{lower, "kernel.served.max < 10", outcome.Failed},
		{drifted, "kernel.established >= 10", outcome.Inconclusive},
		{closing, "kernel.established = 6", outcome.Passed},
		{closing, "kernel.tls = 6", outcome.Passed},
		{closing, "kernel.tls = 10", outcome.Failed},
		{mixed, "kernel.tls = 5", outcome.Inconclusive},
	} {
		check := parseCheck(t, c.condition)
		if got := verdict.Judge("assert", check, observeKernel(&c.counts, check.Metric.Family)); got.Outcome != c.want {
			t.Errorf("%s on %+v = %s, want %s", c.condition, c.counts, got.Outcome, c.want)
		}
	}
}

func TestOnlyUnconfiguredPacketLossMakesARunInconclusive(t *testing.T) {
	if err := checkLinks([]netlab.LinkStatus{{Out: netlab.LinkCounters{Lost: 9, Idle: 9}}}); err != nil {
		t.Errorf("checkLinks(configured loss) = %v, want nil", err)
	}
	err := checkLinks([]netlab.LinkStatus{{Subnet: "wan", In: netlab.LinkCounters{NoCPU: 2}}})
	if err == nil || !strings.Contains(err.Error(), "the link of wan dropped 2 packets") {
		t.Errorf("checkLinks(overload) = %v, want an error that names the link", err)
	}
}
