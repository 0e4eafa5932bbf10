package inspect

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestTheLabFlagRefusesALabOfApacheKafkaAlone(t *testing.T) {
	t.Parallel()
	plan := &topology.Lab{Name: "l", Nodes: []topology.Node{{Name: "k", Kind: topology.Kafka}}}
	if _, err := new(labOptions).selectCluster(plan); err == nil || !strings.Contains(err.Error(), "kernel show --lab l") {
		t.Errorf("selectCluster = %v, want a pointer to kernel show", err)
	}
}
