package realapp

import (
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestAGroupThatPushesListsTheReporterOnce(t *testing.T) {
	for listed, want := range map[string]string{
		"":                         "brokerlab.ConfigPush",
		"a.B":                      "brokerlab.ConfigPush,a.B",
		"a.B,brokerlab.ConfigPush": "a.B,brokerlab.ConfigPush",
	} {
		s := Spec{Clients: &topology.Clients{}}
		s.App = &topology.App{Name: "java-producer", Properties: map[string]string{"enable.config.push": "true", "metric.reporters": listed}}
		if got := s.config()["metric.reporters"]; got != want {
			t.Errorf("metric.reporters for %q = %q, want %q", listed, got, want)
		}
	}
}
