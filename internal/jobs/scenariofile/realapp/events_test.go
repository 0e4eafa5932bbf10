package realapp

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// oneApp returns a group of one application with two partitions.
func oneApp(t *testing.T, app string) (*Group, *part) {
	t.Helper()
	g := newGroup(&Spec{
		Clients: &topology.Clients{Topic: "t", Every: time.Second, Broker: "b", App: &topology.App{Name: app}},
		Lab: &topology.Lab{
			Topics: []topology.Topic{{Name: "t", Partitions: 2}},
			Nodes:  []topology.Node{{Name: "b", Kind: topology.Broker, Config: map[string]string{"node.id": "4"}}},
		},
	})
	p := g.newPart(0, 1, nil)
	return g, p
}

func TestEventsReachTheGroupsMetrics(t *testing.T) {
	for app, events := range map[string][]string{
		"java-producer": {"up 0 T", "leader 0 4 0,1", "sent 0 T 1", "produced 0 T 1 1"},
		"java-consumer": {"up 0 T", "coordinator 0 4", "fetched 0 T 0,1", "committed 0 T 1"},
	} {
		g, p := oneApp(t, app)
		at := strconv.FormatInt(int64(now()), 10)
		for _, event := range append(events, "ended 0 T ok ", "ended 0 T denied no", "records 0 T 3") {
			if err := p.event(strings.Split(strings.Replace(event, "T", at, 1), " ")); err != nil {
				t.Fatal(err)
			}
		}
		r := g.health.Take(now())
		if len(r.Delays) != 1 || r.Slowest.Broker != "b" || r.Responses != 2 || r.Denied != 1 || r.Records != 3 {
			t.Errorf("%s: report = %+v, want one delay at b, 2 responses, 1 denied and 3 records", app, r)
		}
	}
}

func TestAWarningOfTheClientThatChecksTheConfigsIsNoCause(t *testing.T) {
	g, p := oneApp(t, "java-producer")
	if err := p.event([]string{"up", "0", strconv.FormatInt(int64(now()), 10)}); err != nil {
		t.Fatal(err)
	}
	const want = "Bootstrap broker b:9092 disconnected"
	p.warning(want)
	p.warning("Bootstrap broker 127.0.0.1:0 disconnected")
	if got := g.health.Take(now() + time.Minute).Problem; got != want {
		t.Errorf("Problem = %q, want %q", got, want)
	}
}

func TestAnInvalidEventIsAnError(t *testing.T) {
	for _, event := range []string{
		"", "up", "up 1 5", "up -1 5", "up 0 x", "sent 0 5 2", "fetched 0 5 2", "ended 0 5", "ended 0 5 maybe x", "thread 0", "other 0 5",
	} {
		_, p := oneApp(t, "java-consumer")
		if err := p.event(strings.Split(event, " ")); err == nil {
			t.Errorf("event %q = nil, want an error", event)
		}
	}
}
