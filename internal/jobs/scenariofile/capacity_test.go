package scenariofile

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestWorkersAndRefusalsFollowFromTheDescriptorLimit(t *testing.T) {
	const limit, free = 1024, 818 // a broker has room for 860, and a worker for 807 with one subnet and two groups
	const both = "{connect: [a, b], until: {connected: 1}}"
	for name, c := range map[string]struct{ config, a, steps, want string }{
		"one process":       {a: "count: 700", want: "workers: 0"},
		"one worker":        {a: "count: 800", want: "workers: 1"},
		"two workers":       {a: "count: 1613", want: "workers: 2"},
		"three workers":     {a: "count: 1614", want: "workers: 3"},
		"full brokers":      {a: "count: 1720", steps: "{connect: a, until: {connected: 1}}", want: "workers: 3"},
		"one too many":      {a: "count: 1720", want: "broker1 would get 861 clients"},
		"more brokers":      {a: "count: 5000", want: "at least 6 brokers (brokers: 6),\n  or raise the limit: ulimit -n 2665"},
		"uneven":            {a: "count: 900, to: broker2", want: "at least 2 brokers,"},
		"one after another": {a: "count: 1720", steps: "{connect: a, until: {connected: 1}}, {disconnect: a}, {connect: b}", want: "workers: 3"},
		"configured limit":  {config: "max.connections: 100", a: "count: 5000", want: "workers: 7"},
		"TLS limit":         {config: "max.ssl.connections: 100", a: "count: 5000", want: "workers: 7"},
		"limit per address": {config: "max.connections.per.ip: 1", a: "count: 5000", want: "workers: 7"},
		"unreachable limit": {config: "max.connections: 2000", a: "count: 5000", want: "room for 860"},
		"limit of a step":   {a: "count: 900, to: broker2", steps: "{config: {broker2: {max.connections: 5}}}, " + both, want: "workers: 2"},
		"load balancer":     {a: "count: 5000, to: lb", want: "workers: 7"},
	} {
		if c.steps == "" {
			c.steps = both
		}
		lab, err := topology.Parse("s.yaml", fmt.Appendf(nil, `name: s
brokers: 2
defaults: {broker: {config: {%s}}}
nodes: {lb: {kind: exec, cmd: [proxy]}}
subnets: {dc: {cidr: 10.1.0.0/16}}
clients: {a: {%s}, b: {count: 1}}
steps: [%s]
`, c.config, c.a, c.steps))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		s := planned(t, lab)
		err = s.fit(limit, free)
		got := fmt.Sprint("workers: ", s.workers)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: plan = %q, want %q", name, got, c.want)
		}
	}
}

func TestTheAdviceOfARefusalIsAcceptedWhenFollowed(t *testing.T) {
	fit := func(brokers, limit int, clients string) error {
		const taken = 208 // by the runner
		lab, err := topology.Parse("s.yaml", fmt.Appendf(nil, `name: s
brokers: %d
subnets: {dc: {cidr: 10.1.0.0/16}}
clients: {%s}
steps: [{connect: [a, b], until: {connected: 1}}, {connect: c, until: {connected: 1}}]
`, brokers, clients))
		if err != nil {
			t.Fatal(err)
		}
		return planned(t, lab).fit(limit, limit-taken)
	}
	number := func(err error, after string) (n int) {
		_, rest, _ := strings.Cut(fmt.Sprint(err), after)
		_, _ = fmt.Sscanf(rest, "%d", &n) // 0 if there is no such advice
		return n
	}
	for name, c := range map[string]struct{ brokers, limit, a, b, c, wantBrokers int }{
		"no room in workers":    {2, 200, 98, 1, 1, 0},
		"only workers are full": {3, 200, 98, 1, 1, 0},
		"a larger later step":   {2, 1024, 2000, 1, 3000, 6},
		"groups round up":       {2, 1024, 2578, 1, 1, 4},
	} {
		clients := fmt.Sprintf("a: {count: %d}, b: {count: %d}, c: {count: %d}", c.a, c.b, c.c)
		refusal := fit(c.brokers, c.limit, clients)
		brokers, limit := number(refusal, "(brokers: "), number(refusal, "ulimit -n ")
		if brokers != c.wantBrokers || limit == 0 {
			t.Fatalf("%s: plan = %v, want a limit and %d brokers", name, refusal, c.wantBrokers)
		}
		if err := fit(c.brokers, limit, clients); err != nil {
			t.Errorf("%s: with the advised limit of %d: %v", name, limit, err)
		}
		if brokers == 0 {
			continue
		}
		if err := fit(brokers, c.limit, clients); err != nil {
			t.Errorf("%s: with the advised %d brokers: %v", name, brokers, err)
		}
	}
}

func TestAMismatchIsAConnectionThatIsNotOnceInEachSource(t *testing.T) {
	a := connection{"b1", 9093, netip.MustParseAddrPort("10.1.0.1:40000")}
	otherPort, otherBroker := a, a
	otherPort.client, otherBroker.broker = netip.MustParseAddrPort("10.1.0.1:40001"), "b2"
	one := []connection{a}
	for name, c := range map[string]struct {
		clients, list, kernel []connection
		want                  int
	}{
		"agreement":         {one, one, one, 0},
		"not listed":        {one, nil, one, 1},
		"not in the kernel": {one, one, nil, 1},
		"no client":         {nil, one, one, 1},
		"listed twice":      {one, []connection{a, a}, one, 1},
		"another port":      {one, []connection{otherPort}, one, 2},
		"another broker":    {one, one, []connection{otherBroker}, 2},
	} {
		var found mismatches
		found.add(c.clients, c.list, c.kernel)
		found.add(nil, nil, nil) // a further broker hides nothing
		if got := len(found.seen); got != c.want {
			t.Errorf("%s: mismatches = %d (%s), want %d", name, got, found.note(), c.want)
		}
	}
}

func TestApplicationsGetWorkersForAllTheirConnections(t *testing.T) {
	g := gomega.NewWithT(t)
	lab, err := topology.Load("../../../examples/scale/5000-consumers.yaml")
	g.Expect(err).NotTo(gomega.HaveOccurred())
	s := planned(t, lab)
	g.Expect(s.fit(20000, 19800)).To(gomega.Succeed())
	g.Expect(s.workers).To(gomega.Equal(2))
	g.Expect(s.fit(10000, 9800)).To(gomega.MatchError(gomega.ContainSubstring("more file descriptors than the brokers have")))
}

func planned(t *testing.T, lab *topology.Lab) *Scenario {
	t.Helper()
	p, err := plan.New("s.yaml", lab, plan.Flags{})
	if err != nil {
		t.Fatal(err)
	}
	return &Scenario{plan: p, lab: p.Lab}
}
