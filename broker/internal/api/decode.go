package api

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

var errNullArray = errors.New("a non-nullable array is null")

// maxNullCheckSize is the size of the largest request body that is checked with [hasNullArray].
const maxNullCheckSize = 8 << 10

// decode decodes the request body. It also rejects two things that Kafka refuses but kmsg accepts: oversized strings
// and, in bodies of up to maxNullCheckSize, a null in place of a non-nullable array.
func (c *call) decode() (kmsg.Request, error) {
	req := c.api.newRequest()
	req.SetVersion(c.header.Version)
	err := req.ReadFrom(c.body)
	if err == nil && len(c.body) > wire.MaxStringLength && wire.HasLongString(req) {
		err = wire.ErrLongString
	}
	if err == nil && len(c.body) <= maxNullCheckSize && hasNullArray(req, c.body) {
		err = errNullArray
	}
	if err != nil {
		return nil, fmt.Errorf("decode %s v%d: %w", c.api.name, c.header.Version, err)
	}
	return req, nil
}

// hasNullArray reports whether body has a null in place of a non-nullable array, which kmsg decodes as an empty array.
// It encodes req again and checks whether the first difference from body is a null that became an empty array.
func hasNullArray(req kmsg.Request, body []byte) bool {
	reencoded := req.AppendTo(nil)
	offset := 0
	for offset < min(len(reencoded), len(body)) && reencoded[offset] == body[offset] {
		offset++
	}
	// A compact array has the length byte 0 for null and 1 for empty. Older versions use an int32 of -1 and 0.
	if req.IsFlexible() {
		return offset < min(len(reencoded), len(body)) && body[offset] == 0 && reencoded[offset] == 1
	}
	return bytes.HasPrefix(body[offset:], []byte{0xff, 0xff, 0xff, 0xff}) &&
		bytes.HasPrefix(reencoded[offset:], make([]byte, 4))
}
