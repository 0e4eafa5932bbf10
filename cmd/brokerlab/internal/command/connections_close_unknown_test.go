package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/observe"
)

func TestAnOutcomeThatNoBrokerConfirmedIsUnknown(t *testing.T) {
	t.Parallel()
	broker := func(node int32, n int, closing func(*protocol.CloseConnectionsResponse)) *admintest.Broker {
		return brokerWithAPI(node, protocol.DefaultCloseConnectionsKey, func(req kmsg.Request) kmsg.Response {
			resp := protocol.NewPtrCloseConnectionsResponse()
			resp.NodeID = node
			for i := range n {
				resp.Connections = append(resp.Connections, protocol.CloseConnectionsResponseConnection{ConnectionID: fmt.Sprint(node, "-", i)})
			}
			if !req.(*protocol.CloseConnectionsRequest).ValidateOnly {
				closing(resp)
			}
			return resp
		})
	}
	const twoRequests = observe.CloseBatchSize + 1
	c := admintest.Start(t,
		broker(1, twoRequests, func(r *protocol.CloseConnectionsResponse) {
			r.ErrorCode, r.Connections = kerr.ClusterAuthorizationFailed.Code, nil
		}),
		broker(2, 2, func(r *protocol.CloseConnectionsResponse) { r.Pending = 1 }),
		broker(3, 3, func(*protocol.CloseConnectionsResponse) {}))
	got := run(t, "brokerlab", "connections", "close", "--bootstrap-server", c.Addr(0), "--all", "--yes")
	unknown, closed := strings.Count(got.out, "  unknown\n"), strings.Count(got.out, "  closed\n")
	if got.code != 1 || unknown != twoRequests+2 || closed != 3 || !strings.Contains(got.errout, "brokerlab: 3 connections closed\n") {
		t.Errorf("close = status %d, %d unknown, %d closed, %q; want 1, %d, 3", got.code, unknown, closed, got.errout, twoRequests+2)
	}
}

func TestAnInvalidTopicNameGetsKafkasMessage(t *testing.T) {
	t.Parallel()
	b := admintest.Real(t, []string{"listeners=PLAINTEXT://127.0.0.1:0"})
	got := run(t, "kafka-configs.sh", "--bootstrap-server", b.Addr("PLAINTEXT").String(), "--describe", "--topic", "..")
	if want := "Topic name is invalid: '..' is not allowed"; got.code != 1 || !strings.Contains(got.out+got.errout, want) {
		t.Errorf("describe = %+v, want %q", got, want)
	}
}
