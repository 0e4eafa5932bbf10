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

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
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

// startKafkaWithID starts a single-node kfake cluster with the given data directory, port and cluster ID. Port 0
// selects a free port.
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
	endOffsets := map[string]int64{}
	for _, t := range meta.Topics {
		endOffsets[*t.Topic] = c.PartitionInfo(*t.Topic, 0).HighWatermark
	}
	return fmt.Sprint(endOffsets)
}

// A cluster at the log's address that does not have the log counts as unreachable. Whatever it contains, the store does
// not create, write or read anything there.
func TestWrongClusterAtTheLogsAddressCountsAsUnreachable(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cluster   string
		entries   int // number of entries in the log that the wrong cluster holds
		wantError string
	}{
		"another cluster, empty":           {"other", 0, "its address now serves cluster other"},
		"another cluster with its own log": {"other", 40, "its address now serves cluster other"},
		"its own cluster, empty":           {"own", 0, "metadata topic __brokerlab_metadata is missing from cluster own"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			originalDir, foreignDir := t.TempDir(), t.TempDir()
			if c.entries > 0 {
				foreignCluster := startKafkaWithID(t, foreignDir, 0, c.cluster)
				s := open(t, remoteOptions(foreignCluster, 1))
				appendTestEntries(t, s, 0, c.entries)
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				foreignCluster.Close()
			}
			cluster := startKafkaWithID(t, originalDir, 0, "own")
			port := portOf(t, cluster)
			var logs logBuffer
			o := remoteOptions(cluster, 1)
			o.Log = logs.logger()
			s := open(t, o)
			join(t, s, shortSession)
			if err := s.Append(testContext(t), alice()); err != nil {
				t.Fatal(err)
			}
			cluster.Close()

			cluster = startKafkaWithID(t, foreignDir, port, c.cluster)
			before := topicEndOffsets(t, cluster)
			appendResult := make(chan error, 1)
			// blocks until the log is back
			go func() { appendResult <- s.Append(testContext(t), AddACL{Binding: aclForHost("10.0.0.0/8")}) }()
			testenv.Eventually(t, "the broker is fenced", s.Fenced)
			testenv.Eventually(t, "the store says why", func() bool {
				status := s.Status()
				return !status.Connected && strings.Contains(status.Err.Error(), c.wantError)
			})
			for end := time.Now().Add(shortSession.Session); time.Now().Before(end); sleep(t.Context(), shortSession.Heartbeat) {
				if !s.Fenced() || s.Err() != nil || s.ACLs().Len() != 0 {
					t.Fatalf("fenced %v, error %v, %d rules, want a store that goes on as it was, fenced", s.Fenced(), s.Err(), s.ACLs().Len())
				}
			}
			if after := topicEndOffsets(t, cluster); after != before {
				t.Errorf("there is %s, want what was there before: %s", after, before)
			}
			if n := logs.count(c.wantError); n != 1 {
				t.Errorf("the log says %d times that %s, want once", n, c.wantError)
			}
			cluster.Close()

			startKafkaWithID(t, originalDir, port, "own")
			testenv.Eventually(t, "the broker is let in again", func() bool { return !s.Fenced() })
			if err := <-appendResult; err != nil {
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
	logRelay := newRelay(t)
	var logs logBuffer
	o := logRelay.through(remoteOptions(c, 2))
	o.Log = logs.logger()
	a, b := open(t, remoteOptions(c, 1)), open(t, o)
	heartbeatRelay := newRelay(t)
	// Only clients that are created after this line use heartbeatRelay. Join creates the client for heartbeats.
	o.Remote.Client = []kgo.Opt{kgo.Dialer(heartbeatRelay.dial)}
	join(t, a, shortSession)
	join(t, b, shortSession)

	logRelay.cut(true)
	testenv.Eventually(t, "broker 2 fences itself, though its signs of life arrive", b.Fenced)
	testenv.Eventually(t, "broker 1 fences broker 2, which gives no more", func() bool { got, _ := a.Image().Broker(2); return got.Fenced })
	logRelay.heal()
	testenv.Eventually(t, "broker 2 is back", func() bool { return !b.Fenced() })

	heartbeatRelay.cut(true)
	logRelay.cut(true)
	testenv.Eventually(t, "broker 2 is fenced", b.Fenced)
	heartbeatRelay.heal()
	// Broker 2 can send heartbeats again, but cannot read the log. So it must stay fenced, even if its image happens to
	// be up to date.
	for end := time.Now().Add(2 * shortSession.Session); time.Now().Before(end); sleep(t.Context(), 10*time.Millisecond) {
		if !b.Fenced() {
			t.Fatal("broker 2 is let in before it has read the log")
		}
	}
	before := logs.count(`reachable again" to=read`)
	logRelay.heal()
	testenv.Eventually(t, "broker 2 is back", func() bool { return !b.Fenced() })
	if logs.count(`reachable again" to=read`) == before {
		t.Error("broker 2 is back, and does not say that it reads the log")
	}
}

// If the log is replaced by a copy that is older than a broker's image, the store stops, and the broker stays fenced.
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
	appendTestEntries(t, s, 0, 3)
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
