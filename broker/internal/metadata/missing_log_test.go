package metadata

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/brokerlab/brokerlab/internal/testenv"
)

// logBuffer collects log output for a test to inspect.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

func (l *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

// portOf returns the port of a single-node cluster, so that another cluster can take its place.
func portOf(tb testing.TB, c *kfake.Cluster) int {
	tb.Helper()
	_, text, err := net.SplitHostPort(c.ListenAddrs()[0])
	if err != nil {
		tb.Fatal(err)
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		tb.Fatal(err)
	}
	return port
}

// startKafkaWithID starts a single-node kfake cluster with the given data directory, port and cluster ID.
func startKafkaWithID(tb testing.TB, dir string, port int, cluster string) *kfake.Cluster {
	tb.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(port), kfake.DataDir(dir), kfake.ClusterID(cluster))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(c.Close)
	return c
}

// topicEndOffsets returns the cluster's topics and their end offsets, as text.
func topicEndOffsets(tb testing.TB, c *kfake.Cluster) string {
	tb.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...))
	if err != nil {
		tb.Fatal(err)
	}
	defer client.Close()
	meta, err := kmsg.NewPtrMetadataRequest().RequestWith(testContext(tb), client)
	if err != nil {
		tb.Fatal(err)
	}
	all := map[string]int64{}
	for _, t := range meta.Topics {
		all[*t.Topic] = c.PartitionInfo(*t.Topic, 0).HighWatermark
	}
	return fmt.Sprint(all)
}

// A cluster at the log's address that does not have the log counts as unreachable. Whatever it contains, the store does
// not create, write or read anything there.
func TestWrongClusterAtTheLogsAddressCountsAsUnreachable(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cluster string
		holds   int // entries of another log
		told    string
	}{
		"another cluster, empty":           {"other", 0, "its address now serves cluster other"},
		"another cluster with its own log": {"other", 40, "its address now serves cluster other"},
		"its own cluster, empty":           {"own", 0, "metadata topic __brokerlab_metadata is missing from cluster own"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			own, foreign := t.TempDir(), t.TempDir()
			if c.holds > 0 {
				other := startKafkaWithID(t, foreign, 0, c.cluster)
				s := open(t, remoteOptions(other, 1))
				fill(t, s, 0, c.holds)
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				other.Close()
			}
			log := startKafkaWithID(t, own, 0, "own")
			port := portOf(t, log)
			var said logBuffer
			o := remoteOptions(log, 1)
			o.Log = said.logger()
			s := open(t, o)
			join(t, s, shortSession)
			if err := s.Append(testContext(t), alice()); err != nil {
				t.Fatal(err)
			}
			log.Close()

			log = startKafkaWithID(t, foreign, port, c.cluster)
			before := topicEndOffsets(t, log)
			waits := make(chan error, 1)
			go func() { waits <- s.Append(testContext(t), AddACL{Binding: aclForHost("10.0.0.0/8")}) }() // until the log is back
			testenv.Eventually(t, "the broker is fenced", s.Fenced)
			testenv.Eventually(t, "the store says why", func() bool {
				status := s.Status()
				return !status.Connected && strings.Contains(status.Err.Error(), c.told)
			})
			for end := time.Now().Add(shortSession.Session); time.Now().Before(end); sleep(t.Context(), shortSession.Heartbeat) {
				if !s.Fenced() || s.Err() != nil || s.ACLs().Len() != 0 {
					t.Fatalf("fenced %v, error %v, %d rules, want a store that goes on as it was, fenced", s.Fenced(), s.Err(), s.ACLs().Len())
				}
			}
			if after := topicEndOffsets(t, log); after != before {
				t.Errorf("there is %s, want what was there before: %s", after, before)
			}
			if n := said.count(c.told); n != 1 {
				t.Errorf("the log says %d times that %s, want once", n, c.told)
			}
			log.Close()

			startKafkaWithID(t, own, port, "own")
			testenv.Eventually(t, "the broker is let in again", func() bool { return !s.Fenced() })
			if err := <-waits; err != nil {
				t.Errorf("Append() while the log was elsewhere = %v", err)
			}
			if !s.ACLs().Has(aclForHost("10.0.0.0/8")) {
				t.Error("the change that was waiting is not there")
			}
		})
	}
}

// A heartbeat shows that a broker is running, but not that its metadata is current. The broker must also be able to
// read the log.
func TestHeartbeatsAloneDoNotKeepABrokerUnfenced(t *testing.T) {
	t.Parallel()
	c := newSharedCluster(t, 1)
	reads := newRelay(t)
	var said logBuffer
	o := reads.through(remoteOptions(c, 2))
	o.Log = said.logger()
	a, b := open(t, remoteOptions(c, 1)), open(t, o)
	signs := newRelay(t)
	o.Remote.Client = []kgo.Opt{kgo.Dialer(signs.dial)} // clients created from here on, for heartbeats, use this relay
	join(t, a, shortSession)
	join(t, b, shortSession)

	reads.cut(true)
	testenv.Eventually(t, "broker 2 fences itself, though its signs of life arrive", b.Fenced)
	testenv.Eventually(t, "broker 1 fences broker 2, which gives no more", func() bool { got, _ := a.Image().Broker(2); return got.Fenced })
	reads.heal()
	testenv.Eventually(t, "broker 2 is back", func() bool { return !b.Fenced() })

	signs.cut(true)
	reads.cut(true)
	testenv.Eventually(t, "broker 2 is fenced", b.Fenced)
	signs.heal()
	// Broker 2 must stay fenced, although it lacks no entry: broker 1 has written nothing in the meantime.
	for end := time.Now().Add(2 * shortSession.Session); time.Now().Before(end); sleep(t.Context(), 10*time.Millisecond) {
		if !b.Fenced() {
			t.Fatal("broker 2 is let in before it has read the log")
		}
	}
	before := said.count(`reachable again" to=read`)
	reads.heal()
	testenv.Eventually(t, "broker 2 is back", func() bool { return !b.Fenced() })
	if said.count(`reachable again" to=read`) == before {
		t.Error("broker 2 is back, and does not say that it reads the log")
	}
}

// A copy of the log that is older than a broker's image stops its store, and does not unfence the broker first.
func TestOlderCopyOfTheLogStopsTheStore(t *testing.T) {
	t.Parallel()
	dir, copied := t.TempDir(), t.TempDir()
	c := startKafkaWithID(t, dir, 0, "own")
	port := portOf(t, c)
	first := open(t, remoteOptions(c, 1))
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	c.Close()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	c = startKafkaWithID(t, dir, port, "own")
	s := open(t, remoteOptions(c, 1))
	join(t, s, shortSession)
	fill(t, s, 0, 3)
	c.Close()
	testenv.Eventually(t, "the broker is fenced", s.Fenced)
	startKafkaWithID(t, copied, port, "own")
	select {
	case <-s.Failed():
	case <-testContext(t).Done():
		t.Fatal("a store goes on with an older copy of its log")
	}
	if err := s.Err(); err == nil || !strings.Contains(err.Error(), "entries were lost") || !s.Fenced() {
		t.Errorf("Err() = %v, fenced %v, want that entries were lost, and fenced", err, s.Fenced())
	}
}

// The log also works on a cluster whose requests identify topics by name, not by ID.
func TestLogWorksOnAClusterWithoutTopicIDs(t *testing.T) {
	t.Parallel()
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.MaxVersions(kversion.V2_7_0()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	a, b := open(t, remoteOptions(c, 1)), open(t, remoteOptions(c, 2))
	join(t, a, shortSession)
	join(t, b, shortSession)
	if err := a.Append(testContext(t), alice()); err != nil {
		t.Fatal(err)
	}
	waitForSameImage(t, a, b)
}
