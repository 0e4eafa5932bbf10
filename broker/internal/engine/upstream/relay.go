package upstream

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

const (
	// minRelaySize is the size from which a response is offered to a [link.Relay]. A smaller response usually arrives
	// in one piece, so streaming it would gain nothing.
	minRelaySize = 64 << 10
	// relayStep is how many new bytes must be ready before the relay is notified again.
	relayStep = 224 << 10
	// spliceTimeout is the total time for which a slow client may hold up a spliced response, and with it the upstream
	// connection. After that, the rest of the response is read into the buffer.
	spliceTimeout = time.Second
	// erasedTag replaces the tag of a tagged field that clients must not see. No version of Fetch defines this tag, so
	// clients skip the field (KIP-482).
	erasedTag = 0x7f
)

// The first versions of Fetch whose responses have certain fields.
const (
	firstFetchWithAborted     = 4
	firstFetchWithLogStart    = 5
	firstFetchWithSessions    = 7
	firstFetchWithReadReplica = 11
)

var errMalformedFetch = errors.New("malformed Fetch response")

// fetchStream parses a Fetch response while it arrives and passes it on to a relay. It parses everything except the
// records.
//
// Fields that clients must not see are overwritten in place. The response has to keep its length, because the length
// prefix is sent to the client before the rest is known. A current-leader hint therefore becomes "no leader", and the
// node endpoints that go with such hints are erased. Clients then send a Metadata request, as they do before Fetch v16.
type fetchStream struct {
	*incomingResponse

	relay    link.Relay
	version  int16
	flexible bool
	// the parser's offset in the frame; all earlier bytes have been parsed, or are records that are being forwarded
	pos       int
	announced int   // how many bytes of the frame were announced to the relay or spliced
	err       error // the first error; nothing is read after it

	spliceSource   *nonblock.Conn // the upstream socket while splicing is possible, otherwise nil
	pipes          *pipePool
	pipe           *pipe
	spliceDeadline time.Time // when to stop waiting for the client to accept spliced bytes
}

// streamFetch offers a Fetch response to the request's relay, and streams the response if the relay accepts. It returns
// the parsed response without records. If both results are nil, the response was neither streamed nor modified.
func (c *pooledConn) streamFetch(
	request *pendingRequest, correlationID int32, incoming *incomingResponse,
) (*kmsg.FetchResponse, error) {
	fetch, ok := request.req.(*kmsg.FetchRequest)
	relay := request.caller.Relay
	fitsInBuffer := len(incoming.frame) >= incoming.size
	if !ok || relay == nil || fetch.Version < firstFetchWithAborted || incoming.size < minRelaySize || !fitsInBuffer {
		return nil, nil
	}
	stream := &fetchStream{
		incomingResponse: incoming,
		relay:            relay,
		version:          fetch.Version,
		flexible:         fetch.IsFlexible(),
		pos:              link.CorrelationAt,
		pipes:            &c.cluster.pipes,
	}
	if stream.readInt32() != correlationID {
		return nil, stream.err
	}
	release := func() { c.cluster.responseBuffers.Put(incoming.frame) }
	if !relay.Begin(incoming.frame, release) {
		return nil, stream.err
	}
	if relay.Splices() {
		stream.spliceSource, _ = incoming.conn.conn.(*nonblock.Conn)
	}
	resp := stream.readResponse()
	switch {
	case stream.pipe == nil: // nothing was spliced
	case stream.err == nil:
		stream.pipes.put(stream.pipe)
	default: // the pipe may still hold this client's bytes, so it cannot be reused
		stream.pipe.close()
	}
	if stream.err == nil && stream.pos != incoming.size {
		stream.err = errMalformedFetch
	}
	return resp, stream.err
}

// readResponse parses the part of the response that follows the correlation ID. It clears the session ID and erases the
// node endpoints in the frame. The result is valid only if s.err is nil afterwards.
func (s *fetchStream) readResponse() *kmsg.FetchResponse {
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = s.version
	s.readTags(nil)
	resp.ThrottleMillis = s.readInt32()
	if s.version >= firstFetchWithSessions {
		resp.ErrorCode = s.readInt16()
		s.readInt32()
		// clear the session ID that was just read, because fetch sessions are disabled (see planFetch in package
		// engine)
		s.overwriteInt32(0)
	}
	for range s.readArrayLen() {
		if s.err != nil {
			return nil
		}
		resp.Topics = append(resp.Topics, s.readTopic())
	}
	const nodeEndpointsTag = 0
	s.readTags(func(tag uint32, tagOffset int, value []byte) {
		if tag == nodeEndpointsTag {
			s.frame[tagOffset] = erasedTag
			clear(value)
		}
	})
	return resp
}

// readTopic skips a topic's name or ID, and parses and forwards its partitions. The result has only the partitions.
func (s *fetchStream) readTopic() kmsg.FetchResponseTopic {
	const topicIDSize = 16
	topic := kmsg.NewFetchResponseTopic()
	switch {
	case s.version >= link.FirstFetchByID:
		s.readBytes(topicIDSize)
	case s.flexible:
		s.readBytes(s.readLength())
	default:
		s.readBytes(int(s.readInt16()))
	}
	for range s.readArrayLen() {
		if s.err != nil {
			break
		}
		topic.Partitions = append(topic.Partitions, s.readPartition())
	}
	s.readTags(nil)
	return topic
}

// readPartition parses one partition and forwards its records. It clears the current-leader hint, and a preferred read
// replica that the relay does not allow.
func (s *fetchStream) readPartition() kmsg.FetchResponseTopicPartition {
	partition := kmsg.NewFetchResponseTopicPartition()
	partition.Partition = s.readInt32()
	partition.ErrorCode = s.readInt16()
	const offsetSize, abortedTxnSize = 8, 2 * 8
	s.readBytes(2 * offsetSize) // skip the high-water mark and the last stable offset
	if s.version >= firstFetchWithLogStart {
		s.readBytes(offsetSize) // skip the log start offset
	}
	for range s.readArrayLen() {
		if s.err != nil {
			break
		}
		s.readBytes(abortedTxnSize)
		s.readTags(nil)
	}
	if s.version >= firstFetchWithReadReplica {
		if node := s.readInt32(); node >= 0 && !s.relay.Leads(node) {
			s.overwriteInt32(-1)
		}
	}
	s.forwardRecords(s.readLength())
	const currentLeaderTag, currentLeaderSize = 1, 4 + 4
	s.readTags(func(tag uint32, _ int, value []byte) {
		switch {
		case tag != currentLeaderTag:
		case len(value) < currentLeaderSize:
			s.err = errMalformedFetch
		default:
			binary.BigEndian.PutUint64(value, 1<<64-1) // set all bits, which means leader ID -1 and leader epoch -1
		}
	})
	return partition
}

// forwardRecords forwards the next n bytes, a partition's records, without parsing them. It splices them through a pipe
// where possible. Otherwise it reads them into the frame and announces them to the relay in steps.
func (s *fetchStream) forwardRecords(n int) {
	if n > s.size-s.pos {
		s.err = errMalformedFetch
	}
	if n <= 0 || s.err != nil {
		return
	}
	s.pos += n
	for s.spliceSource != nil && s.spliceEnd()-s.received >= minSpliceSize && s.err == nil {
		s.splice()
	}
	for s.err == nil {
		s.announce(relayStep)
		if s.received >= s.pos {
			return
		}
		s.err = s.readMore(s.chunkSize())
	}
}

// spliceEnd returns the offset up to which bytes may be spliced. It excludes the frame's last byte, which before Fetch
// v12 belongs to the records. A client that has received that byte sends its next request, so the byte is held back
// until the pooled connection is free.
func (s *fetchStream) spliceEnd() int { return min(s.pos, s.size-1) }

// announce tells the relay how many bytes of the frame it may read, if at least minBytes of them are new. It never
// announces the frame's last byte.
func (s *fetchStream) announce(minBytes int) {
	ready := min(s.pos, s.received)
	if ready-s.announced >= minBytes && ready < s.size {
		s.announced = ready
		s.relay.More(ready)
	}
}

// splice moves some record bytes from the upstream socket to the client inside the kernel, and leaves their space in
// the frame unused. Bytes that the client does not accept in time are copied into that space, and splicing stops. It
// also stops if no pipe can be created. If the connection's reader still has buffered bytes, splice only moves those
// into the frame.
func (s *fetchStream) splice() {
	if s.conn.reader.Buffered() > 0 {
		s.err = s.readMore(s.conn.reader.Buffered())
		return
	}
	if s.pipe == nil {
		s.pipe = s.pipes.get()
		if s.pipe == nil {
			s.spliceSource = nil
			return
		}
		s.spliceDeadline = time.Now().Add(spliceTimeout)
	}
	s.announce(1) // the client must get all earlier bytes before the spliced ones
	s.conn.setLowWater(min(s.size-s.received, pipeSize))
	n, err := s.spliceSource.Splice(s.pipe.writeFD, min(s.spliceEnd()-s.received, pipeSize))
	s.err = err
	if err != nil {
		return
	}
	sent := s.relay.Splice(s.pipe.readFD, n, s.spliceDeadline)
	if sent < n {
		s.spliceSource = nil
		s.err = s.pipe.readFull(s.frame[s.received+sent : s.received+n])
	}
	s.announced += sent
	s.advance(n)
}

// readBytes returns the next n bytes, and waits for them if necessary. It returns nil after an error.
func (s *fetchStream) readBytes(n int) []byte {
	if s.err == nil && (n < 0 || n > s.size-s.pos) {
		s.err = errMalformedFetch
	}
	for s.err == nil && s.received < s.pos+n {
		chunk := s.chunkSize()
		if s.spliceSource != nil {
			// read only a little ahead, so that the records that follow stay in the socket and can be spliced
			chunk = ReadBufferSize
		}
		s.err = s.readMore(chunk)
	}
	if s.err != nil {
		return nil
	}
	s.pos += n
	return s.frame[s.pos-n : s.pos]
}

// overwriteInt32 replaces the int32 that was read last.
func (s *fetchStream) overwriteInt32(n int32) {
	if s.err == nil {
		binary.BigEndian.PutUint32(s.frame[s.pos-4:], uint32(n))
	}
}

// readInt16 reads a big-endian int16. It returns 0 after an error.
func (s *fetchStream) readInt16() int16 {
	if b := s.readBytes(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

// readInt32 reads a big-endian int32. It returns 0 after an error.
func (s *fetchStream) readInt32() int32 {
	if b := s.readBytes(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

// readUvarint reads an unsigned 32-bit varint. It reads byte by byte, so it never consumes anything after the varint.
func (s *fetchStream) readUvarint() uint32 {
	var b [binary.MaxVarintLen32]byte
	for i := range b {
		next := s.readBytes(1)
		if next == nil {
			return 0
		}
		b[i] = next[0]
		const continuationBit = 1 << 7
		if b[i] < continuationBit {
			n, _ := binary.Uvarint(b[:i+1])
			return uint32(n)
		}
	}
	s.err = errMalformedFetch
	return 0
}

// readLength reads the length of a byte string or an array. It returns -1 for null.
func (s *fetchStream) readLength() int {
	if s.flexible {
		return int(s.readUvarint()) - 1 // flexible versions encode the length plus one
	}
	return int(s.readInt32())
}

// readArrayLen reads the length of an array. It returns 0 for null.
func (s *fetchStream) readArrayLen() int { return max(s.readLength(), 0) }

// readTags reads the tagged fields of a flexible version, and does nothing in other versions. Unless visit is nil, it
// calls visit with each field's tag, the tag's offset in the frame, and its value. It treats a tag below 128 that takes
// more than one byte as malformed, because visit may overwrite such a tag with a single byte.
func (s *fetchStream) readTags(visit func(tag uint32, tagOffset int, value []byte)) {
	if !s.flexible {
		return
	}
	for range s.readUvarint() {
		tagOffset := s.pos
		tag := s.readUvarint()
		if tag < 1<<7 && s.pos != tagOffset+1 {
			s.err = errMalformedFetch
		}
		value := s.readBytes(int(s.readUvarint()))
		if s.err != nil {
			return
		}
		if visit != nil {
			visit(tag, tagOffset, value)
		}
	}
}
