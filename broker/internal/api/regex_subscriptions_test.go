package api

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/network"
)

// A member sends its partitions only when they change, but the engine needs them with every new subscription.
func TestNewRegexIsForwardedWithThePartitionsThatTheMemberLastReported(t *testing.T) {
	e, err := engine.Open(t.Context(), engine.Options{NodeID: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close() })
	type owned = []kmsg.ConsumerGroupHeartbeatRequestTopic
	first, second := owned{{Partitions: []int32{0}}}, owned{{Partitions: []int32{1}}}
	for name, c := range map[string]struct {
		reported []owned // by each heartbeat; nil means unchanged
		want     owned
	}{
		"never reported":        {[]owned{nil}, nil},
		"unchanged":             {[]owned{first, nil}, first},
		"changed":               {[]owned{first, second}, second},
		"changed and then kept": {[]owned{first, second, nil}, second},
		"all revoked":           {[]owned{first, {}}, owned{}},
	} {
		t.Run(name, func(t *testing.T) {
			server := &Server{opts: Options{Engine: e, Authorizer: &acl.Authorizer{Index: acl.NewIndex()}}}
			var forwarded owned
			for _, topics := range c.reported {
				req := &kmsg.ConsumerGroupHeartbeatRequest{
					Group: "g", MemberID: "m", MemberEpoch: 1, SubscribedTopicRegex: new("orders.*"), Topics: topics,
				}
				heartbeat := &call{server: server, conn: new(network.Conn)}
				heartbeat.expandRegex(req)
				heartbeat.commitSubscription(req, &kmsg.ConsumerGroupHeartbeatResponse{})
				forwarded = req.Topics
			}
			if !reflect.DeepEqual(forwarded, c.want) {
				t.Errorf("forwarded partitions = %#v, want %#v", forwarded, c.want)
			}
		})
	}
}
