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
	"github.com/brokerlab/brokerlab/broker/admin/admintest"
	"github.com/brokerlab/brokerlab/internal/testenv"
)

// slowKafka is a cluster whose answers can be held back or lost, and a face of it at which alice may write to the topic "t" and not to
// "secret".
type slowKafka struct {
	net.Listener

	face     netip.AddrPort
	produces atomic.Int64 // that were carried out
	received atomic.Int64 // bytes
	gate     sync.RWMutex // locked while answers are held back
	losing   atomic.Bool  // an answer ends its connection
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
	_, metadata, _ := engineAt(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	k.face = admintest.Real(t, authorizedConfig("node.id=0", "engine.bootstrap.servers="+k.Addr().String(), "metadata.bootstrap.servers="+metadata)).Addr("SASL_PLAINTEXT")
	(&authority{raw: login(t, k.face, "root")}).rules(rules(t, "allow WRITE Topic t"))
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
	if c.kafka.losing.Load() {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return c.Conn.Write(p)
}

// holding has alice send frames at once, and lets Kafka answer when so many full batches have arrived there.
func (k *slowKafka) holding(t *testing.T, arrived int64, frames ...[]byte) *raw {
	t.Helper()
	r := login(t, k.face, "alice")
	k.gate.Lock()
	defer k.gate.Unlock()
	r.bytes(bytes.Join(frames, nil))
	testenv.Eventually(t, "requests arrive before the first is answered", func() bool { return k.received.Load()/fullBatch == arrived })
	return r
}

// fullBatch is the size of the batches of Java's producer.
const fullBatch = 16 << 10

// producing is a Produce with one batch of an idempotent producer.
func producing(sequence int32, size int) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: numbered(strings.Repeat("v", size), 77, 0, sequence)}},
	}}}
}

// wantProduced reads the answer to a Produce: an error, or else the offset of its batch.
func wantProduced(r *raw, req kmsg.Request, code int16, offset int32) {
	r.t.Helper()
	got := answerTo[*kmsg.ProduceResponse](r, req).Topics[0].Partitions[0]
	if got.ErrorCode != code || code == 0 && got.BaseOffset != int64(offset) {
		r.t.Fatalf("Produce = error %d at offset %d, want error %d at %d", got.ErrorCode, got.BaseOffset, code, offset)
	}
}

func TestAProduceReachesKafkaBeforeTheOneBeforeItIsAnswered(t *testing.T) {
	t.Parallel()
	first, second := producing(0, fullBatch), producing(1, fullBatch)
	r := startSlowKafka(t).holding(t, 2, frameOf(first), frameOf(second))
	wantProduced(r, first, 0, 0)
	wantProduced(r, second, 0, 1)
}

func TestAMalformedProduceAheadEndsItsConnectionInItsTurn(t *testing.T) {
	t.Parallel()
	first := producing(0, fullBatch)
	r := startSlowKafka(t).holding(t, 1, frameOf(first), framed(first.Key(), first.Version, true, []byte{0}))
	wantProduced(r, first, 0, 0)
	r.closed("a Produce that is cut off")
}

func TestAProduceAheadIsGivenUpWithTheOneBeforeIt(t *testing.T) {
	t.Parallel()
	k := startSlowKafka(t)
	all := []kmsg.Request{producing(0, fullBatch), producing(1, fullBatch), producing(2, fullBatch)}
	k.losing.Store(true)
	r := k.holding(t, 2, frameOf(all[0]), frameOf(all[1]), frameOf(all[2]))
	for _, req := range all {
		wantProduced(r, req, kerr.RequestTimedOut.Code, 0)
	}
	if n := k.received.Load() / fullBatch; n != 2 {
		t.Errorf("Kafka got %d requests, want 2: none behind those that were given up", n)
	}
}

func TestWhatIsSentAheadKeepsItsOrderAndNeedsItsRights(t *testing.T) {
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
		req := producing(written, []int{10, fullBatch, fullBatch, 200 << 10}[random.IntN(4)])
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
		frames = append(frames, frameOf(s.req))
		if req.Acks != 0 {
			steps = append(steps, s)
		}
	}
	k := startSlowKafka(t)
	r := login(t, k.face, "alice")
	go func() { _, _ = frames.WriteTo(r.conn) }() // an error shows as a missing answer
	for _, s := range steps {
		if s.req.Key() == kmsg.Produce.Int16() {
			wantProduced(r, s.req, s.code, s.offset)
		} else {
			answerTo[*kmsg.ApiVersionsResponse](r, s.req)
		}
	}
	ask[*kmsg.ApiVersionsResponse](r, versionsRequest(0)) // behind whatever has no answer
	if n := k.produces.Load(); n != int64(written) {
		t.Errorf("Kafka got %d requests, want the %d that were allowed", n, written)
	}
}
