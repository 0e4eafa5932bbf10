package fidelity

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// idleAfter is the value of connections.max.idle.ms in [idleProperties].
	idleAfter = 5 * time.Second
	// failureDelay is the value of connection.failed.authentication.delay.ms in [lifecycleProperties].
	failureDelay = 3 * time.Second
)

// idleProperties returns the properties for the case about idle connections. That case has its own pair of brokers, so
// that the short idle timeout cannot close connections during a slow step of another case.
func idleProperties() []string {
	return limitProperties("connections.max.idle.ms=" + strconv.Itoa(int(idleAfter.Milliseconds())))
}

// idleCases returns the case about connections.max.idle.ms.
func idleCases() []limitCase {
	return []limitCase{{name: "life/who is idle is ended, whatever it is in the middle of, and who asks is not", run: runIdleCase}}
}

// lifecycleProperties returns the broker properties for [lifecycleCases].
func lifecycleProperties() []string {
	return limitProperties(
		"queued.max.requests=1", "num.io.threads=2", "socket.listen.backlog.size=5", "auto.create.topics.enable=false",
		"connection.failed.authentication.delay.ms="+strconv.Itoa(int(failureDelay.Milliseconds())),
		// with this window, a connection that a rate limit delays stays delayed for the whole case
		"quota.window.size.seconds=600",
	)
}

// lifecycleCases returns the cases about the life of a connection: pipelined requests, half-closed connections, removed
// listeners and broker shutdown.
func lifecycleCases() []limitCase {
	return []limitCase{
		{name: "life/requests of one connection are answered in their order", run: func(f *limitFixture) {
			f.ensureTopic()
			client := f.connect("a", "EXT", "")
			f.record("answered", f.pipeline(client, false,
				kmsg.NewPtrApiVersionsRequest(), f.metadataRequest(), f.fetchRequest(300*time.Millisecond), kmsg.NewPtrApiVersionsRequest(), f.metadataRequest(), f.metadataRequest()),
				"1 2 3 4 5 6, open")
			var many []kmsg.Request
			for range 40 {
				many = append(many, f.metadataRequest())
			}
			secure := f.connect("b", "SSL", "")
			secure.handshakeStarted = true
			f.record("answered over TLS", f.pipeline(secure, false, many...))
		}},
		{name: "life/who asks and shuts its writing side down is answered, and ended", run: func(f *limitFixture) {
			f.ensureTopic()
			f.record("one request", f.pipeline(f.connect("a", "EXT", ""), true, f.metadataRequest()), "1, "+stateEOF)
			f.record("three", f.pipeline(f.connect("b", "EXT", ""), true, f.metadataRequest(), kmsg.NewPtrApiVersionsRequest(), f.metadataRequest()), "1 2 3, "+stateEOF)
			f.record("one that waits", f.pipeline(f.connect("c", "EXT", ""), true, f.fetchRequest(300*time.Millisecond)), "1, "+stateEOF)
			f.record("one that waits, and another", f.pipeline(f.connect("d", "EXT", ""), true, f.fetchRequest(300*time.Millisecond), f.metadataRequest()), "1 2, "+stateEOF)
			// Over TLS, Kafka may lose either the request or the close if it reads both together. So this client has no
			// request pending.
			secure := f.connectServed("e", "SSL", "", 1)[0]
			_ = secure.stream.(*tls.Conn).CloseWrite()
			f.expectClosed(stateEOF, secure)
		}},
		{name: "life/a request that takes longer than a second is answered to who has shut its writing side down", run: func(f *limitFixture) {
			f.ensureTopic()
			f.record("one that waits", f.pipeline(f.connect("c", "EXT", ""), true, f.fetchRequest(3*time.Second)), "1, "+stateEOF)
		}},
		{name: "life/half a request and a shut writing side are an end", run: func(f *limitFixture) {
			for title, bytes := range map[string]string{"nothing": "", "half a size": "\x00\x00", "a size": "\x00\x00\x00\x20", "half a request": "\x00\x00\x00\x20\x00\x12\x00\x00"} {
				client := f.connect(title, "EXT", "")
				_, _ = client.tcp.Write([]byte(bytes))
				_ = client.tcp.CloseWrite()
				f.recordResult(title, drainUntilClosed(client, false))
			}
		}},
		{name: "life/a Produce without acks is not answered, and an error of it is an end", run: func(f *limitFixture) {
			f.ensureTopic()
			f.record("good", f.pipeline(f.connect("a", "EXT", ""), false, f.produceRequest(lifecycleTopic, 0, false), f.metadataRequest()), "2, open")
			f.record("good and shut", f.pipeline(f.connect("b", "EXT", ""), true, f.produceRequest(lifecycleTopic, 0, false), f.metadataRequest()), "2, "+stateEOF)
			f.record("unknown topic", f.pipeline(f.connect("c", "EXT", ""), false, f.produceRequest("no-life", 0, false), f.metadataRequest()))
			f.record("corrupt", f.pipeline(f.connect("d", "EXT", ""), false, f.produceRequest(lifecycleTopic, 0, true), f.metadataRequest()))
			f.record("unknown topic, with acks", f.pipeline(f.connect("e", "EXT", ""), false, f.produceRequest("no-life", 1, false), f.metadataRequest()), "1 2, open")
			f.record("unknown topic over TLS", f.pipeline(f.connect("f", "SSL", ""), false, f.produceRequest("no-life", 0, false), f.metadataRequest()))
		}},
		{name: "life/all are answered though one request may be queued", run: func(f *limitFixture) {
			var senders sync.WaitGroup
			var mu sync.Mutex
			results := map[string]int{}
			clients := make([]*limitClient, 30)
			for i := range clients {
				clients[i] = f.connect(strconv.Itoa(i), "EXT", "")
			}
			for _, client := range clients {
				senders.Go(func() {
					got := f.pipeline(client, false, f.metadataRequest(), kmsg.NewPtrApiVersionsRequest(), f.metadataRequest(), kmsg.NewPtrApiVersionsRequest(), f.metadataRequest())
					mu.Lock()
					defer mu.Unlock()
					results[got]++
				})
			}
			senders.Wait()
			f.record("answers", fmt.Sprint(results), "map[1 2 3 4 5, open:30]")
		}},
		{name: "life/who fails to authenticate has its slot until it is told", run: func(f *limitFixture) {
			f.setConfigs("listener.name.sasl_plaintext.max.connections=1")
			failing := f.connect("failing", "SASL_PLAINTEXT", "")
			loginResult := make(chan string, 1)
			go func() {
				c := &conn{Conn: failing.tcp, broker: f.broker}
				err := c.login(f.ctx, dialOptions{user: "alice", password: "wrong"})
				loginResult <- fmt.Sprint(err)
			}()
			w := f.connect("w", "SASL_PLAINTEXT", "")
			f.expectWaiting(w)
			f.checkDuration("seeing whether w waits", failing.connectedAt, failureDelay)
			f.record("failing", <-loginResult)
			f.expectClosed(stateEOF, failing)
			f.expectServed(w)
		}},
		{name: "life/as many connect to a listener that is full as its backlog holds, and one, and the one in the acceptor's hand", run: func(f *limitFixture) {
			f.setConfigs("listener.name.three.max.connections=1")
			first := f.connectServed("a", "THREE", "", 1)
			held := f.connect("held", "THREE", "")
			f.expectWaiting(held)
			queued := 0
			for ; queued < 20; queued++ {
				// long enough for one retransmission of the SYN, which the kernel sends after one second
				d := net.Dialer{Timeout: 1500 * time.Millisecond}
				c, err := d.DialContext(f.ctx, "tcp", f.broker.address("THREE"))
				if err != nil {
					break
				}
				f.clients = append(f.clients, &limitClient{name: "queued", tcp: c.(*net.TCPConn), stream: c})
			}
			f.record("queued", strconv.Itoa(queued), "6")
			first[0].close()
			f.expectServed(held)
		}},
		{name: "life/fewer network threads end the connections of those that go, and their slots are free", run: func(f *limitFixture) {
			const threads = "listener.name.two.num.network.threads"
			f.record("three at once", f.alterConfigs("1", threads+"=3"))
			f.altered["1 "+threads] = false
			f.setConfigs(threads+"=2", "listener.name.two.max.connections=4")
			admitted := f.connectServed("a", "TWO", "", 4)
			w1, w2, w3 := f.connect("w1", "TWO", ""), f.connect("w2", "TWO", ""), f.connect("w3", "TWO", "")
			f.expectWaiting(w1, w2, w3)
			f.setConfigs(threads + "=1")
			f.expectServed(w1, w2)
			f.expectWaiting(w3)
			closedClients := f.awaitClosed(2, admitted)
			for _, client := range closedClients {
				f.record("one of those that go", client.endState, stateEOF)
			}
			f.record("gone of 4", strconv.Itoa(len(closedClients)), "2")
		}},
		{name: "life/a listener that is removed ends its connections, and begins anew when it is added", run: func(f *limitFixture) {
			f.addListener("listener.name.new.max.connections=2")
			admitted := f.connectServed("a", "NEW", "", 2)
			f.removeListener()
			f.expectClosed(stateEOF, admitted...)
			_, refused := dialTCP(f.ctx, f.broker.address("NEW"), "")
			f.record("a connection", refused, stateRefused)
			f.addListener("listener.name.new.max.connections=2")
			admitted = f.connectServed("b", "NEW", "", 2)
			f.expectServed(admitted...)
			w := f.connect("w", "NEW", "")
			f.expectWaiting(w)
			admitted[0].close()
			// Let w be served first. Kafka leaks the socket of a client that waits while its listener is removed, which
			// the next case tests.
			f.expectServed(w)
			f.removeListener()
		}},
		{name: "life/a listener that is removed ends who waits for a slot of it", run: func(f *limitFixture) {
			f.addListener("listener.name.new.max.connections=1")
			admitted := f.connectServed("a", "NEW", "", 1)
			held := f.connect("held", "NEW", "")
			f.expectWaiting(held)
			f.removeListener()
			f.expectClosed(stateEOF, admitted...)
			got := held.awaitResponse(3 * time.Second)
			if got == stateEOF || got == stateReset {
				got = stateClosed
			}
			if got == "" { // Kafka has lost track of the socket and will never close it
				got = stateOpen
				f.control.leaked++
			}
			f.record("held", got)
		}},
		{name: "life/a broker that stops ends all connections, also those that have waited", stopsBrokers: true, run: func(f *limitFixture) {
			const from = "127.0.1.30"
			f.setIPRate(from, 1e-7) // a rate this low delays every connection from that address
			f.setConfigs("listener.name.ext.max.connections=2")
			admitted := f.connectServed("a", "EXT", "", 2)
			secure := f.connectServed("s", "SSL", "", 1)
			half := f.connect("half", "SASL_SSL", "")
			throttled := f.connect("hasty", "TWO", from)
			held, queued := f.connect("held", "EXT", ""), f.connect("queued", "EXT", "")
			f.expectWaiting(held, queued, throttled)
			if err := f.broker.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
				f.t.Fatal(err)
			}
			f.expectClosed(stateEOF, admitted...)
			f.expectClosed(stateEOF, secure...)
			f.expectClosed(stateClosed, half, throttled, held, queued)
		}},
	}
}

// addListener adds the listener NEW together with one config, and waits until it accepts connections.
func (f *limitFixture) addListener(config string) {
	f.t.Helper()
	listeners := f.broker.properties["listeners"] + ",NEW://127.0.0.1:" + strconv.Itoa(f.broker.port("NEW"))
	f.setConfigs("listeners="+listeners, config)
	if !f.waitFor(func() bool {
		c, failure := dialTCP(f.ctx, f.broker.address("NEW"), "")
		if failure == "" {
			_ = c.Close()
		}
		return failure == ""
	}) {
		f.t.Fatalf("%s does not listen at NEW", f.broker.name)
	}
	f.waitFor(func() bool { return f.countSockets() <= 1+f.control.leaked })
}

// removeListener removes the listener NEW.
func (f *limitFixture) removeListener() {
	f.t.Helper()
	f.setConfigs("listeners=" + f.broker.properties["listeners"])
}

// runIdleCase leaves clients idle in every phase of a connection, and expects the broker to close them. A client that
// keeps sending requests must stay connected.
func runIdleCase(f *limitFixture) {
	f.ensureTopic()
	f.setConfigs("listener.name.ext.max.connections=1")
	busy := f.connectServed("busy", "EXT", "", 1)[0]
	waiter := f.connect("waiter", "EXT", "")
	waiter.sendRequest()
	idle := []*limitClient{
		f.connect("silent", "TWO", ""), f.connect("silent over TLS", "SSL", ""), f.connect("silent of IPv6", "V6", ""),
		f.connect("not authenticated", "SASL_PLAINTEXT", ""), f.connect("half a request", "TWO", ""), f.connect("half a handshake", "SASL_SSL", ""),
	}
	_, _ = idle[4].tcp.Write([]byte("\x00\x00\x00\x20\x00\x12"))
	_, _ = idle[5].tcp.Write(clientHello(f)[:50])
	idle = append(idle, f.connectServed("asked once", "TWO", "", 1)...)
	idle = append(idle, f.connectServed("asked once over TLS", "SSL", "", 1)...)
	fetching := f.connect("in a Fetch that waits", "TWO", "")
	c := &conn{Conn: fetching.tcp}
	c.send(f.fetchRequest(10 * idleAfter))
	idle = append(idle, fetching)

	ctx, stop := context.WithCancel(f.ctx)
	var polling sync.WaitGroup
	polling.Go(func() {
		last := busy.connectedAt
		got := stateServed
		for ctx.Err() == nil && got == stateServed {
			got = busy.awaitResponse(eventTimeout)
			f.checkDuration("the next response to the busy client", last, idleAfter/2)
			last = time.Now()
			f.sleep(100 * time.Millisecond)
		}
	})
	for _, client := range idle {
		f.expectClosed(stateEOF, client)
	}
	stop()
	polling.Wait()
	f.expectOpen(busy)
	busy.close()
	f.expectServed(waiter)
}

// pipeline sends the requests in one write, and then shuts down the writing side if closeWrite is set. It returns a
// text such as "1 2 3, open": the positions of the requests that got responses, in the order of the responses, followed
// by the state of the connection.
func (*limitFixture) pipeline(client *limitClient, closeWrite bool, requests ...kmsg.Request) string {
	var encoded []byte
	for i, req := range requests {
		encoded = append(encoded, kmsg.NewRequestFormatter(kmsg.FormatterClientID("fidelity")).AppendRequest(nil, req, int32(i+1))...)
	}
	_ = client.tcp.SetDeadline(time.Now().Add(eventTimeout))
	if _, err := client.stream.Write(encoded); err != nil {
		return "write: " + stateFromError(err)
	}
	if closeWrite {
		if secure, ok := client.stream.(*tls.Conn); ok {
			_ = secure.CloseWrite()
		}
		_ = client.tcp.CloseWrite()
	}
	c := &conn{Conn: client.stream}
	var respondedIDs []string
	for {
		wait := eventTimeout
		if !closeWrite && len(respondedIDs) > 0 && respondedIDs[len(respondedIDs)-1] == strconv.Itoa(len(requests)) {
			// the last response has arrived, so wait only briefly to see whether the broker closes
			wait = quietPeriod / 2
		}
		b, failure := c.readFrame(wait)
		switch {
		case failure == "timeout" && wait != eventTimeout:
			return strings.Join(respondedIDs, " ") + ", open"
		case failure != "":
			return strings.TrimPrefix(strings.Join(respondedIDs, " ")+", ", ", ") + map[string]string{"EOF": stateEOF, "reset": stateReset}[failure]
		case len(b) < 4:
			return "a frame of " + strconv.Itoa(len(b))
		}
		correlationID := binary.BigEndian.Uint16(b[2:]) // the IDs are small, so the two low bytes are enough
		respondedIDs = append(respondedIDs, strconv.Itoa(int(correlationID)))
	}
}

// lifecycleTopic is the topic that the lifecycle cases use.
const lifecycleTopic = "life"

// ensureTopic creates lifecycleTopic with one partition unless it exists, and waits until Metadata lists the partition
// without an error.
func (f *limitFixture) ensureTopic() {
	f.t.Helper()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 7, 60_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = lifecycleTopic, 1, 1
	create.Topics = append(create.Topics, topic)
	f.control.mustExchange(f.t, create)
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = 7
	wanted := kmsg.NewMetadataRequestTopic()
	wanted.Topic = new(lifecycleTopic)
	metadata.Topics = append(metadata.Topics, wanted)
	if !f.waitFor(func() bool {
		topics := f.control.mustExchange(f.t, metadata).(*kmsg.MetadataResponse).Topics
		return len(topics) == 1 && topics[0].ErrorCode == 0 && len(topics[0].Partitions) == 1 && topics[0].Partitions[0].ErrorCode == 0
	}) {
		f.t.Fatalf("%s does not make topic %s", f.broker.name, lifecycleTopic)
	}
}

// metadataRequest returns a Metadata request for no topics.
func (*limitFixture) metadataRequest() kmsg.Request {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 7, []kmsg.MetadataRequestTopic{}
	return req
}

// fetchRequest returns a Fetch request that the broker delays for the whole of maxWait, because its minimum size is
// more than lifecycleTopic ever holds.
func (*limitFixture) fetchRequest(maxWait time.Duration) kmsg.Request {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 11
	req.MaxWaitMillis = int32(maxWait.Milliseconds())
	req.MinBytes = 1 << 20
	req.MaxBytes = 1 << 20
	topic, partition := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	topic.Topic = lifecycleTopic
	partition.PartitionMaxBytes = 1 << 20
	partition.CurrentLeaderEpoch = -1
	topic.Partitions = append(topic.Partitions, partition)
	req.Topics = append(req.Topics, topic)
	return req
}

// produceRequest returns a Produce with one record. If corrupt is set, the batch has a wrong CRC.
func (*limitFixture) produceRequest(topicName string, acks int16, corrupt bool) kmsg.Request {
	record := kmsg.Record{Length: 9, Value: []byte("abc")}
	records := record.AppendTo(nil)
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, NumRecords: 1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, Records: records,
		FirstTimestamp: time.Now().UnixMilli(), MaxTimestamp: time.Now().UnixMilli(),
	}
	b := encodeBatch(batch)
	if corrupt {
		b[17] ^= 0xff // the first byte of the CRC
	}
	req := kmsg.NewPtrProduceRequest()
	req.Version = 8
	req.Acks = acks
	req.TimeoutMillis = 30_000
	topic, partition := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	topic.Topic, partition.Records = topicName, b
	topic.Partitions = append(topic.Partitions, partition)
	req.Topics = append(req.Topics, topic)
	return req
}

// encodeBatch encodes a batch and fills in its length and CRC.
func encodeBatch(batch kmsg.RecordBatch) []byte {
	// These are the offsets of two 4-byte fields. Each field covers the bytes that follow it.
	const lengthAt, crcAt = 8, 17
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-lengthAt-4))
	crc := crc32.Checksum(b[crcAt+4:], crc32.MakeTable(crc32.Castagnoli))
	binary.BigEndian.PutUint32(b[crcAt:], crc)
	return b
}
