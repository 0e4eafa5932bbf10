package broker_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/brokerlab/brokerlab/broker"
)

func TestEachCoordinatorOfAStoredClusterDeletesGroups(t *testing.T) {
	t.Parallel()
	bootstrap, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0", Dir: t.TempDir()})
	var brokers []*broker.Broker
	for node := 1; node <= 3; node++ {
		brokers = append(brokers, start(t, proxyConfig(t, node, bootstrap, metadata)))
	}
	awaitEachOther(t, brokers...)
	ctx, adm := testContext(t), kadm.NewClient(client(t, brokers[0].Addr("PLAINTEXT")))
	if _, err := adm.CreateTopic(ctx, 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 0, -1)
	for i := range 12 {
		group := fmt.Sprint("g", i)
		if err := adm.CommitAllOffsets(ctx, group, offsets); err != nil {
			t.Fatal(err)
		}
		if _, err := adm.DeleteGroup(ctx, group); err != nil {
			t.Errorf("DeleteGroup(%s) = %v", group, err)
		}
	}
}
