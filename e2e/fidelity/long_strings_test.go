package fidelity

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// uncheckedRequest also encodes strings of more than 32,767 bytes, which kmsg refuses. Before flexible versions, their
// length overflows.
type uncheckedRequest struct{ kmsg.Request }

func (r uncheckedRequest) AppendTo(dst []byte) []byte {
	if encoded := r.Request.AppendTo(dst); encoded != nil {
		return encoded
	}
	originals := map[string]string{}
	req, _ := reflect.TypeAssert[kmsg.Request](withPlaceholders(reflect.ValueOf(r.Request), originals))
	body := req.AppendTo(nil)
	for placeholder, original := range originals {
		body = bytes.Replace(body, r.encodeString(placeholder), r.encodeString(original), 1)
	}
	return append(dst, body...)
}

func (r uncheckedRequest) encodeString(s string) []byte {
	if r.IsFlexible() {
		return append(binary.AppendUvarint(nil, uint64(len(s))+1), s...)
	}
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(s))), s...)
}

// withPlaceholders returns a copy of v with a placeholder for each oversized string, which it adds to originals.
func withPlaceholders(v reflect.Value, originals map[string]string) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	switch kind := v.Kind(); {
	case kind == reflect.String && v.Len() > math.MaxInt16:
		out.SetString(fmt.Sprint("placeholder of long string ", len(originals)))
		originals[out.String()] = v.String()
	case kind == reflect.Pointer && !v.IsNil():
		out.Set(withPlaceholders(v.Elem(), originals).Addr())
	case kind == reflect.Slice && !v.IsNil():
		out.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
		for i := range v.Len() {
			out.Index(i).Set(withPlaceholders(v.Index(i), originals))
		}
	case kind == reflect.Struct:
		for field, value := range out.Fields() {
			if field.IsExported() {
				value.Set(withPlaceholders(value, originals))
			}
		}
	}
	return out
}
