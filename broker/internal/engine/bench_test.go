package engine

import (
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
)

// BenchmarkDo measures the round trip of a request through validation, the connection pool and kfake, without a
// network.
func BenchmarkDo(b *testing.B) {
	e := openEngine(b, Options{NodeID: 1})
	createTopic(b, e, "t", 1)
	heartbeat := kmsg.NewPtrHeartbeatRequest()
	heartbeat.Version, heartbeat.Group, heartbeat.MemberID = 4, "g", "m"
	batch := batchtest.Make(100, -1, -1, -1)
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version, metadata.Topics = 12, []kmsg.MetadataRequestTopic{{Topic: new("t")}}
	for name, req := range map[string]kmsg.Request{
		"heartbeat": heartbeat,
		"metadata":  metadata,
		"produce":   produceRequest(11, "t", 0, batch),
		"fetch":     fetchRequest("t", 0),
	} {
		b.Run(name, func(b *testing.B) {
			c := e.Client(netip.AddrPort{}, "bench")
			defer c.Close()
			got := make(chan error, 1)
			b.ReportAllocs()
			for b.Loop() {
				c.Do(req, func(_ kmsg.Response, err error) { got <- err })
				if err := <-got; err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkOpen(b *testing.B) {
	for b.Loop() {
		e, err := Open(b.Context(), Options{NodeID: 1, Dir: b.TempDir()})
		if err != nil {
			b.Fatal(err)
		}
		if err := e.Close(); err != nil {
			b.Fatal(err)
		}
	}
}
