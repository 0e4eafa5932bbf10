package configpush

import (
	"context"
	"net"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/labclient"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

const (
	clientNet = "10.1.0.0/16"
	otherNet  = "10.2.0.0/16"
	// timeout bounds the wait for something that should happen immediately. It is generous because the machine may be
	// busy.
	timeout = 30 * time.Second

	tooLarge = protocol.CodeConfigTooLarge

	policyProperty = "client.config.policy.class.name="
	storePolicy    = policyProperty + "store"
)

// API keys.
const (
	keySASLHandshake    = 17
	keyAPIVersions      = 18
	keySASLAuthenticate = 36
	keyPushConfig       = protocol.DefaultPushConfigKey
)

// logins returns each of the stage's four listeners with a user that can connect to it.
func logins() []struct{ listener, user string } {
	return []struct{ listener, user string }{
		{"PLAINTEXT", stage.Nobody}, {"SSL", "alice"}, {"SASL_PLAINTEXT", "alice"}, {"SASL_SSL", "alice"},
	}
}

// newFixture starts a broker with the given properties, and two client subnets.
func newFixture(ctx SpecContext, properties ...string) *stage.Stage {
	GinkgoHelper()
	return stage.New(ctx, stage.Subnet(clientNet, otherNet), stage.Broker(properties...))
}

// connect connects clients, and fails the spec unless all of them are up.
func connect(ctx context.Context, s *stage.Stage, groups ...fleet.Group) *fleet.Fleet {
	GinkgoHelper()
	clients := s.Fleet(ctx, groups...)
	stage.AllUp(clients)
	return clients
}

// pushingClient returns a group of one client that pushes configs after it has authenticated. Without configs, it does
// not push.
func pushingClient(s *stage.Stage, listener, user string, configs ...fleet.Config) fleet.Group {
	GinkgoHelper()
	g := s.Group(clientNet, listener, user, 1)
	g.Push = configs
	return g
}

// storedConfigs returns the clients in the broker's store, with their config entries.
func storedConfigs(ctx context.Context, s *stage.Stage) []protocol.DescribeClientConfigsResponseClient {
	GinkgoHelper()
	return s.ClientConfigs(ctx, admin.ClientConfigsFilter{Entries: true})
}

// pushCount returns how many pushes had this result, according to the broker's metrics.
func pushCount(ctx context.Context, s *stage.Stage, result string) int {
	GinkgoHelper()
	return int(s.Metrics(ctx)[`brokerlab_config_pushes_total{result="`+result+`"}`])
}

// sendPush sends a push over the connection of the fleet's first client, and returns the response.
func sendPush(ctx context.Context, clients *fleet.Fleet, configs ...fleet.Config) *protocol.PushConfigResponse {
	GinkgoHelper()
	resp, err := clients.Call(ctx, 0, fleet.PushRequest(configs, 0))
	Expect(err).NotTo(HaveOccurred())
	return resp.(*protocol.PushConfigResponse) //nolint:forcetypeassert // the response type matches the request
}

func stringOrEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// newRecordedClient returns a franz-go client for a listener. r records its requests and responses above the TLS layer.
func newRecordedClient(s *stage.Stage, listener, user string, r *recorder, options ...kgo.Opt) *kgo.Client {
	GinkgoHelper()
	network := s.Network(clientNet)
	dial := network.Dialer(network.Addr(0))
	if g := s.Group(clientNet, listener, user, 1); g.Protocol.TLS() {
		owner := user
		if g.TLS.Certificate == "" {
			owner = stage.Nobody
		}
		var err error
		dial, err = labclient.OverTLS(dial, s.Lab(), owner)
		Expect(err).NotTo(HaveOccurred())
	}
	recording := kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return r.wrap(conn), nil
	})
	all := append([]kgo.Opt{recording, kgo.ClientID("of " + listener), kgo.AllowAutoTopicCreation()}, options...)
	return s.Client(clientNet, network.Addr(0).String(), listener, user, all...)
}
