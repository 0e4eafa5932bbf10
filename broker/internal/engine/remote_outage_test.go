package engine

import (
	"context"
	"errors"
	"net"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/engine/upstream"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// partialWriteConn simulates a failing connection: while its halt flag is set, Write writes only half of the buffer and
// then fails.
type partialWriteConn struct {
	net.Conn
	halt *atomic.Bool
}

func (c *partialWriteConn) Write(b []byte) (int, error) {
	if !c.halt.Load() {
		return c.Conn.Write(b)
	}
	n, _ := c.Conn.Write(b[:len(b)/2])
	return n, net.ErrClosed
}

// gatedDialer dials connections until its close method is called. That closes the existing connections, and makes
// dialling fail until open is called. If gatedAddress is set, other addresses are not affected.
type gatedDialer struct {
	gatedAddress string

	mu     sync.Mutex
	closed bool
	conns  []net.Conn
}

// dial connects to address. For an address that the gate applies to, it fails while the gate is closed, and otherwise
// remembers the connection so that the close method can close it.
func (g *gatedDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if g.gatedAddress != "" && address != g.gatedAddress {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return nil, errors.New("the gate is shut")
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		g.conns = append(g.conns, conn)
	}
	return conn, err
}

func (g *gatedDialer) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = true
	for _, c := range g.conns {
		_ = c.Close()
	}
}

func (g *gatedDialer) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = false
}

// A caller that retries a batch must know whether it may have been written already.
func TestAnIncompletelySentRequestIsNotMarkedUnanswered(t *testing.T) {
	h := startHost(t, 1)
	var halt, unreachable atomic.Bool
	proxy := openProxyEngine(t, 1, upstream.Config{Seeds: []string{h.Addr()}, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if unreachable.Load() {
			return nil, errors.New("no route")
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &partialWriteConn{conn, &halt}, nil
	}})
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version = 1
	for caseName, broken := range map[string]*atomic.Bool{"half written": &halt, "without a connection": &unreachable} {
		broken.Store(true)
		proxy.pool.mu.Lock()
		for _, l := range proxy.pool.idle { // close the idle connections, so that the request has to dial a new one
			go l.conn.Disconnect()
		}
		proxy.pool.idle = nil
		proxy.pool.mu.Unlock()
		if _, err := proxy.Request(testContext(t), req); !errors.Is(err, link.ErrUnavailable) || errors.Is(err, link.ErrUnanswered) {
			t.Errorf("a request %s = %v, want ErrUnavailable and not ErrUnanswered", caseName, err)
		}
		broken.Store(false)
		testenv.Eventually(t, "the engine is there again", func() bool {
			_, err := proxy.Request(testContext(t), req)
			return err == nil
		})
	}
}

func TestMetadataIsServedFromTheCachedTopics(t *testing.T) {
	h := startHost(t, 2)
	unfiltered := openProxyEngine(t, 2, upstream.Config{Seeds: []string{h.Addr()}})
	id, secret := createTopic(t, unfiltered, "t", 6), createTopic(t, unfiltered, "__secret", 1)
	proxy := openProxyEngine(t, 1, upstream.Config{Seeds: []string{h.Addr()}, Hidden: func(topic string) bool { return topic == "__secret" }})

	liveTopics := mustRequest[*kmsg.MetadataResponse](t, proxy, metadataRequest()).Topics
	cachedTopics := func(topics ...kmsg.MetadataRequestTopic) []kmsg.MetadataResponseTopic {
		req := kmsg.NewPtrMetadataRequest()
		req.Version, req.Topics = 12, topics
		resp, err := proxy.CachedMetadata(req)
		if err != nil {
			t.Fatalf("CachedMetadata(%+v) = %v", topics, err)
		}
		return resp.Topics
	}
	byName, byID := func(name string) kmsg.MetadataRequestTopic { return kmsg.MetadataRequestTopic{Topic: &name} },
		func(id [16]byte) kmsg.MetadataRequestTopic { return kmsg.MetadataRequestTopic{TopicID: id} }
	for caseName, got := range map[string][]kmsg.MetadataResponseTopic{"all": cachedTopics(), "by name": cachedTopics(byName("t")), "by id": cachedTopics(byID(id))} {
		if !reflect.DeepEqual(got, liveTopics) {
			t.Errorf("%s: %+v, want what was told before: %+v", caseName, got, liveTopics)
		}
	}
	for caseName, c := range map[string]struct {
		asked kmsg.MetadataRequestTopic
		code  int16
	}{
		"a name that is not known": {byName("u"), kerr.LeaderNotAvailable.Code},
		"an id that is not known":  {byID([16]byte{1}), kerr.LeaderNotAvailable.Code},
		"a hidden name":            {byName("__secret"), kerr.UnknownTopicOrPartition.Code},
		"a hidden id":              {byID(secret), kerr.UnknownTopicID.Code},
	} {
		if got := cachedTopics(c.asked); len(got) != 1 || got[0].ErrorCode != c.code || len(got[0].Partitions) != 0 {
			t.Errorf("%s: %+v, want error %d", caseName, got, c.code)
		}
	}
	// Duplicates are removed. Otherwise a request of a few kilobytes could cause a response of gigabytes.
	if got := cachedTopics(byName("t"), byName("t"), byName("u"), byName("t"), byName("u")); len(got) != 2 {
		t.Errorf("two names that are asked for five times have %d answers, want one each", len(got))
	}
	if got := cachedTopics(byID(id), byID([16]byte{1}), byID(id)); len(got) != 2 {
		t.Errorf("two ids that are asked for three times have %d answers, want one each", len(got))
	}
	// The response is a copy of the cached data.
	cachedTopics(byName("t"))[0].Partitions[0].Leader = 77
	if got := cachedTopics(byName("t"))[0].Partitions[0].Leader; got == 77 {
		t.Error("an answer changed what is known")
	}
}

// While its Kafka node is down, a proxy broker still gives its clients the current leaders.
func TestLeadersComeFromOtherNodesWhileTheUpstreamNodeIsDown(t *testing.T) {
	kafka, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(4, "t"), kfake.SeedTopics(5, "__consumer_offsets"))
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	dialer := &gatedDialer{gatedAddress: kafka.ListenAddrs()[0]}
	proxy := openProxyEngine(t, 0, upstream.Config{Seeds: []string{dialer.gatedAddress}, Dial: dialer.dial})
	for partition := range int32(4) {
		if err = kafka.MoveTopicPartition("t", partition, 1); err != nil {
			t.Fatal(err)
		}
	}
	dialer.close()
	testenv.Eventually(t, "all is led by the other node", func() bool {
		if proxy.Available() == nil {
			return false
		}
		req := kmsg.NewPtrMetadataRequest()
		req.Version = 12
		resp, cacheErr := proxy.CachedMetadata(req)
		if cacheErr != nil {
			t.Fatal(cacheErr)
		}
		ledByNodeOne := 0
		for i := range resp.Topics {
			for _, p := range resp.Topics[i].Partitions {
				if *resp.Topics[i].Topic == "t" && p.Leader == 1 {
					ledByNodeOne++
				}
			}
		}
		return ledByNodeOne == 4
	})
	for partition := range int32(5) {
		if err = kafka.MoveTopicPartition("__consumer_offsets", partition, map[bool]int32{true: 1}[partition == 3]); err != nil {
			t.Fatal(err)
		}
	}
	// The Java hash of "d" is 100 and that of "g" is 103, so they map to partitions 0 and 3 of 5. Only partition 3 is
	// led by node 1.
	testenv.Eventually(t, "coordinators are found by their partition", func() bool {
		return proxy.CachedCoordinator(0, "d") == 0 && proxy.CachedCoordinator(0, "g") == 1
	})
}

func TestAWaiterForTheUpstreamNodeIsCalledOnce(t *testing.T) {
	h := startHost(t, 1)
	dialer := &gatedDialer{}
	proxy := openProxyEngine(t, 1, upstream.Config{Seeds: []string{h.Addr()}, Dial: dialer.dial})
	woken := make(chan string, 10)
	wait := func(who string, most time.Duration) { proxy.WhenAvailable(most, func() { woken <- who }) }
	wait("at once", time.Hour)
	if got := <-woken; got != "at once" {
		t.Errorf("woken %s, want who came while the engine was there", got)
	}
	dialer.close()
	testenv.Eventually(t, "the face knows", func() bool { return proxy.Available() != nil })
	wait("patient", time.Hour)
	wait("impatient", time.Millisecond)
	if got := <-woken; got != "impatient" {
		t.Errorf("woken %s, want the impatient one", got)
	}
	dialer.open()
	if got := <-woken; got != "patient" || proxy.Available() != nil {
		t.Errorf("woken %s, engine %v, want the patient one once the engine is back", got, proxy.Available())
	}
	select {
	case who := <-woken:
		t.Errorf("%s was woken twice", who)
	case <-time.After(50 * time.Millisecond):
	}
}
