package upstream

import (
	"encoding/binary"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// minZeroCopySize is the size from which a partition's records are sent from the caller's memory instead of being
// copied.
const minZeroCopySize = 8 << 10

// encodedRequest is a request in wire format. Large records are not copied into buf, and still belong to the caller.
type encodedRequest struct {
	// a pooled buffer with everything except the external records; its length prefix includes their size
	buf      []byte
	external []externalRecords
	size     int
}

// externalRecords holds records that are to be inserted at an offset of an encodedRequest's buf.
type externalRecords struct {
	offset  int
	records []byte
}

// encodeRequest encodes a request into a buffer from pool, with correlation ID 0. The large records of a Produce
// request are not copied, but referenced in the result.
func encodeRequest(pool *wire.Buffers, clientID string, req kmsg.Request) (encodedRequest, error) {
	const (
		baseSize             = 1 << 10 // estimated bytes of a request without its topics
		overheadPerElement   = 64      // estimated bytes of a topic or partition without its name or records
		firstZeroCopyVersion = 3       // the lowest version that zeroCopyProduce can encode
	)
	produce, ok := req.(*kmsg.ProduceRequest)
	if !ok || produce.Version < firstZeroCopyVersion || produce.Version > link.FirstProduceByID {
		buf, err := link.AppendRequest(pool.Get(baseSize), 0, clientID, req)
		return encodedRequest{buf: buf, size: len(buf)}, err
	}
	bufferSize := baseSize
	for i := range produce.Topics {
		bufferSize += overheadPerElement + len(produce.Topics[i].Topic)
		for j := range produce.Topics[i].Partitions {
			bufferSize += overheadPerElement
			if n := len(produce.Topics[i].Partitions[j].Records); n < minZeroCopySize {
				bufferSize += n
			}
		}
	}
	zeroCopy := &zeroCopyProduce{ProduceRequest: produce}
	buf, err := link.AppendRequest(pool.Get(bufferSize), 0, clientID, zeroCopy)
	if err != nil {
		return encodedRequest{}, err
	}
	encoded := encodedRequest{buf: buf, external: zeroCopy.external, size: len(buf)}
	for _, span := range encoded.external {
		encoded.size += len(span.records)
	}
	binary.BigEndian.PutUint32(encoded.buf, uint32(encoded.size-link.SizePrefix))
	return encoded, nil
}

// buffers returns all parts of the request in wire order.
func (r *encodedRequest) buffers() net.Buffers {
	buffers := make(net.Buffers, 0, 2*len(r.external)+1)
	offset := 0
	for _, span := range r.external {
		buffers = append(buffers, r.buf[offset:span.offset], span.records)
		offset = span.offset
	}
	return append(buffers, r.buf[offset:])
}

// zeroCopyProduce is a Produce request whose AppendTo omits large records, and notes them and their positions in the
// external field.
type zeroCopyProduce struct {
	*kmsg.ProduceRequest

	external []externalRecords
}

// AppendTo encodes a request of version 3 to 13 as kmsg does, except that it omits the large records.
func (req *zeroCopyProduce) AppendTo(dst []byte) []byte {
	hasLongName := func(t kmsg.ProduceRequestTopic) bool { return len(t.Topic) > wire.MaxStringLength }
	if len(link.Deref(req.TransactionID)) > wire.MaxStringLength || slices.ContainsFunc(req.Topics, hasLongName) {
		return nil // kbin would leave the string out
	}
	flexible := req.IsFlexible()
	appendString, appendBytes, appendLen := kbin.AppendNullableString, kbin.AppendNullableBytes, kbin.AppendArrayLen
	if flexible {
		appendString = kbin.AppendCompactNullableString
		appendBytes = kbin.AppendCompactNullableBytes
		appendLen = kbin.AppendCompactArrayLen
	}
	dst = appendString(dst, req.TransactionID)
	dst = kbin.AppendInt16(dst, req.Acks)
	dst = kbin.AppendInt32(dst, req.TimeoutMillis)
	dst = appendLen(dst, len(req.Topics))
	for i := range req.Topics {
		t := &req.Topics[i]
		if req.Version < link.FirstProduceByID {
			dst = appendString(dst, &t.Topic)
		} else {
			dst = append(dst, t.TopicID[:]...)
		}
		dst = appendLen(dst, len(t.Partitions))
		for j := range t.Partitions {
			p := &t.Partitions[j]
			dst = kbin.AppendInt32(dst, p.Partition)
			if len(p.Records) < minZeroCopySize {
				dst = appendBytes(dst, p.Records)
			} else {
				dst = appendLen(dst, len(p.Records)) // the length of a byte string is encoded like that of an array
				req.external = append(req.external, externalRecords{offset: len(dst), records: p.Records})
			}
			dst = appendTags(dst, &p.UnknownTags, flexible)
		}
		dst = appendTags(dst, &t.UnknownTags, flexible)
	}
	return appendTags(dst, &req.UnknownTags, flexible)
}

// appendTags appends the count and the content of tagged fields. It appends nothing unless the message's version is
// flexible.
func appendTags(dst []byte, tags *kmsg.Tags, flexible bool) []byte {
	if !flexible {
		return dst
	}
	return tags.AppendEach(kbin.AppendUvarint(dst, uint32(tags.Len())))
}
