package broker_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// slowKafka is a fake Kafka cluster whose responses can be delayed or dropped, with a proxy broker in front of it. The
// proxy allows alice to write to the topic "t", but not to "secret".
type slowKafka struct {
	net.Listener

	proxy         netip.AddrPort
	produces      atomic.Int64 // number of Produce requests that the cluster has processed
	received      atomic.Int64 // number of bytes that the cluster has read
	gate          sync.RWMutex // a test locks it to hold back the cluster's responses
	dropResponses atomic.Bool  // if set, the cluster closes the connection instead of writing a response
}

func startSlowKafka(t *testing.T) *slowKafka {
	t.Helper()
	k := &slowKafka{}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t", "secret"), kfake.ListenFn(func(network, address string) (_ net.Listener, err error) {
		k.Listener, err = new(net.ListenConfig).Listen(t.Context(), network, address)
		return k, err
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		k.produces.Add(1)
		return nil, nil, false
	})
	_, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	k.proxy = admintest.Real(t, authorizedConfig("node.id=0", "engine.bootstrap.servers="+k.Addr().String(), "metadata.bootstrap.servers="+metadata)).Addr("SASL_PLAINTEXT")
	(&superUser{rawConn: login(t, k.proxy, "root")}).replaceACLs(parseACLs(t, "allow WRITE Topic t"))
	return k
}

func (k *slowKafka) Accept() (net.Conn, error) {
	conn, err := k.Listener.Accept()
	return slowConn{conn, k}, err
}

type slowConn struct {
	net.Conn

	kafka *slowKafka
}

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.kafka.received.Add(int64(n))
	return n, err
}

func (c slowConn) Write(p []byte) (int, error) {
	c.kafka.gate.RLock()
	defer c.kafka.gate.RUnlock()
	if c.kafka.dropResponses.Load() {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return c.Conn.Write(p)
}

// sendWhileResponsesAreHeld sends all frames as alice in one write. It holds back Kafka's responses until Kafka has
// received the given number of full batches, and returns alice's connection.
func (k *slowKafka) sendWhileResponsesAreHeld(t *testing.T, fullBatches int64, frames ...[]byte) *rawConn {
	t.Helper()
	r := login(t, k.proxy, "alice")
	k.gate.Lock()
	defer k.gate.Unlock()
	r.sendBytes(bytes.Join(frames, nil))
	testenv.Eventually(t, "requests arrive before the first is answered", func() bool { return k.received.Load()/fullBatch == fullBatches })
	return r
}

// fullBatch is the default batch size of the Java producer.
const fullBatch = 16 << 10

// idempotentProduce returns a Produce request with one batch of an idempotent producer.
func idempotentProduce(sequence int32, size int) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: idempotentBatch(strings.Repeat("v", size), 77, 0, sequence)}},
	}}}
}

// wantProduced reads the response to a Produce request. It checks the error code and, if code is 0, the batch's offset.
func wantProduced(r *rawConn, req kmsg.Request, code int16, offset int32) {
	r.t.Helper()
	got := decodeResponse[*kmsg.ProduceResponse](r, req).Topics[0].Partitions[0]
	if got.ErrorCode != code || code == 0 && got.BaseOffset != int64(offset) {
		r.t.Fatalf("Produce = error %d at offset %d, want error %d at %d", got.ErrorCode, got.BaseOffset, code, offset)
	}
}

func TestPipelinedProduceReachesKafkaBeforePreviousResponse(t *testing.T) {
	t.Parallel()
	first, second := idempotentProduce(0, fullBatch), idempotentProduce(1, fullBatch)
	r := startSlowKafka(t).sendWhileResponsesAreHeld(t, 2, encodeRequest(first), encodeRequest(second))
	wantProduced(r, first, 0, 0)
	wantProduced(r, second, 0, 1)
}

func TestMalformedPipelinedProduceClosesConnectionAfterEarlierResponses(t *testing.T) {
	t.Parallel()
	first := idempotentProduce(0, fullBatch)
	r := startSlowKafka(t).sendWhileResponsesAreHeld(t, 1, encodeRequest(first), encodeFrame(first.Key(), first.Version, true, []byte{0}))
	wantProduced(r, first, 0, 0)
	r.wantClosedWithoutResponse("a Produce that is cut off")
}

func TestPipelinedProduceTimesOutWithThePreviousOne(t *testing.T) {
	t.Parallel()
	k := startSlowKafka(t)
	all := []kmsg.Request{idempotentProduce(0, fullBatch), idempotentProduce(1, fullBatch), idempotentProduce(2, fullBatch)}
	k.dropResponses.Store(true)
	r := k.sendWhileResponsesAreHeld(t, 2, encodeRequest(all[0]), encodeRequest(all[1]), encodeRequest(all[2]))
	for _, req := range all {
		wantProduced(r, req, kerr.RequestTimedOut.Code, 0)
	}
	if n := k.received.Load() / fullBatch; n != 2 {
		t.Errorf("Kafka got %d requests, want 2: none behind those that were given up", n)
	}
}

// plainProduce returns a Produce request with one full batch that has no producer ID.
func plainProduce() *kmsg.ProduceRequest {
	req := idempotentProduce(0, 0)
	req.Topics[0].Partitions[0].Records = batch(strings.Repeat("v", fullBatch))
	return req
}

// A direct connection would have been cut. The third request must not overtake the retries of the first two.
func TestProxyClosesAConnectionAfterLosingItsBatchWithoutProducerID(t *testing.T) {
	t.Parallel()
	k := startSlowKafka(t)
	req := plainProduce()
	frame := encodeRequest(req)
	k.dropResponses.Store(true)
	k.sendWhileResponsesAreHeld(t, 2, frame, frame, frame).wantClosedWithoutResponse("a lost batch")
	if n := k.received.Load() / fullBatch; n != 2 {
		t.Errorf("Kafka got %d requests, want 2: none behind the lost ones", n)
	}
	k.dropResponses.Store(false)
	// If the response to the proxy's own Metadata request was dropped too, it has no leader until it has reconnected.
	var code int16
	testenv.Eventually(t, "the proxy has a leader", func() bool {
		code = roundTrip[*kmsg.ProduceResponse](login(t, k.proxy, "alice"), req).Topics[0].Partitions[0].ErrorCode
		return code != kerr.NotLeaderForPartition.Code
	})
	if code != 0 {
		t.Errorf("the retry on a new connection = error %d, want 0", code)
	}
}

func TestPipelinedRequestsKeepTheirOrderAndAreAuthorized(t *testing.T) {
	t.Parallel()
	type step struct {
		req    kmsg.Request
		code   int16
		offset int32
	}
	var (
		steps   []step
		frames  net.Buffers
		written int32
	)
	random := rand.New(rand.NewPCG(1, 2))
	for range 600 {
		req := idempotentProduce(written, []int{10, fullBatch, fullBatch, 200 << 10}[random.IntN(4)])
		s := step{req: req, offset: written}
		switch random.IntN(10) {
		case 0:
			req.Topics[0].Topic, s.code = "secret", kerr.TopicAuthorizationFailed.Code
		case 1:
			req.Version, req.Topics[0].TopicID, s.code = 13, [16]byte{1}, kerr.UnknownTopicID.Code
		case 2:
			s.req = versionsRequest(0)
		case 3:
			req.Acks = 0
			written++
		default:
			written++
		}
		frames = append(frames, encodeRequest(s.req))
		if req.Acks != 0 {
			steps = append(steps, s)
		}
	}
	k := startSlowKafka(t)
	r := login(t, k.proxy, "alice")
	go func() { _, _ = frames.WriteTo(r.conn) }() // a write error shows up as a missing response
	for _, s := range steps {
		if s.req.Key() == kmsg.Produce.Int16() {
			wantProduced(r, s.req, s.code, s.offset)
		} else {
			decodeResponse[*kmsg.ApiVersionsResponse](r, s.req)
		}
	}
	// Responses arrive in order, so this one shows that the broker has handled the acks=0 requests before it.
	roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(0))
	if n := k.produces.Load(); n != int64(written) {
		t.Errorf("Kafka got %d requests, want the %d that were allowed", n, written)
	}
}
