package cause

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
)

func TestAnAddressRateCountsTheAttemptsOfAWindowByTheAddressThatTheBrokerSees(t *testing.T) {
	const (
		shared   = "clients: {a: {count: 3, from: 10.1.0.7}, b: {count: 5, from: 10.1.0.7}}\n"
		separate = "clients: {a: {count: 3, from: 10.1.0.7}, b: {count: 5, from: 10.1.0.8}}\n"
		spread   = "clients: {a: {count: 40, to: broker1}, b: {count: 5, to: broker1}}\n"
		balanced = "clients: {a: {count: 40, to: lb}, b: {count: 5, to: lb}}\n"
	)
	for name, c := range map[string]struct {
		lab              string
		age              time.Duration // of the 18 attempts of b, when a makes its 3
		address, busiest string        // "" if the 20 attempts of a window are not exceeded
	}{
		"another group in an earlier step": {oneBroker + shared, 5 * time.Second, "10.1.0.7", "b"},
		"before the window":                {oneBroker + shared, 12 * time.Second, "", ""},
		"another address":                  {oneBroker + separate, 0, "", ""},
		"an address for each client":       {oneBroker + spread, 0, "", ""},
		"a balancer":                       {balancerLab + balanced, 0, "192.0.2.20", "b"},
	} {
		e := inLastStep(t, c.lab, "{quota: {ip: '<default>', connection_creation_rate: 2}}", connectBoth)
		e.StepStarts[0] = e.began().Add(-time.Minute)
		e.Brokers["broker1"] = Broker{Limits: fromBalancer(0)}
		e.Groups[0].Attempts = []verdict.Attempts{{At: e.began(), Count: 3}}
		e.Groups[1].Attempts = []verdict.Attempts{{At: e.began().Add(-c.age), Count: 18}}
		if got := addressRates(e); len(got) > 0 != (c.address != "") {
			t.Errorf("%s: findings = %+v", name, got)
		}
		load := e.highestLoads()[e.Groups[0]]
		if c.address != "" && (load.address.String() != c.address || load.busiest != c.busiest) {
			t.Errorf("%s: load = %+v, want %s and group %s", name, load, c.address, c.busiest)
		}
	}
}

func TestAnAddressRateLeavesOutTheAttemptsThatTheBrokerHasNotCounted(t *testing.T) {
	const quota = "{quota: {ip: 10.1.0.7, connection_creation_rate: 2}}"
	for name, c := range map[string]struct {
		second, third string
		want          float64
	}{
		"under the quota":      {quota, "{for: 1s}", 21},
		"under another value":  {strings.Replace(quota, "2", "9", 1), quota, 21},
		"before the quota":     {"{for: 1s}", quota, 3},
		"before a new process": {quota, "{restart: broker1}", 3},
	} {
		e := inLastStep(t, oneBroker+natGroup, connectGroup, c.second, c.third)
		e.StepStarts[1] = e.began().Add(-2 * time.Second)
		e.Groups[0].Attempts = []verdict.Attempts{{At: e.began().Add(-time.Second), Count: 18}, {At: e.began(), Count: 3}}
		if got := e.highestLoads()[e.Groups[0]].attempts; got != c.want {
			t.Errorf("%s: attempts = %v, want %v", name, got, c.want)
		}
	}
}

func TestApplicationsThatOnlyBootstrapThroughABalancerComeFromTheirOwnAddress(t *testing.T) {
	const lab = causeLab + "nodes: {broker1: {kind: broker}, lb: {kind: exec, addresses: [192.0.2.20], cmd: lb, ports: [9092]}}\n" +
		"clients: {a: {count: 6, from: 10.1.0.7, to: lb, app: java-producer, topic: t}}\n"
	e := inLastStep(t, lab, "{connect: a, until: {working: 100%}}")
	if got := e.addressesOf(e.Groups[0]); got[netip.MustParseAddr("10.1.0.7")] != 6 {
		t.Errorf("addresses = %v, want all at 10.1.0.7", got)
	}
}
