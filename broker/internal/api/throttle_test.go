package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/quota"
)

func TestQuotasAllocateNothingForAnUnthrottledRequest(t *testing.T) {
	for name, limits := range map[string]map[quota.ClientEntity]float64{
		"no quota":       nil,
		"within a quota": {{ClientID: quota.Name{Default: true}}: 1e15},
	} {
		quotas := NewClientQuotas(quota.Window{})
		quotas.Produce.SetLimits(limits)
		quotas.Fetch.SetLimits(limits)
		q := &call{server: &Server{o: Options{Quotas: quotas}}, conn: new(network.Conn), length: 1000}
		q.conn.SetIdentity(&network.Identity{Name: "alice"})
		q.header.ClientID = new("app")
		req, frame := kmsg.NewPtrFetchRequest(), make([]byte, 1000)
		responses := []kmsg.Response{kmsg.NewPtrProduceResponse(), kmsg.NewPtrFetchResponse()}
		allocations := testing.AllocsPerRun(1000, func() {
			q.recordProduce()
			q.capFetch(req, &req.MaxBytes, &req.MinBytes)
			q.reserveFetch(frame)
			for _, resp := range responses {
				q.noteThrottle(resp)
				q.mute(resp)
			}
		})
		if allocations != 0 || q.throttle != 0 {
			t.Errorf("%s: %v allocations and throttle time %v, want none", name, allocations, q.throttle)
		}
	}
}
