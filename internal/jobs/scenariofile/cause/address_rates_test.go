package cause

import (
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
