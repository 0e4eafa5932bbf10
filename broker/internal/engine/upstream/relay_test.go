package upstream

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

// fakeRelay is a [link.Relay] that collects the bytes that a client would receive in its "got" field.
type fakeRelay struct {
	declines     bool
	splices      bool
	spliceLimit  int // how many bytes in total the client accepts from pipes
	frame        []byte
	got          []byte
	spliced      int
	splicedToEnd bool // a splice delivered the frame's last byte
}

// Begin accepts the response unless c.declines is set, and writes the client's correlation ID into the frame.
func (c *fakeRelay) Begin(frame []byte, _ func()) bool {
	if c.declines {
		return false
	}
	c.frame = frame
	binary.BigEndian.PutUint32(frame[link.CorrelationAt:], clientCorrelation)
	return true
}

// More collects the frame's bytes up to offset n that the client does not have yet.
func (c *fakeRelay) More(n int) { c.got = append(c.got, c.frame[len(c.got):n]...) }

func (c *fakeRelay) Splices() bool { return c.splices }

// Splice collects up to n bytes from the pipe, as far as c.spliceLimit allows, and returns their number.
func (c *fakeRelay) Splice(pipeFD, n int, _ time.Time) int {
	sent := 0
	for accepted := min(n, c.spliceLimit-c.spliced); sent < accepted; {
		b := make([]byte, accepted-sent)
		bytesRead, err := unix.Read(pipeFD, b)
		if err != nil {
			panic(err)
		}
		c.got = append(c.got, b[:bytesRead]...)
		sent += bytesRead
		c.spliced += bytesRead
	}
	c.splicedToEnd = len(c.got) == len(c.frame)
	return sent
}

// Leads allows only node 1.
func (*fakeRelay) Leads(node int32) bool { return node == 1 }

const (
	engineCorrelation = 77
	clientCorrelation = 5
)

// randomFetchResponse returns a response with random topics, partitions, tagged fields and node endpoints. It adds
// topics until the records have at least minRecordBytes.
func randomFetchResponse(random *rand.Rand, version int16, minRecordBytes int) *kmsg.FetchResponse {
	fetched := kmsg.NewPtrFetchResponse()
	fetched.Version = version
	fetched.ThrottleMillis = random.Int32N(3)
	if version >= firstFetchWithSessions {
		fetched.SessionID = random.Int32()
	}
	tags := func(tags *kmsg.Tags) {
		if random.IntN(4) == 0 {
			tags.Set(uint32(5+random.IntN(400)), bytes.Repeat([]byte("tag"), random.IntN(100)))
		}
	}
	for recordBytes := 0; recordBytes < minRecordBytes; {
		topic := kmsg.NewFetchResponseTopic()
		topic.Topic = fmt.Sprintf("topic-%d", random.IntN(1000))
		topic.TopicID = [16]byte{byte(random.Uint32())}
		for range random.IntN(5) {
			p := kmsg.NewFetchResponseTopicPartition()
			p.Partition, p.ErrorCode = random.Int32N(9), int16(random.IntN(8))
			p.HighWatermark, p.LastStableOffset, p.LogStartOffset = random.Int64(), random.Int64(), random.Int64()
			p.AbortedTransactions = nil
			for range random.IntN(3) {
				aborted := kmsg.NewFetchResponseTopicPartitionAbortedTransaction()
				aborted.ProducerID, aborted.FirstOffset = random.Int64(), random.Int64()
				tags(&aborted.UnknownTags)
				p.AbortedTransactions = append(p.AbortedTransactions, aborted)
			}
			p.PreferredReadReplica = random.Int32N(4) - 1
			switch random.IntN(4) {
			case 0: // leave the records null
			case 1:
				p.RecordBatches = []byte{}
			default:
				p.RecordBatches = make([]byte, random.IntN(600<<10))
				for i := 0; i+8 <= len(p.RecordBatches); i += 8 {
					binary.BigEndian.PutUint64(p.RecordBatches[i:], random.Uint64())
				}
			}
			recordBytes += len(p.RecordBatches)
			if random.IntN(2) == 0 {
				p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = random.Int32N(5), random.Int32()
			}
			if random.IntN(5) == 0 {
				p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = random.Int32(), random.Int64()
			}
			tags(&p.UnknownTags)
			topic.Partitions = append(topic.Partitions, p)
		}
		tags(&topic.UnknownTags)
		fetched.Topics = append(fetched.Topics, topic)
	}
	for node := range random.Int32N(3) {
		fetched.Brokers = append(fetched.Brokers, kmsg.FetchResponseBroker{NodeID: node, Host: engineHost, Port: 9092})
	}
	tags(&fetched.UnknownTags)
	return fetched
}

const engineHost = "an-address-of-the-engine"

// redactForClient changes a response into the one that a client should receive: without a session ID, node endpoints
// and leader hints, and without a preferred read replica other than node 1, which [fakeRelay.Leads] allows.
func redactForClient(fetched *kmsg.FetchResponse) {
	fetched.SessionID, fetched.Brokers = 0, nil
	for i := range fetched.Topics {
		for j := range fetched.Topics[i].Partitions {
			p := &fetched.Topics[i].Partitions[j]
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = -1, -1
			if p.PreferredReadReplica > 1 || p.PreferredReadReplica == 0 {
				p.PreferredReadReplica = -1
			}
		}
	}
}

// encodeFetchResponse encodes a response with its length prefix and header.
func encodeFetchResponse(correlationID uint32, fetched *kmsg.FetchResponse) []byte {
	frame := binary.BigEndian.AppendUint32(make([]byte, link.SizePrefix), correlationID)
	if fetched.IsFlexible() {
		frame = append(frame, 0)
	}
	frame = fetched.AppendTo(frame)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-link.SizePrefix))
	return frame
}

// decodeFetchResponse decodes a frame. If there is a tagged field with erasedTag, it checks that the value is all
// zeros, and removes the field.
func decodeFetchResponse(tb testing.TB, frame []byte, version int16) *kmsg.FetchResponse {
	tb.Helper()
	fetched := kmsg.NewPtrFetchResponse()
	fetched.Version = version
	correlationID := int32(binary.BigEndian.Uint32(frame[link.CorrelationAt:]))
	if err := link.DecodeResponse(frame[link.SizePrefix:], correlationID, fetched); err != nil {
		tb.Fatalf("the answer of version %d is none any more: %v", version, err)
	}
	var keptTags kmsg.Tags
	fetched.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag != erasedTag {
			keptTags.Set(tag, value)
		} else if bytes.Trim(value, "\x00") != nil {
			tb.Errorf("an erased field has %q", value)
		}
	})
	fetched.UnknownTags = keptTags
	return fetched
}

// relayOverTCP sends frame over a TCP connection in random fragments, and streams it to a relay. It returns the result
// of [pooledConn.streamFetch], and checks that SO_RCVLOWAT is reset after a success.
func relayOverTCP(t *testing.T, random *rand.Rand, frame []byte, version int16, relay *fakeRelay) (*kmsg.FetchResponse, error) {
	t.Helper()
	near, far := tcpConnEnds(t)
	// the goroutine below needs its own generator, because a rand.Rand is not safe for concurrent use
	random = rand.New(rand.NewPCG(random.Uint64(), 0))
	go func() {
		for unsent := frame; len(unsent) > 0; {
			n := min(1+random.IntN(300_000), len(unsent))
			if _, err := far.Write(unsent[:n]); err != nil {
				return
			}
			unsent = unsent[n:]
			<-time.After(time.Duration(random.IntN(300)) * time.Microsecond) // so that the frame arrives in fragments
		}
		_ = far.CloseWrite()
	}()
	cluster := &Cluster{}
	defer cluster.pipes.close()
	c := newWireConn(near, "")
	incoming, err := c.beginResponse(&cluster.responseBuffers, len(frame))
	if err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrFetchRequest()
	req.Version = version
	pooled := &pooledConn{cluster: cluster}
	request := &pendingRequest{req: req, caller: link.Caller{Relay: relay}}
	resp, err := pooled.streamFetch(request, engineCorrelation, incoming)
	if resp != nil && err == nil {
		relay.More(len(incoming.frame))
	}
	if err == nil && c.lowWater != 0 {
		t.Errorf("the next answer is waited for %d bytes at a time, want none", c.lowWater)
	}
	return resp, err
}

// tcpConnEnds returns both ends of a loopback TCP connection.
func tcpConnEnds(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialed, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = dialed.Close(), accepted.Close() })
	near, far = dialed.(*net.TCPConn), accepted.(*net.TCPConn)
	if err := near.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return near, far
}

// The client gets the same bytes however the response is fragmented, and whether it accepts all, some or none of them
// from pipes. Only the redacted fields differ from the upstream response, and the length stays the same.
func TestARelayedResponseDiffersOnlyInRedactedFields(t *testing.T) {
	for _, version := range []int16{firstFetchWithAborted, firstFetchWithLogStart, firstFetchWithSessions, firstFetchWithReadReplica, 12, link.FirstFetchByID, 16, 18} {
		for name, relay := range map[string]fakeRelay{
			"copied":                {},
			"spliced":               {splices: true, spliceLimit: 1 << 30},
			"spliced, then not":     {splices: true, spliceLimit: 700_000},
			"of which it took none": {splices: true},
		} {
			t.Run(fmt.Sprintf("v%d/%s", version, name), func(t *testing.T) {
				random := rand.New(rand.NewPCG(uint64(version), 1))
				for range 2 {
					client, fetched := relay, randomFetchResponse(random, version, 1<<20)
					frame := encodeFetchResponse(engineCorrelation, fetched)
					reported, err := relayOverTCP(t, random, frame, version, &client)
					if err != nil {
						t.Fatal(err)
					}
					if len(client.got) != len(frame) || binary.BigEndian.Uint32(client.got[link.CorrelationAt:]) != clientCorrelation {
						t.Fatalf("the client got %d bytes of %d, correlation %x", len(client.got), len(frame), client.got[:8])
					}
					if bytes.Contains(client.got, []byte(engineHost)) {
						t.Error("the client was told an address of the engine")
					}
					want := decodeFetchResponse(t, frame, version)
					redactForClient(want)
					if got := decodeFetchResponse(t, client.got, version); !reflect.DeepEqual(got, want) {
						t.Errorf("the client got\n%.2000v\nwant\n%.2000v", got, want)
					}
					wantCodes(t, reported, want)
				}
			})
		}
	}
}

// wantCodes checks that the reported response has the same error codes as want.
func wantCodes(tb testing.TB, reported, want *kmsg.FetchResponse) {
	tb.Helper()
	codes := func(a *kmsg.FetchResponse) (errorCodes []int16) {
		errorCodes = append(errorCodes, a.ErrorCode)
		for i := range a.Topics {
			for j := range a.Topics[i].Partitions {
				errorCodes = append(errorCodes, a.Topics[i].Partitions[j].ErrorCode)
			}
		}
		return errorCodes
	}
	if got, want := codes(reported), codes(want); !reflect.DeepEqual(got, want) {
		tb.Errorf("the errors are told as %v, want %v", got, want)
	}
}

func TestSmallDeclinedAndMismatchedResponsesAreNotRelayed(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 7))
	large, small := randomFetchResponse(random, 16, 1<<20), kmsg.NewPtrFetchResponse()
	small.Version = 16
	for name, c := range map[string]struct {
		frame []byte
		to    fakeRelay
	}{
		"declined":                {encodeFetchResponse(engineCorrelation, large), fakeRelay{declines: true}},
		"small":                   {encodeFetchResponse(engineCorrelation, small), fakeRelay{}},
		"to another request":      {encodeFetchResponse(engineCorrelation+1, large), fakeRelay{}},
		"to another request, too": {encodeFetchResponse(engineCorrelation+1, large), fakeRelay{splices: true, spliceLimit: 1 << 30}},
	} {
		t.Run(name, func(t *testing.T) {
			resp, err := relayOverTCP(t, random, c.frame, 16, &c.to)
			if resp != nil || err != nil || c.to.frame != nil {
				t.Errorf("relay = %v, %v, and was begun: %t, want nothing", resp, err, c.to.frame != nil)
			}
		})
	}
}

// A truncated or malformed response is an error, and the client receives no byte that the upstream node did not send.
func TestAMalformedResponseFailsTheRelay(t *testing.T) {
	random := rand.New(rand.NewPCG(9, 9))
	frame := encodeFetchResponse(engineCorrelation, randomFetchResponse(random, 16, 1<<20))
	longer := append(bytes.Clone(frame), make([]byte, 100)...)
	binary.BigEndian.PutUint32(longer, uint32(len(longer)-link.SizePrefix))
	shorter := bytes.Clone(frame[:len(frame)-3])
	binary.BigEndian.PutUint32(shorter, uint32(len(shorter)-link.SizePrefix))
	garbage := bytes.Clone(frame)
	for i := link.CorrelationAt + 4; i < len(garbage); i++ {
		garbage[i] = byte(random.Uint32())
	}
	for name, broken := range map[string][]byte{"cut off": frame[:700_000], "too long": longer, "too short": shorter, "garbage": garbage} {
		for _, relay := range []fakeRelay{{}, {splices: true, spliceLimit: 1 << 30}} {
			if resp, err := relayOverTCP(t, random, broken, 16, &relay); err == nil || len(relay.got) > len(broken) {
				t.Errorf("%s: relay = %v, %v after %d bytes of %d, want an error", name, resp, err, len(relay.got), len(broken))
			}
		}
	}
}

// A client sends its next request as soon as it has the last byte of a response, and the pooled connection must be free
// by then. So that byte is held back until the request completes. Before Fetch v12, it is a byte of the records.
func TestTheLastByteIsHeldBackUntilTheRequestCompletes(t *testing.T) {
	random := rand.New(rand.NewPCG(11, 11))
	for _, version := range []int16{firstFetchWithAborted, firstFetchWithReadReplica, 12, 18} {
		fetched := randomFetchResponse(random, version, 1)
		partition := kmsg.NewFetchResponseTopicPartition()
		partition.AbortedTransactions, partition.RecordBatches = nil, make([]byte, 3*minSpliceSize)
		topic := kmsg.NewFetchResponseTopic()
		topic.Partitions = append(topic.Partitions, partition)
		fetched.Topics = append(fetched.Topics, topic)
		frame := encodeFetchResponse(engineCorrelation, fetched)
		for n := range 20 {
			relay := fakeRelay{splices: true, spliceLimit: 1 << 30}
			if _, err := relayOverTCP(t, random, frame, version, &relay); err != nil {
				t.Fatal(err)
			}
			if relay.splicedToEnd {
				t.Fatalf("version %d: the answer had left when its request was not answered, at attempt %d", version, n+1)
			}
		}
	}
}

// FuzzRelay streams arbitrary bytes as a response. If the relay and kmsg both accept them, the node endpoints must be
// gone and the error codes must agree.
func FuzzRelay(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 2))
	for version := int16(firstFetchWithAborted); version <= 18; version++ {
		f.Add(version, encodeFetchResponse(engineCorrelation, randomFetchResponse(random, version, 10))[relayHeader:])
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		version = firstFetchWithAborted + int16(uint16(version)%(18-firstFetchWithAborted+1))
		frame := append(make([]byte, relayHeader), body...)
		req := kmsg.NewPtrFetchRequest()
		req.Version = version
		r := fetchStream{incomingResponse: &incomingResponse{frame: frame, received: len(frame), size: len(frame)}, relay: &fakeRelay{frame: frame}, version: version, flexible: req.IsFlexible(), pos: relayHeader}
		reported := r.readResponse()
		if r.err != nil || r.pos != len(frame) {
			return
		}
		got := kmsg.NewPtrFetchResponse()
		got.Version = version
		if err := link.DecodeResponse(frame[link.SizePrefix:], 0, got); err != nil {
			return // kmsg also validates parts that the relay forwards unparsed
		}
		want := decodeFetchResponse(t, frame, version)
		redactForClient(want)
		if len(got.Brokers) > 0 {
			t.Errorf("the client was told %v", got.Brokers)
		}
		wantCodes(t, reported, want)
	})
}

const relayHeader = link.CorrelationAt + 4

func TestAPipeSplicesAllBytesAndIsReused(t *testing.T) {
	var pool pipePool
	firstPipe := pool.get()
	if firstPipe == nil {
		t.Fatal("the kernel gives no pipe")
	}
	near, far := tcpConnEnds(t)
	want := bytes.Repeat([]byte("pipe"), 100_000)
	go func() {
		_, _ = far.Write(want)
		_ = far.Close()
	}()
	var got []byte
	source, _ := nonblock.Wrap(near).(*nonblock.Conn)
	for {
		n, err := source.Splice(firstPipe.writeFD, pipeSize)
		if err != nil {
			if !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Fatal(err)
			}
			break
		}
		b := make([]byte, n)
		if err := firstPipe.readFull(b); err != nil {
			t.Fatal(err)
		}
		got = append(got, b...)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%d bytes came out of the pipe, want the %d that were sent", len(got), len(want))
	}
	pool.put(firstPipe)
	if again := pool.get(); again != firstPipe {
		t.Error("an empty pipe was not used again")
	}
	pool.close()
	// the pool is closed, so put closes the pipe; a leak would show in the count of open descriptors
	pool.put(firstPipe)
}
