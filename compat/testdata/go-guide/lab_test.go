package suites

import (
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/labtest"
)

func TestMain(m *testing.M) { labtest.Main(m) }

func TestTheOfficeReachesTheBroker(t *testing.T) {
	lab := labtest.Start(t, `
		nodes: {broker: {kind: broker}}
		subnets: {office: {cidr: 10.20.0.0/24}}`)
	settings := lab.ClientSettings("office", "10.20.0.7", "SSL", "alice")
	if _, err := settings.DialTLSContext(t.Context(), "tcp", settings.Seeds[0]); err != nil {
		t.Fatal(err)
	}
}
