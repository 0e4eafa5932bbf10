package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
)

func TestPartialBatchBytesFillTheLimitsOnlyWhereMoreCanBeRead(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		maxBytes, partitionMax int32
		isolation              int8
		end, stable            int64
		records                []byte // of each of two partitions; they end at offset 1
		want                   int
	}{
		"partition limit":     {1000, 150, 0, 2, 1, makeBatches(100), 100},
		"response limit":      {230, 150, 0, 2, 1, makeBatches(100), 30},
		"end of the log":      {1000, 150, 0, 1, 1, makeBatches(100), 0},
		"open transaction":    {1000, 150, 1, 2, 1, makeBatches(100), 0},
		"batch over a limit":  {1000, 50, 0, 2, 2, makeBatches(100), 0},
		"batches over both":   {50, 50, 0, 2, 2, makeBatches(100), 0},
		"no room for a batch": {1000, 150, 0, 2, 2, nil, 0},
	} {
		for _, version := range []int16{12, 13} {
			req := &kmsg.FetchRequest{Version: version, MaxBytes: c.maxBytes, IsolationLevel: c.isolation}
			resp := &kmsg.FetchResponse{}
			for i, topic := range []string{"a", "b"} {
				id := [16]byte{byte(i)}
				if version == 13 {
					topic = ""
				} else {
					id = [16]byte{}
				}
				req.Topics = append(req.Topics, kmsg.FetchRequestTopic{
					Topic: topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: c.partitionMax}},
				})
				resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{
					Topic: topic, TopicID: id,
					Partitions: []kmsg.FetchResponseTopicPartition{{HighWatermark: c.end, LastStableOffset: c.stable, RecordBatches: c.records}},
				})
			}
			if got := partialBatchBytes(req, resp); got != c.want {
				t.Errorf("%s, v%d: %d bytes, want %d", name, version, got, c.want)
			}
		}
	}
}

func TestQuotasAllocateNothingForAnUnthrottledRequest(t *testing.T) {
	for name, limits := range map[string]map[quota.ClientEntity]float64{
		"no quota":       nil,
		"within a quota": {{ClientID: quota.Name{Default: true}}: 1e15},
	} {
		quotas := NewClientQuotas(quota.Window{})
		quotas.Produce.SetLimits(limits)
		quotas.Fetch.SetLimits(limits)
		c := &call{server: &Server{opts: Options{Quotas: quotas}}, session: &session{}, conn: new(network.Conn), requestSize: 1000}
		c.conn.SetIdentity(&network.Identity{Name: "alice"})
		c.header.ClientID = new("app")
		req, frame := kmsg.NewPtrFetchRequest(), make([]byte, 1000)
		responses := []kmsg.Response{kmsg.NewPtrProduceResponse(), kmsg.NewPtrFetchResponse()}
		allocations := testing.AllocsPerRun(1000, func() {
			c.recordProduce()
			c.capFetch(req, &req.MaxBytes, &req.MinBytes)
			c.reserveFetch(frame)
			for _, resp := range responses {
				c.setThrottleTime(resp)
				c.muteConnection(resp)
			}
		})
		if allocations != 0 || c.throttle != 0 {
			t.Errorf("%s: %v allocations and throttle time %v, want none", name, allocations, c.throttle)
		}
	}
}
