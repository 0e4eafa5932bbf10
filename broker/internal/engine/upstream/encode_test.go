package upstream

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// The concatenated buffers must equal kmsg's encoding.
func TestAZeroCopyProduceEncodesLikeKmsg(t *testing.T) {
	large, small := bytes.Repeat([]byte("large"), minZeroCopySize), []byte("small")
	requests := map[string]func(*kmsg.ProduceRequest){
		"one large":           func(r *kmsg.ProduceRequest) { r.Topics = produceTopics(large) },
		"one small":           func(r *kmsg.ProduceRequest) { r.Topics = produceTopics(small) },
		"null":                func(r *kmsg.ProduceRequest) { r.Topics = produceTopics(nil) },
		"empty":               func(r *kmsg.ProduceRequest) { r.Topics = produceTopics([]byte{}) },
		"none":                func(*kmsg.ProduceRequest) {},
		"a topic without any": func(r *kmsg.ProduceRequest) { r.Topics = produceTopics() },
		"many": func(r *kmsg.ProduceRequest) {
			r.TransactionID, r.Acks, r.TimeoutMillis = new("t"), -1, 7
			r.Topics = slices.Concat(produceTopics(large, small, nil, large, large), produceTopics(), produceTopics(small), produceTopics(large))
			r.UnknownTags.Set(300, []byte("x"))
			r.Topics[0].UnknownTags.Set(1, bytes.Repeat([]byte("y"), 200))
			r.Topics[0].Partitions[0].UnknownTags.Set(5, nil)
			r.Topics[0].Partitions[1].UnknownTags.Set(6, []byte("z"))
		},
	}
	for name, fill := range requests {
		for version := range int16(link.FirstProduceByID + 1) {
			t.Run(fmt.Sprintf("%s/v%d", name, version), func(t *testing.T) {
				req := kmsg.NewPtrProduceRequest()
				fill(req)
				req.Version = version
				var pool wire.Buffers
				encoded := mustEncode(t, &pool, "client", req)
				got := bytes.Join(encoded.buffers(), nil)
				if want, err := link.AppendRequest(nil, 0, "client", req); err != nil || !bytes.Equal(got, want) || encoded.size != len(want) {
					t.Errorf("the encoded request has %d bytes, size %d, want the %d of kmsg:\n%.200q\n%.200q", len(got), encoded.size, len(want), got, want)
				}
				if version >= 3 && len(encoded.buf) > 2000 {
					t.Errorf("%d bytes are copied, want those of large records left where they are", len(encoded.buf))
				}
			})
		}
	}
}

// produceOfSize returns a Produce request whose records are n zero bytes.
func produceOfSize(n int) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: produceTopics(make([]byte, n))}
}

// produceTopics returns one topic with a partition for each of records.
func produceTopics(records ...[]byte) []kmsg.ProduceRequestTopic {
	topic := kmsg.ProduceRequestTopic{Topic: "topic", TopicID: [16]byte{1, 2, 3}}
	for i, r := range records {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: r})
	}
	return []kmsg.ProduceRequestTopic{topic}
}

func mustEncode(t *testing.T, pool *wire.Buffers, clientID string, req kmsg.Request) encodedRequest {
	t.Helper()
	encoded, err := encodeRequest(pool, clientID, req)
	if err != nil {
		t.Error(err)
	}
	return encoded
}

func TestARequestWithAnOversizedStringIsNotEncoded(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", wire.MaxStringLength+1)
	for _, req := range []kmsg.Request{
		&kmsg.HeartbeatRequest{Group: long},
		&kmsg.ProduceRequest{Version: 3, TransactionID: &long},
		&kmsg.ProduceRequest{Version: 9, Topics: []kmsg.ProduceRequestTopic{{Topic: long}}},
	} {
		if _, err := encodeRequest(new(wire.Buffers), "", req); !errors.Is(err, wire.ErrLongString) {
			t.Errorf("encodeRequest(%T v%d) = %v, want %v", req, req.GetVersion(), err, wire.ErrLongString)
		}
	}
}
