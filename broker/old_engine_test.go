package broker_test

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestListOperationsAreRefusedWithAnOldEngine(t *testing.T) {
	t.Parallel()
	cluster, properties := upstreamKafka(t)
	direct := dial(t, addrPort(t, cluster.ListenAddrs()[0]))
	createTopicWithConfigs(direct)
	versions := roundTrip[*kmsg.ApiVersionsResponse](direct, versionsRequest(3))
	versions.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{
		{Name: "brokerlab.engine", MinVersion: 1, MaxVersion: 1}, // as in 0.5.0
	}
	cluster.ControlKey(kmsg.ApiVersions.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := *versions
		resp.Version = req.GetVersion()
		return &resp, nil, true
	})
	var forwarded atomic.Int32
	cluster.ControlKey(kmsg.IncrementalAlterConfigs.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		forwarded.Add(1)
		return nil, nil, false
	})

	r := dial(t, start(t, configFromProperties(t, properties...)).Addr("PLAINTEXT"))
	policy := listConfig{kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy"}
	for op, want := range map[kmsg.IncrementalAlterConfigOp]int16{
		kmsg.IncrementalAlterConfigOpSet:      0,
		kmsg.IncrementalAlterConfigOpDelete:   0,
		kmsg.IncrementalAlterConfigOpAppend:   kerr.InvalidRequest.Code,
		kmsg.IncrementalAlterConfigOpSubtract: kerr.InvalidRequest.Code,
	} {
		resp := roundTrip[*kmsg.IncrementalAlterConfigsResponse](r, policy.request(1, op, "compact"))
		if got := resp.Resources[0].ErrorCode; got != want {
			t.Errorf("%v = error %d, want %d", op, got, want)
		}
	}
	if got := forwarded.Load(); got != 2 {
		t.Errorf("the engine got %d changes, want only SET and DELETE", got)
	}
}
