package broker_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

// startBenchBroker starts an in-memory broker with the given authorizer, or with none if that is "", and returns its
// address.
func startBenchBroker(b *testing.B, authorizer string) netip.AddrPort {
	b.Helper()
	cfg := plainConfig()
	cfg.Authorizer, cfg.AllowEveryone = authorizer, true
	return serveForBench(b, cfg)
}

// serveForBench runs a broker until the benchmark ends, and returns its address.
func serveForBench(b *testing.B, cfg *broker.Config) netip.AddrPort {
	b.Helper()
	server, err := broker.New(cfg, broker.WithLog(slog.New(slog.DiscardHandler)))
	if err != nil {
		b.Fatal(err)
	}
	served := make(chan error, 1)
	ctx, stop := context.WithCancel(b.Context())
	go func() { served <- server.Serve(ctx) }()
	b.Cleanup(func() {
		stop()
		if err := <-served; err != nil {
			b.Error(err)
		}
	})
	<-server.Ready()
	return server.Addr("PLAINTEXT")
}

// benchClient is a connection that can repeat a request without encoding it again.
type benchClient struct {
	conn  net.Conn
	frame []byte
	buf   []byte
}

// newBenchClient connects to addr, with a response buffer of 16 MiB.
func newBenchClient(b *testing.B, addr netip.AddrPort) *benchClient {
	b.Helper()
	var d net.Dialer
	conn, err := d.DialContext(b.Context(), "tcp", addr.String())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	return &benchClient{conn: conn, buf: make([]byte, 16<<20)}
}

// roundTrip encodes and sends req, and keeps the frame for [benchClient.repeat]. It returns the undecoded response,
// including the response header.
func (c *benchClient) roundTrip(b *testing.B, req kmsg.Request) []byte {
	b.Helper()
	c.frame = encodeRequest(req)
	return c.repeat(b)
}

// repeat sends the last request again and returns the response.
func (c *benchClient) repeat(b *testing.B) []byte {
	b.Helper()
	if _, err := c.conn.Write(c.frame); err != nil {
		b.Fatal(err)
	}
	if _, err := io.ReadFull(c.conn, c.buf[:4]); err != nil { // the length prefix
		b.Fatal(err)
	}
	response := c.buf[4 : 4+binary.BigEndian.Uint32(c.buf)]
	if _, err := io.ReadFull(c.conn, response); err != nil {
		b.Fatal(err)
	}
	return response
}

// BenchmarkAuthorizedRequest alternately requests a topic's first offset from a broker with a million ACLs and from a
// broker without an authorizer. The ratio shows how much longer the response takes with the ACLs.
func BenchmarkAuthorizedRequest(b *testing.B) {
	const million, batch = 1_000_000, 10_000
	withACLs, withoutACLs := newBenchClient(b, startBenchBroker(b, broker.StandardAuthorizer)), newBenchClient(b, startBenchBroker(b, ""))
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version, metadata.AllowAutoTopicCreation = 9, true
	metadata.Topics = []kmsg.MetadataRequestTopic{{Topic: new("topic-0")}}
	withACLs.roundTrip(b, metadata) // creates the topic automatically
	withoutACLs.roundTrip(b, metadata)
	began := time.Now()
	for i := 0; i < million; i += batch {
		create := kmsg.NewPtrCreateACLsRequest()
		create.Version = 3
		for j := i; j < i+batch; j++ {
			create.Creations = append(create.Creations, aclCreation(func(c *kmsg.CreateACLsRequestCreation) {
				c.ResourceName, c.Principal = fmt.Sprintf("topic-%d", j/100), fmt.Sprintf("User:u%d", j%1000)
				c.Host = fmt.Sprintf("10.%d.%d.0/24", j/256%256, j%256)
				if j/100%100 == 0 { // every hundredth topic gets ACLs for the benchmark's own principal
					c.Principal, c.Host = "User:ANONYMOUS", fmt.Sprintf("127.0.0.%d/32", j%100+1)
				}
			}))
		}
		withACLs.roundTrip(b, create)
	}
	loadTime := time.Since(began)
	list := kmsg.NewPtrListOffsetsRequest()
	list.Version, list.ReplicaID = 7, -1
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = -2 // requests the earliest offset
	list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "topic-0", Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
	for _, a := range []*benchClient{withACLs, withoutACLs} {
		body := a.roundTrip(b, list)[flexibleHeaderSize:]
		resp := kmsg.NewPtrListOffsetsResponse()
		resp.Version = 7
		if err := resp.ReadFrom(body); err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			b.Fatalf("ListOffsets = %+v, %v", resp, err)
		}
	}
	var took [2]time.Duration // with and without ACLs
	b.ResetTimer()
	for b.Loop() {
		for i, a := range []*benchClient{withACLs, withoutACLs} {
			start := time.Now()
			a.repeat(b)
			took[i] += time.Since(start)
		}
	}
	b.ReportMetric(loadTime.Seconds(), "s/load")
	b.ReportMetric(float64(took[0].Nanoseconds())/float64(b.N), "ns/with")
	b.ReportMetric(float64(took[1].Nanoseconds())/float64(b.N), "ns/without")
	b.ReportMetric(took[0].Seconds()/took[1].Seconds(), "ratio")
}
