package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/upstream"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// startHost starts a Host with n nodes on the loopback interface.
func startHost(tb testing.TB, n int) *Host {
	tb.Helper()
	h, err := Listen(tb.Context(), HostOptions{Options: Options{ClusterID: "test-cluster"}, Nodes: n, Listen: "127.0.0.1:0"})
	if err != nil {
		tb.Fatalf("Listen(%d nodes) = %v", n, err)
	}
	served := make(chan error, 1)
	go func() { served <- h.Serve() }()
	tb.Cleanup(func() {
		if err := h.Close(); err != nil {
			tb.Errorf("Close() = %v", err)
		}
		if err := <-served; err != nil {
			tb.Errorf("Serve() = %v", err)
		}
	})
	return h
}

// openProxyEngine opens an engine that forwards requests to the given node of an upstream cluster.
func openProxyEngine(tb testing.TB, node int32, config upstream.Config) *Engine {
	tb.Helper()
	return openEngine(tb, Options{NodeID: node, Remote: &config})
}

func TestAProxyLearnsTheUpstreamNodesAndVersions(t *testing.T) {
	h := startHost(t, 3)
	proxy := openProxyEngine(t, 2, upstream.Config{Seeds: []string{h.Addr()}})
	if !proxy.IsRemote() || proxy.IsKafka() || proxy.ClusterID() != "test-cluster" || fmt.Sprint(proxy.Nodes()) != "[1 2 3]" {
		t.Errorf("Remote, Kafka, ClusterID, Nodes = %t, %t, %q, %v, want true, false, test-cluster, [1 2 3]",
			proxy.IsRemote(), proxy.IsKafka(), proxy.ClusterID(), proxy.Nodes())
	}
	if len(proxy.Versions()) < 40 {
		t.Errorf("Versions() has %d APIs, want those of the data plane", len(proxy.Versions()))
	}
}

func TestRecordsPassThroughAProxy(t *testing.T) {
	h := startHost(t, 1)
	proxy := openProxyEngine(t, 1, upstream.Config{Seeds: []string{h.Addr()}})
	b := newTestServer(t, proxy)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := b.client(t, kgo.ConsumeTopics("t"), kgo.DefaultProduceTopic("t"))
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, "t"); err != nil {
		t.Fatalf("CreateTopic = %v", err)
	}
	const n = 100
	for i := range n {
		if err := client.ProduceSync(ctx, kgo.StringRecord(strconv.Itoa(i))).FirstErr(); err != nil {
			t.Fatalf("ProduceSync = %v", err)
		}
	}
	for got := 0; got < n; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("PollFetches = %v after %d records", err, got)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if string(r.Value) != strconv.Itoa(got) {
				t.Errorf("record %d = %q", got, r.Value)
			}
			got++
		})
	}
	if id, ok := proxy.TopicID("t"); !ok || id == [16]byte{} || proxy.PartitionCount("t") != 1 {
		t.Errorf("TopicID(t) = %v, %t, Partitions = %d, want an id and 1", id, ok, proxy.PartitionCount("t"))
	}
}

func TestAProxySeesTopicChangesMadeThroughAnother(t *testing.T) {
	h := startHost(t, 2)
	one, two := openProxyEngine(t, 1, upstream.Config{Seeds: []string{h.Addr()}}), openProxyEngine(t, 2, upstream.Config{Seeds: []string{h.Addr()}})
	createTopic(t, one, "t", 3)
	testenv.Eventually(t, "the other face sees the topic", func() bool { _, ok := two.TopicID("t"); return ok })
	if got := two.PartitionCount("t"); got != 3 {
		t.Errorf("PartitionCount(t) = %d, want 3", got)
	}
	gone := kmsg.NewPtrDeleteTopicsRequest()
	gone.Version, gone.TopicNames = 5, []string{"t"}
	if got := mustRequest[*kmsg.DeleteTopicsResponse](t, one, gone).Topics[0].ErrorCode; got != 0 {
		t.Fatalf("DeleteTopics(t) = error %d, want 0", got)
	}
	testenv.Eventually(t, "the other face sees that it is gone", func() bool {
		two.remote.RequestRefresh()
		_, ok := two.TopicID("t")
		return !ok
	})
}

func TestOpenFailsIfTheUpstreamClusterIsUnreachable(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err := Open(ctx, Options{NodeID: 1, Remote: &upstream.Config{Seeds: []string{"127.0.0.1:1"}}})
	if err == nil {
		t.Fatal("Open without an engine succeeded")
	}
	t.Log(err)
	if errors.Is(err, context.Canceled) {
		t.Errorf("Open = %v, want why", err)
	}
}

// logBuffer collects log output, and is safe to search while it is written.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) contains(part string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), part)
}

func TestOpenLogsWhyItIsWaitingForTheUpstreamCluster(t *testing.T) {
	t.Parallel()
	fakeTLSListener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = fakeTLSListener.Close() })
	go func() { // respond as a TLS server does to plaintext
		for {
			c, acceptErr := fakeTLSListener.Accept()
			if acceptErr != nil {
				return
			}
			_, _ = c.Write([]byte{21, 3, 3, 0, 2, 2, 10}) // a TLS alert
			_, _ = io.Copy(io.Discard, c)
		}
	}()
	metadataLogHost, err := Listen(t.Context(), HostOptions{Options: Options{ClusterID: "log"}, Nodes: 1, MetadataLogOnly: true, Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	go metadataLogHost.Serve() //nolint:errcheck // the test does not depend on the result of Serve
	t.Cleanup(func() { _ = metadataLogHost.Close() })
	for want, seed := range map[string]string{
		"connection refused":                        "127.0.0.1:1",
		"no node 7, only [1 2]: node.id must match": startHost(t, 2).Addr(),
		"the server expects TLS":                    fakeTLSListener.Addr().String(),
		"use it for metadata.bootstrap.servers":     metadataLogHost.Addr(),
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var logged logBuffer
			opened := make(chan error, 1)
			go func() {
				_, err := Open(ctx, Options{NodeID: 7, Remote: &upstream.Config{Seeds: []string{seed}}, Log: slog.New(slog.NewTextHandler(&logged, nil))})
				opened <- err
			}()
			testenv.Eventually(t, "the reason is logged: "+want, func() bool { return logged.contains("waiting for the engine") && logged.contains(want) })
			cancel()
			if err := <-opened; err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("Open = %v, want the reason %q", err, want)
			}
		})
	}
}
