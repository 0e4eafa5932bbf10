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
	// patience bounds what should happen at once on a machine that is busy with other things.
	patience = 30 * time.Second

	tooLarge = protocol.CodeConfigTooLarge

	policy = "client.config.policy.class.name="
	store  = policy + "store"
)

// Keys of requests.
const (
	keyHandshake    = 17
	keyVersions     = 18
	keyAuthenticate = 36
	keyPush         = protocol.DefaultPushConfigKey
)

// protocols are the listeners of a stage, and users that their clients can be.
func protocols() []struct{ listener, user string } {
	return []struct{ listener, user string }{
		{"PLAINTEXT", stage.Nobody}, {"SSL", "alice"}, {"SASL_PLAINTEXT", "alice"}, {"SASL_SSL", "alice"},
	}
}

// newGround is a stage whose broker has these properties.
func newGround(ctx SpecContext, properties ...string) *stage.Stage {
	GinkgoHelper()
	return stage.New(ctx, stage.Subnet(clientNet, otherNet), stage.Broker(properties...))
}

// in opens clients that all have to come up.
func in(ctx context.Context, s *stage.Stage, groups ...fleet.Group) *fleet.Fleet {
	GinkgoHelper()
	f := s.Fleet(ctx, groups...)
	stage.AllUp(f)
	return f
}

// one is a group of one client that pushes configs.
func one(s *stage.Stage, listener, user string, configs ...fleet.Config) fleet.Group {
	GinkgoHelper()
	g := s.Group(clientNet, listener, user, 1)
	g.Push = configs
	return g
}

// kept is what the broker's store has, with the entries.
func kept(ctx context.Context, s *stage.Stage) []protocol.DescribeClientConfigsResponseClient {
	GinkgoHelper()
	return s.ClientConfigs(ctx, admin.ClientConfigsFilter{Entries: true})
}

// counted is how many pushes the broker says had a result.
func counted(ctx context.Context, s *stage.Stage, result string) int {
	GinkgoHelper()
	return int(s.Metrics(ctx)[`brokerlab_config_pushes_total{result="`+result+`"}`])
}

// repush sends a push over the first client's connection and returns the answer.
func repush(ctx context.Context, f *fleet.Fleet, configs ...fleet.Config) *protocol.PushConfigResponse {
	GinkgoHelper()
	resp, err := f.Call(ctx, 0, fleet.PushRequest(configs, 0))
	Expect(err).NotTo(HaveOccurred())
	return resp.(*protocol.PushConfigResponse) //nolint:forcetypeassert // the answer to a PushConfig
}

func textOf(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// client is a franz-go client of a listener, whose connections are written down inside TLS.
func client(s *stage.Stage, listener, user string, r *recorder, options ...kgo.Opt) *kgo.Client {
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
		return r.record(conn), nil
	})
	all := append([]kgo.Opt{recording, kgo.ClientID("of " + listener), kgo.AllowAutoTopicCreation()}, options...)
	return s.Client(clientNet, network.Addr(0).String(), listener, user, all...)
}
