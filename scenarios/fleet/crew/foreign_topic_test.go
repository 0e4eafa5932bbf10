package crew_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
)

func TestAnApplicationsTopicIsRefused(t *testing.T) {
	t.Parallel()
	for _, topics := range [][]string{{"orders"}, {"orders-reports"}, {"orders", "orders-reports"}} {
		o := options(startCluster(t).String(), "orders", "coordinator", nil)
		cl, err := kgo.NewClient(o.Client...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		for _, name := range topics {
			if _, err = kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, name); err == nil {
				err = cl.ProduceSync(t.Context(), &kgo.Record{Topic: name, Value: []byte("order")}).FirstErr()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		for range 2 { // the first attempt must not make the topic look like brokerlab's
			if _, err = crew.Gather(t.Context(), o, 0); err == nil || !strings.Contains(err.Error(), "another application") {
				t.Fatalf("Gather with records in %v = %v, want a refusal", topics, err)
			}
		}
	}
}
