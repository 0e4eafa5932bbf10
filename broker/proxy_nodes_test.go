package broker_test

import (
	"slices"
	"sync/atomic"
	"testing"

	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// startProxiesOfKafka starts the proxies 0, 1 and 2 in front of a cluster that they take for Apache Kafka.
func startProxiesOfKafka(t *testing.T) (kafka *kfake.Cluster, proxies []*broker.Broker) {
	t.Helper()
	kafka = startFakeKafka(t, kfake.NumBrokers(3))
	_, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	for node := range 3 {
		b, _ := startStoppable(t, proxyConfig(t, node, kafka.ListenAddrs()[0], metadata, "broker.session.timeout.ms=30000"))
		proxies = append(proxies, b)
	}
	awaitEachOther(t, proxies...)
	return kafka, proxies
}

func advertisedIDs(r *rawConn) (ids []int32) {
	for _, b := range fetchMetadata(r).Brokers {
		ids = append(ids, b.NodeID)
	}
	return ids
}

func awaitAdvertised(t *testing.T, proxies []*broker.Broker, want ...int32) {
	t.Helper()
	for _, b := range proxies {
		r := dial(t, b.Addr("PLAINTEXT"))
		testenv.Eventually(t, "each proxy to list Kafka's nodes", func() bool { return slices.Equal(advertisedIDs(r), want) })
	}
}

func TestAProxyIsFencedWhileKafkaLacksItsNode(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	kafka, proxies := startProxiesOfKafka(t)

	g.Expect(kafka.RemoveNode(2)).To(Succeed())
	awaitAdvertised(t, proxies, 0, 1)
	describe := &kmsg.DescribeClusterRequest{Version: 2, EndpointType: 1, IncludeFencedBrokers: true}
	cluster := roundTrip[*kmsg.DescribeClusterResponse](dial(t, proxies[0].Addr("PLAINTEXT")), describe)
	g.Expect(cluster.Brokers[2].IsFenced).To(BeTrue())
	shown, err := admin.New(client(t, proxies[0].Addr("PLAINTEXT"), admin.Versions(protocol.DefaultKeys()))).
		DescribeMetadata(testContext(t), admin.MetadataFilter{})
	g.Expect(err).To(MatchError(admin.ErrFenced))
	g.Expect(shown[0].Brokers[2].Fenced).To(BeTrue())

	_, _, err = kafka.AddNode(2, 0)
	g.Expect(err).NotTo(HaveOccurred())
	awaitAdvertised(t, proxies, 0, 1, 2)
}

func TestALossOfKafkasMetadataFencesNoProxy(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	kafka, proxies := startProxiesOfKafka(t)
	r := dial(t, proxies[0].Addr("PLAINTEXT"))
	var listed atomic.Pointer[[]kmsg.MetadataResponseBroker]
	listed.Store(&[]kmsg.MetadataResponseBroker{})
	kafka.ControlKey(kmsg.Metadata.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		return &kmsg.MetadataResponse{Version: req.GetVersion(), Brokers: *listed.Load()}, nil, true
	})
	g.Expect(advertisedIDs(r)).To(HaveLen(3), "while Kafka lists no node")

	listed.Store(&[]kmsg.MetadataResponseBroker{{NodeID: 7, Host: "127.0.0.1"}})
	g.Expect(advertisedIDs(r)).To(HaveLen(3), "while Kafka lists only a node without a proxy")

	kafka.Close()
	g.Expect(advertisedIDs(r)).To(HaveLen(3), "while Kafka is down")
}

func TestAProxyThatReachesNoKafkaNodeAdvertisesTheOthersAgain(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	kafka, proxies := startProxiesOfKafka(t)
	r := dial(t, proxies[0].Addr("PLAINTEXT"))
	g.Expect(kafka.RemoveNode(2)).To(Succeed())
	g.Expect(kafka.RemoveNode(1)).To(Succeed())
	testenv.Eventually(t, "the last proxy to list only itself", func() bool { return len(advertisedIDs(r)) == 1 })

	kafka.Close() // another node may be the first to return, unseen by this proxy
	testenv.Eventually(t, "it to list every proxy", func() bool { return len(advertisedIDs(r)) == 3 })
}

func TestAListNamesAFencedProxyWhicheverProxyIsAskedForTheBrokers(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	kafka, proxies := startProxiesOfKafka(t)
	admins := make([]*admin.Client, 20) // each asks a random proxy next
	for i := range admins {
		admins[i] = admin.New(client(t, proxies[0].Addr("PLAINTEXT"), admin.Versions(protocol.DefaultKeys())))
		g.Expect(admins[i].ListClientConnections(testContext(t), admin.ListFilter{})).NotTo(BeEmpty())
	}
	g.Expect(kafka.RemoveNode(2)).To(Succeed())
	awaitAdvertised(t, proxies, 0, 1)
	for _, a := range admins {
		_, err := a.ListClientConnections(testContext(t), admin.ListFilter{})
		g.Expect(err).To(MatchError(admin.ErrFenced))
	}
}
