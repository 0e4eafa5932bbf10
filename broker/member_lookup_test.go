package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnUnknownMemberRetriesWhileItsGroupCannotBeDescribed(t *testing.T) {
	t.Parallel()
	cluster, properties := upstreamKafka(t)
	want := kerr.CoordinatorLoadInProgress.Code
	cluster.ControlKey(kmsg.ConsumerGroupDescribe.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		groups := []kmsg.ConsumerGroupDescribeResponseGroup{{Group: "g", ErrorCode: want}}
		return &kmsg.ConsumerGroupDescribeResponse{Version: req.GetVersion(), Groups: groups}, nil, true
	})
	r := dial(t, start(t, configFromProperties(t, properties...)).Addr("PLAINTEXT"))
	req := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: "m", MemberEpoch: 3}
	if got := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, req).ErrorCode; got != want {
		t.Errorf("ConsumerGroupHeartbeat = error %d, want %d", got, want)
	}
}
