package scenariofile

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// The peaks, in MiB, are the highest that `make bench PARTS=largest` has measured on two cores.
func TestTheLargeExamplesAreRefusedWithNoMoreMemoryThanTheyTook(t *testing.T) {
	for name, peak := range map[string]int64{"100k-clients.yaml": 2263, "1m-clients.yaml": 20829} {
		lab, err := topology.Load("../../../examples/scale/" + name)
		if err != nil {
			t.Fatal(err)
		}
		p, err := plan.New(name, lab, plan.Flags{})
		if err != nil {
			t.Fatal(err)
		}
		s := &Scenario{plan: p, lab: p.Lab}
		if err := s.fit(20000, 19800); err != nil {
			t.Fatal(err)
		}
		for available, fits := range map[int64]bool{peak: false, peak * 3 / 2: true} {
			if err := s.checkMemory(machine.Limits{CPUs: 2, Memory: available << 20}); (err == nil) != fits {
				t.Errorf("%s with %d MiB = %v, want that it fits: %t", name, available, err, fits)
			}
		}
	}
}

func TestTheRecordsOfProducersCountTowardsTheMemory(t *testing.T) {
	for group, fits := range map[string]bool{
		"behaviour: produce, record-size: 16MiB":  false,
		"app: java-producer, record-size: 900KiB": false,
		"behaviour: produce, record-size: 16KiB":  true,
		"behaviour: consume":                      true,
	} {
		lab, err := topology.Parse("test.yaml", []byte(`name: test
nodes: {b: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/16}}
topics: {t: {}}
clients: {c: {count: 2000, topic: t, `+group+`}}
steps: [{connect: c, until: {connected: 100%}}]
`))
		if err != nil {
			t.Fatal(err)
		}
		p, err := plan.New("test.yaml", lab, plan.Flags{})
		if err != nil {
			t.Fatal(err)
		}
		s := &Scenario{plan: p, lab: p.Lab}
		if err := s.checkMemory(machine.Limits{CPUs: 2, Memory: 1 << 30}); (err == nil) != fits {
			t.Errorf("%s with 1 GiB = %v, want that it fits: %t", group, err, fits)
		}
	}
}
