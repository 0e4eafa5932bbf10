package engine

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
)

func TestCompactedTopicsRejectRecordsWithoutAKey(t *testing.T) {
	t.Parallel()
	e := openEngine(t, Options{NodeID: 1})
	createTopic(t, e, "t", 1)
	write := func(batch []byte) int16 {
		resp := mustRequest[*kmsg.ProduceResponse](t, e, produceRequest(9, "t", 0, batch))
		return resp.Topics[0].Partitions[0].ErrorCode
	}
	policy := func(value string) {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Version = 1
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Value: &value}},
		}}
		if got := mustRequest[*kmsg.IncrementalAlterConfigsResponse](t, e, req).Resources[0]; got.ErrorCode != 0 {
			t.Fatalf("IncrementalAlterConfigs = error %d", got.ErrorCode)
		}
	}
	if got := write(batchtest.Keyless()); got != 0 {
		t.Errorf("without a key, not compacted: error %d, want none", got)
	}
	for _, value := range []string{"compact", "compact,delete"} {
		policy(value)
		if got := write(batchtest.Keyless()); got != kerr.InvalidRecord.Code {
			t.Errorf("without a key, %s: error %d, want %d", value, got, kerr.InvalidRecord.Code)
		}
		if got := write(batchtest.Plain(3)); got != 0 {
			t.Errorf("with keys, %s: error %d, want none", value, got)
		}
	}
	policy("delete")
	if got := write(batchtest.Keyless()); got != 0 {
		t.Errorf("without a key, no longer compacted: error %d, want none", got)
	}
}
