package link

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// MaxFetchBytes is the upper limit for the MaxBytes of a Fetch request. The first batch of a response may exceed it.
const MaxFetchBytes = 64 << 20

// AppendRequest appends a request with its length prefix and header. A client ID that is too long for the header is
// truncated. If a string of req is too long, the error wraps [wire.ErrLongString].
func AppendRequest(dst []byte, correlationID int32, clientID string, req kmsg.Request) ([]byte, error) {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0) // the length prefix, which is filled in at the end
	dst = binary.BigEndian.AppendUint16(dst, uint16(req.Key()))
	dst = binary.BigEndian.AppendUint16(dst, uint16(req.GetVersion()))
	dst = binary.BigEndian.AppendUint32(dst, uint32(correlationID))
	clientID = clientID[:min(len(clientID), wire.MaxStringLength)]
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(clientID)))
	dst = append(dst, clientID...)
	if req.IsFlexible() {
		dst = append(dst, 0) // the header has no tagged fields
	}
	if dst = req.AppendTo(dst); dst == nil {
		return nil, fmt.Errorf("encode request for API key %d: %w", req.Key(), wire.ErrLongString)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-SizePrefix))
	return dst, nil
}

// SetCorrelationID overwrites the correlation ID in a frame built by [AppendRequest].
func SetCorrelationID(frame []byte, correlationID int32) {
	const offset = 4 + 2 + 2 // after the length prefix, the API key and the version
	binary.BigEndian.PutUint32(frame[offset:], uint32(correlationID))
}

// DecodeResponse decodes a frame, given without its length prefix, into resp and checks its correlation ID. resp keeps
// references into frame.
func DecodeResponse(frame []byte, correlationID int32, resp kmsg.Response) error {
	const headerSize = 4
	if len(frame) < headerSize || int32(binary.BigEndian.Uint32(frame)) != correlationID {
		return fmt.Errorf("response for API key %d does not match its request", resp.Key())
	}
	body := frame[headerSize:]
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		if len(body) == 0 {
			return fmt.Errorf("response for API key %d is truncated", resp.Key())
		}
		body = body[1:] // skip the header's count of tagged fields, which is assumed to be 0
	}
	if err := resp.ReadFrom(body); err != nil {
		return fmt.Errorf("decode response for API key %d version %d: %w", resp.Key(), resp.GetVersion(), err)
	}
	return nil
}

// SizePrefix is the size of the length field that begins a frame.
const SizePrefix = 4

// FirstProduceByID is the first version of Produce that identifies topics by ID.
const FirstProduceByID = 13

// FirstFetchByID is the first version of Fetch that identifies topics by ID.
const FirstFetchByID = 13
