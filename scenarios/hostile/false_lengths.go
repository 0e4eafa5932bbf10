package hostile

import (
	"bytes"
	"encoding/binary"
	"time"

	. "github.com/onsi/ginkgo/v2"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Clients that lie about lengths", Label("hostile"), func() {
	It("cost one connection each and no memory for what they claim", Label(stage.Long), func(ctx SpecContext) {
		f := newFixture(ctx)
		const connections = 100
		// metadataFrame returns the frame of a Metadata request (API key 3) with the given raw body.
		metadataFrame := func(version int16, body ...byte) []byte {
			h := requestHeader(3, version)
			if version >= 9 {
				h = append(h, 0) // no tagged fields in the header of a flexible version
			}
			return withLengthPrefix(append(h, body...))
		}
		maxVarint := []byte{0xff, 0xff, 0xff, 0xff, 0x0f} // 2^32-1 as an unsigned varint
		// Compressing during the attack would delay the well-behaved clients, which run in this process.
		bomb := gzipBomb()

		f.runAttacks(ctx,
			attack{
				name:        "frame of -1 bytes",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send([]byte{0xff, 0xff, 0xff, 0xff}),
			},
			attack{
				name:        "frame of 0 bytes",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(make([]byte, 4)),
			},
			attack{
				name:        "frame of 2 GiB - 1",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "oversize_frame",
				run:         send([]byte{0x7f, 0xff, 0xff, 0xff, 1, 2, 3}),
			},
			attack{
				name:        "frame over socket.request.max.bytes by one",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "oversize_frame",
				run:         send(binary.BigEndian.AppendUint32(nil, 100*mebibyte+1)),
			},
			attack{
				name:        "frame of 100 MiB of which only the header is sent",
				skipOnKafka: kafkaPreallocates,
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "client_closed",
				holdFor:     time.Second,
				run:         send(append(binary.BigEndian.AppendUint32(nil, 100*mebibyte), requestHeader(0, 3)...)),
			},
			attack{
				name:        "the same inside TLS",
				skipOnKafka: kafkaPreallocates,
				listener:    "SSL",
				connections: stage.Scale(connections),
				closeReason: "client_closed",
				holdFor:     time.Second,
				run: overTLS(send(append(binary.BigEndian.AppendUint32(nil, 100*mebibyte),
					requestHeader(0, 3)...))),
			},
			attack{
				name:        "client id of 32,767 bytes that are not there",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(withLengthPrefix([]byte{0, 3, 0, 1, 0, 0, 0, 7, 0x7f, 0xff})),
			},
			attack{
				name:        "2^31-1 topics that are not there",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(metadataFrame(1, 0x7f, 0xff, 0xff, 0xff)),
			},
			attack{
				name:        "2^32-2 topics, as a compact array",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(metadataFrame(12, maxVarint...)),
			},
			attack{
				name:        "topic name of -2 bytes",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(metadataFrame(1, 0, 0, 0, 1, 0xff, 0xfe)),
			},
			attack{
				name:        "2^32-1 tagged fields in the header",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(withLengthPrefix(append(requestHeader(3, 12), maxVarint...))),
			},
			attack{
				name:        "varint that never ends",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         send(metadataFrame(12, bytes.Repeat([]byte{0xff}, 64)...)),
			},
			attack{
				name:        "frame over sasl.server.max.receive.size before SASL",
				listener:    "SASL_PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "oversize_frame",
				run:         send(binary.BigEndian.AppendUint32(nil, 524289)),
			},
			attack{
				name:        "SASL token of 512 KiB that is not there",
				listener:    "SASL_PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "client_closed",
				holdFor:     time.Second,
				run:         send(binary.BigEndian.AppendUint32(nil, 524288)),
			},
			attack{
				name:        "after SASL: 2^31-1 topics",
				listener:    "SASL_SSL",
				connections: stage.Scale(connections),
				closeReason: "malformed_request",
				run:         overTLS(afterLogin(f.bobPassword(), send(metadataFrame(1, 0x7f, 0xff, 0xff, 0xff)))),
			},
			attack{
				name:        "record batch whose length is a lie",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "client_closed",
				run:         func(a *attackConn) error { return a.roundTrip(produceRequest(batchWithFalseLength())) },
			},
			attack{
				name:        "valid record of 10 MiB in 10 KiB of gzip",
				listener:    "PLAINTEXT",
				connections: stage.Scale(connections),
				closeReason: "client_closed",
				extraGrowth: bombGrowth,
				run:         func(a *attackConn) error { return a.roundTrip(produceRequest(bomb)) },
			},
		)
	}, SpecTimeout(stage.Within(4*time.Minute)))
})

// kafkaPreallocates is the reason for not sending incomplete large frames to Apache Kafka. Unless
// queued.max.request.bytes limits it, Kafka allocates the full length that a frame claims, and a hundred such frames
// exceed its heap.
const kafkaPreallocates = "Kafka allocates what a frame's length claims"

// produceRequest returns a Produce request with one batch for partition 0 of the topic "attacked", which need not
// exist.
func produceRequest(batch []byte) kmsg.Request {
	req := kmsg.NewPtrProduceRequest()
	req.Version = 9
	req.Acks = -1
	req.TimeoutMillis = 1000
	p := kmsg.NewProduceRequestTopicPartition()
	p.Records = batch
	t := kmsg.NewProduceRequestTopic()
	t.Topic = "attacked"
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}
