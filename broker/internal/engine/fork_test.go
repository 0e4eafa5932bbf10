package engine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// forking is a face before a Kafka that answers no bulk until it is let.
type forking struct {
	*Engine

	t       *testing.T
	let     chan struct{}
	full    atomic.Bool // it takes no more connections
	answers chan string

	mu    sync.Mutex
	conns []*bulkConn
}

// bulkConn counts the batches of [bulk] that it has carried.
type bulkConn struct {
	net.Conn

	let     <-chan struct{}
	closed  context.Context
	end     context.CancelFunc
	written atomic.Int64
}

func (c *bulkConn) batches() int64 { return c.written.Load() / smallestHalf }

func (c *bulkConn) Write(p []byte) (int, error) {
	c.written.Add(int64(len(p)))
	return c.Conn.Write(p)
}

func (c *bulkConn) Read(p []byte) (int, error) {
	if c.batches() > 0 {
		select {
		case <-c.let:
		case <-c.closed.Done():
		}
	}
	return c.Conn.Read(p)
}

func (c *bulkConn) Close() error {
	defer c.end()
	return c.Conn.Close()
}

// startForking has so many idle links. When the test ends none may be borrowed, and nothing wait.
func startForking(t *testing.T, idle int) *forking {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	f := &forking{t: t, let: make(chan struct{}), answers: make(chan string, 2*maxForks)}
	f.Engine = openFace(t, 0, Remote{Seeds: cluster.ListenAddrs(), Dial: f.dial})
	spares := &f.remote.spares
	spares.mu.Lock()
	for range idle {
		spares.makeOne()
	}
	spares.mu.Unlock()
	eventually(t, "links are idle", func() bool { return f.leases.idleLinks() == idle })
	t.Cleanup(func() {
		spares.mu.Lock()
		defer spares.mu.Unlock()
		if spares.lent != 0 {
			t.Errorf("%d links are borrowed at the end, want 0", spares.lent)
		}
		eventually(t, "no bytes wait", func() bool { return f.remote.waiting.Load() == 0 })
	})
	return f
}

func (f *forking) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if f.full.Load() {
		return nil, errors.New("too many connections")
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c := &bulkConn{Conn: conn, let: f.let}
	c.closed, c.end = context.WithCancel(context.WithoutCancel(ctx))
	f.mu.Lock()
	defer f.mu.Unlock()
	f.conns = append(f.conns, c)
	return c, nil
}

// produce has a new client send a request, and others behind it.
func (f *forking) produce(first *kmsg.ProduceRequest, following ...*kmsg.ProduceRequest) *Client {
	f.t.Helper()
	client := f.Client(netip.AddrPort{}, "")
	f.t.Cleanup(client.Close)
	client.Do(first, f.answered)
	for _, req := range following {
		if !client.Follow(req, f.answered) {
			f.t.Fatal("Follow = false, want true")
		}
	}
	return client
}

// answered notes the partitions of an answer, or its error.
func (f *forking) answered(resp kmsg.Response, err error) {
	if errors.Is(err, ErrUnanswered) {
		err = ErrUnanswered
	}
	if err != nil {
		f.answers <- err.Error()
		return
	}
	var partitions []string
	for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
		text := strconv.Itoa(int(p.Partition))
		if p.ErrorCode == kerr.RequestTimedOut.Code {
			text += ":lost"
		}
		partitions = append(partitions, text)
	}
	slices.Sort(partitions)
	f.answers <- fmt.Sprint(partitions)
}

func (f *forking) wantAnswers(want ...string) {
	f.t.Helper()
	for _, w := range want {
		eventually(f.t, "the answer "+w, func() bool { return len(f.answers) > 0 })
		if got := <-f.answers; got != w {
			f.t.Errorf("answer = %s, want %s", got, w)
		}
	}
}

// carried waits until connections have carried so many batches, the fewest first, and returns them.
func (f *forking) carried(want ...int64) (conns []*bulkConn) {
	f.t.Helper()
	eventually(f.t, fmt.Sprint("connections have carried ", want), func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		conns = slices.DeleteFunc(slices.Clone(f.conns), func(c *bulkConn) bool { return c.batches() == 0 })
		slices.SortFunc(conns, func(a, b *bulkConn) int { return int(a.batches() - b.batches()) })
		return slices.EqualFunc(conns, want, func(c *bulkConn, n int64) bool { return c.batches() == n })
	})
	return conns
}

func TestALargeProduceGoesOverTwoLinksAndEachPartitionFollowsItself(t *testing.T) {
	f := startForking(t, 2)
	client := f.produce(bulk(0, 1, 2, 3), bulk(1, 3))
	f.carried(2, 4)
	if client.Follow(bulk(0, 2), f.answered) {
		t.Error("Follow = true for a third, want false: the second does not know where its partitions are")
	}
	close(f.let)
	f.wantAnswers("[0 1 2 3]", "[1 3]")
}

func TestAHalfThatIsLostFailsItsRequestAndTheNext(t *testing.T) {
	for lost := range 2 {
		for _, next := range []int32{0, 1} {
			f := startForking(t, 2)
			f.produce(bulk(0, 1), bulk(next))
			_ = f.carried(1, 2)[lost].Close()
			close(f.let)
			f.wantAnswers(ErrUnanswered.Error(), ErrUnanswered.Error())
		}
	}
}

func TestWithoutIdempotenceAHalfThatIsLostFailsOnlyItsPartitions(t *testing.T) {
	f := startForking(t, 2)
	client := f.produce(unnumbered(0, 1, 2), unnumbered(0, 1))
	_ = f.carried(2, 3)[0].Close()
	close(f.let)
	f.wantAnswers("[0 1:lost 2]", "[0 1:lost]")
	client.Do(unnumbered(0, 1), f.answered)
	f.wantAnswers("[0 1]")
}

func TestNothingFollowsAHalfThatIsKnownToBeLost(t *testing.T) {
	f := startForking(t, 2)
	client := f.produce(unnumbered(0, 1, 2))
	f.carried(1, 2)
	client.lease.link.(*tcpLink).fork.links[1].shut(ErrUnavailable)
	if client.Follow(unnumbered(0, 1), f.answered) {
		t.Fatal("Follow = true, want false: a fork that goes on loses half of every request")
	}
	close(f.let)
	f.wantAnswers("[0 1:lost 2]")
}

func TestAClientThatVanishesEndsBothLinksOfItsFork(t *testing.T) {
	f := startForking(t, 2)
	client := f.produce(bulk(0, 1), bulk(0, 1))
	f.carried(2, 2)
	client.Close()
	f.wantAnswers(ErrClosed.Error(), ErrClosed.Error())
	if n := f.leases.idleLinks(); n != 0 {
		t.Errorf("%d links are idle, want 0: they have answers that are nobody's", n)
	}
}

func TestAKafkaWithNoRoomForASecondLinkGetsWholeRequests(t *testing.T) {
	f := startForking(t, 0)
	client := f.produce(bulk(0))
	f.carried(1)
	f.full.Store(true)
	if !client.Follow(bulk(0, 1), f.answered) {
		t.Fatal("Follow = false, want true")
	}
	f.carried(3)
	close(f.let)
	f.wantAnswers("[0]", "[0 1]")
}

func TestAProducerGetsASecondLinkAndWaitsOnceToFork(t *testing.T) {
	f := startForking(t, 0)
	client := f.produce(bulk(0, 1))
	f.carried(2)
	eventually(t, "a link is made", func() bool { return f.leases.idleLinks() == 1 })
	if client.Follow(bulk(0, 1), f.answered) {
		t.Fatal("Follow = true behind a whole request, want false")
	}
	close(f.let)
	f.wantAnswers("[0 1]")
	client.Do(bulk(0, 1), f.answered)
	f.carried(1, 3)
	f.wantAnswers("[0 1]")
}

func TestOnlySoManyProducersFork(t *testing.T) {
	const producers = maxForks + 1
	f := startForking(t, 2*producers)
	for range producers {
		f.produce(bulk(0, 1))
	}
	f.carried(append(slices.Repeat([]int64{1}, 2*maxForks), 2)...)
	close(f.let)
	f.wantAnswers(slices.Repeat([]string{"[0 1]"}, producers)...)
}
