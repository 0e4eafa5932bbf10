package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

func TestAHiddenTopicHasNoCommittedOffsets(t *testing.T) {
	t.Parallel()
	bootstrap, _, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Nodes: 1})
	r := dial(t, start(t, configFromProperties(t, "engine.bootstrap.servers="+bootstrap)).Addr("PLAINTEXT"))
	createTopicWithConfigs(r)
	direct := dial(t, addrPort(t, bootstrap))
	for topic, want := range map[string]int64{"t": 5, "__brokerlab_metadata": -1} {
		values := fieldValues{"Topic": topic, "Group": "g", "Offset": 5, "MemberID": nil}
		if resp := roundTrip[kmsg.Response](direct, newFilledRequest(kmsg.OffsetCommit.Int16(), 2, values, "").req); !succeeded(resp) {
			t.Fatalf("OffsetCommit at the engine = %+v", resp)
		}
		for version := int16(1); version <= 9; version++ {
			resp := roundTrip[*kmsg.OffsetFetchResponse](r, newFilledRequest(kmsg.OffsetFetch.Int16(), version, values, "").req)
			var got int64
			if version < 8 {
				got = resp.Topics[0].Partitions[0].Offset
			} else {
				got = resp.Groups[0].Topics[0].Partitions[0].Offset
			}
			if got != want || !succeeded(resp) {
				t.Errorf("OffsetFetch v%d of %s = %+v, want offset %d", version, topic, resp, want)
			}
		}
	}
}
