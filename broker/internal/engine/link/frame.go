package link

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// MaxFetchBytes is the most that one Fetch response holds beyond its first batch.
const MaxFetchBytes = 64 << 20

// AppendRequest appends a request with its length prefix and header.
func AppendRequest(dst []byte, corr int32, clientID string, req kmsg.Request) []byte {
	begin := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint16(dst, uint16(req.Key()))
	dst = binary.BigEndian.AppendUint16(dst, uint16(req.GetVersion()))
	dst = binary.BigEndian.AppendUint32(dst, uint32(corr))
	clientID = clientID[:min(len(clientID), 1<<15-1)]
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(clientID)))
	dst = append(dst, clientID...)
	if req.IsFlexible() {
		dst = append(dst, 0)
	}
	dst = req.AppendTo(dst)
	binary.BigEndian.PutUint32(dst[begin:], uint32(len(dst)-begin-4))
	return dst
}

// PutCorrelation changes the correlation id of a request that appendRequest has made.
func PutCorrelation(frame []byte, corr int32) {
	const at = 4 + 2 + 2
	binary.BigEndian.PutUint32(frame[at:], uint32(corr))
}

// DecodeResponse decodes a response without its length prefix. resp keeps parts of p.
func DecodeResponse(p []byte, corr int32, resp kmsg.Response) error {
	const header = 4
	if len(p) < header || int32(binary.BigEndian.Uint32(p)) != corr {
		return fmt.Errorf("response for API key %d does not match its request", resp.Key())
	}
	body := p[header:]
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		if len(body) == 0 {
			return fmt.Errorf("response for API key %d is truncated", resp.Key())
		}
		body = body[1:]
	}
	if err := resp.ReadFrom(body); err != nil {
		return fmt.Errorf("decode response for API key %d version %d: %w", resp.Key(), resp.GetVersion(), err)
	}
	return nil
}

// SizePrefix is the size of the length field that begins a frame.
const SizePrefix = 4

// FirstProduceByID is the version of Produce that names topics by id.
const FirstProduceByID = 13

// FirstFetchByID is the version of Fetch that names topics by id.
const FirstFetchByID = 13
