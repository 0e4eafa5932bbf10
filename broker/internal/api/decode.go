package api

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxStringLength is the maximum length of a string in bytes. Kafka's generated message classes enforce it in flexible
// versions too. A group or an ACL with a longer name could not be returned in versions with 16-bit lengths.
const maxStringLength = math.MaxInt16

var (
	errLongString = errors.New("a string has more than 32767 bytes")
	errNullArray  = errors.New("a non-nullable array is null")
)

// maxNullCheckSize is the size of the largest request body that is checked with [hasNullArray].
const maxNullCheckSize = 8 << 10

// decode decodes the request body. It also rejects two things that Kafka refuses but kmsg accepts: oversized strings
// and, in bodies of up to maxNullCheckSize, a null in place of a non-nullable array.
func (c *call) decode() (kmsg.Request, error) {
	req := c.api.newRequest()
	req.SetVersion(c.header.Version)
	err := req.ReadFrom(c.body)
	if err == nil && len(c.body) > maxStringLength && hasLongString(reflect.ValueOf(req)) {
		err = errLongString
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

// hasLongString reports whether v contains a string of more than maxStringLength bytes, at any depth.
func hasLongString(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.String:
		return v.Len() > maxStringLength
	case reflect.Pointer:
		return !v.IsNil() && hasLongString(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() { //nolint:modernize // the suggested iterator, Value.Fields, would allocate a StructField for each field
			if hasLongString(v.Field(i)) {
				return true
			}
		}
	case reflect.Slice:
		switch v.Type().Elem().Kind() {
		case reflect.String, reflect.Struct, reflect.Pointer:
			for i := range v.Len() {
				if hasLongString(v.Index(i)) {
					return true
				}
			}
		default: // numbers and bytes contain no strings
		}
	default:
	}
	return false
}
