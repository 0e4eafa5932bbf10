package protocol

import (
	"bytes"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// codec encodes or decodes the fields of one message in wire order, so that both directions share one list of fields.
// Each of its field methods appends *v to c.dst or, if c.reading is set, decodes c.src into *v. All messages of this
// package use Kafka's flexible encoding: lengths are compact, and each struct ends in tagged fields.
type codec struct {
	reading     bool
	dst         []byte
	src         kbin.Reader
	stringCache *[stringCacheSize]string // recently decoded strings, for [codec.sharedString]; nil until it is needed
}

// appendTo encodes a message by calling its fields function, and appends the result to dst.
func appendTo(dst []byte, fields func(*codec)) []byte {
	c := codec{dst: dst}
	fields(&c)
	return c.dst
}

// readFrom decodes src into a message by calling its fields function. It returns an error if src is truncated or
// invalid.
func readFrom(src []byte, fields func(*codec)) error {
	c := codec{reading: true, src: kbin.Reader{Src: src}}
	fields(&c)
	return c.src.Complete()
}

// fail marks the input as invalid. Every later field decodes as its zero value, and readFrom returns an error.
func (c *codec) fail() {
	c.src.Span(-1) // a negative length puts the reader into its error state
}

func (c *codec) bool(v *bool) {
	if c.reading {
		*v = c.src.Bool()
	} else {
		c.dst = kbin.AppendBool(c.dst, *v)
	}
}

func (c *codec) int8(v *int8) {
	if c.reading {
		*v = c.src.Int8()
	} else {
		c.dst = kbin.AppendInt8(c.dst, *v)
	}
}

func (c *codec) int16(v *int16) {
	if c.reading {
		*v = c.src.Int16()
	} else {
		c.dst = kbin.AppendInt16(c.dst, *v)
	}
}

func (c *codec) int32(v *int32) {
	if c.reading {
		*v = c.src.Int32()
	} else {
		c.dst = kbin.AppendInt32(c.dst, *v)
	}
}

func (c *codec) int64(v *int64) {
	if c.reading {
		*v = c.src.Int64()
	} else {
		c.dst = kbin.AppendInt64(c.dst, *v)
	}
}

// uint64 encodes or decodes v as the int64 with the same bits, because Kafka's protocol has no unsigned 64-bit type.
func (c *codec) uint64(v *uint64) {
	n := int64(*v)
	c.int64(&n)
	*v = uint64(n)
}

func (c *codec) float64(v *float64) {
	if c.reading {
		*v = c.src.Float64()
	} else {
		c.dst = kbin.AppendFloat64(c.dst, *v)
	}
}

func (c *codec) string(v *string) {
	if c.reading {
		*v = c.src.CompactString()
	} else {
		c.appendString(*v)
	}
}

// appendString encodes a string of any length, and leaves it to the receiver to refuse one of more than 32,767 bytes.
// kbin would omit such a string, and the receiver would read the next field in its place.
func (c *codec) appendString(s string) {
	c.dst = kbin.AppendUvarint(c.dst, uint32(len(s))+1) // a compact string stores its length plus one
	c.dst = append(c.dst, s...)
}

// stringCacheSize is the number of strings that [codec.sharedString] caches.
const stringCacheSize = 256

// sharedString encodes or decodes a string that many rows have in common, such as a listener's name. Decoding reuses a
// cached string if it is equal, which saves an allocation. Slicing the strings from one copy of the message would also
// save allocations, but a caller that kept one string would then keep the whole copy in memory.
func (c *codec) sharedString(v *string) {
	if !c.reading {
		c.appendString(*v)
		return
	}
	text := c.src.Span(int(c.src.Uvarint()) - 1) // a compact string stores its length plus one
	n := len(text)
	if n == 0 {
		*v = ""
		return
	}
	if c.stringCache == nil {
		c.stringCache = new([stringCacheSize]string)
	}
	// Choose the cache entry from the length and the first, middle and last byte. Such a weak hash is enough, because a
	// collision only costs one allocation.
	const multiplier = 31
	hash := uint(n)
	hash = hash*multiplier + uint(text[0])
	hash = hash*multiplier + uint(text[n/2])
	hash = hash*multiplier + uint(text[n-1])
	cached := &c.stringCache[hash%stringCacheSize]
	if *cached != string(text) {
		*cached = string(text)
	}
	*v = *cached
}

// clientAddress encodes or decodes a client's address. The connection ID usually contains the address after its first
// hyphen. In that case, the decoded string shares the ID's memory.
func (c *codec) clientAddress(v *string, connectionID string) {
	if !c.reading {
		c.appendString(*v)
		return
	}
	text := c.src.Span(int(c.src.Uvarint()) - 1) // a compact string stores its length plus one
	afterHyphen := connectionID[strings.IndexByte(connectionID, '-')+1:]
	*v = afterHyphen[:min(len(text), len(afterHyphen))]
	if *v != string(text) {
		*v = string(text)
	}
}

func (c *codec) nullableString(v **string) {
	switch {
	case c.reading:
		*v = c.src.CompactNullableString()
	case *v == nil:
		c.dst = kbin.AppendCompactNullableString(c.dst, nil)
	default:
		c.appendString(**v)
	}
}

func (c *codec) nullableBytes(v *[]byte) {
	if c.reading {
		*v = bytes.Clone(c.src.CompactNullableBytes())
	} else {
		c.dst = kbin.AppendCompactNullableBytes(c.dst, *v)
	}
}

// stringField encodes or decodes one element of an array of strings.
func stringField(v *string, c *codec) { c.string(v) }

// maxTags limits the number of tagged fields in one struct. An empty tag takes two bytes on the wire, but about a
// hundred in memory. Kafka's own messages have only a few tags.
const maxTags = 256

// tags encodes or decodes the tagged fields at the end of a struct. It copies the values, so that a decoded message
// never points into the source bytes.
func (c *codec) tags(v *kmsg.Tags) {
	if !c.reading {
		c.dst = kbin.AppendUvarint(c.dst, uint32(v.Len()))
		c.dst = v.AppendEach(c.dst)
		return
	}
	*v = kmsg.Tags{}
	count := c.src.Uvarint()
	if count > maxTags {
		c.fail()
		return
	}
	for ; count > 0 && c.src.Ok(); count-- {
		key, size := c.src.Uvarint(), c.src.Uvarint()
		value := c.src.Span(int(size))
		if c.src.Ok() {
			v.Set(key, bytes.Clone(value))
		}
	}
}

// tagsWithField is like [codec.tags], for a struct that defines the tagged field with tag 0. The codeField function
// encodes or decodes that field. When encoding, the field is written only if the present parameter is true. When
// decoding, the field is read if the input contains it. The unknown parameter holds all other tags.
func (c *codec) tagsWithField(unknown *kmsg.Tags, present bool, codeField func(*codec)) {
	var wireTags, otherTags kmsg.Tags
	if !c.reading {
		unknown.Each(wireTags.Set)
		if present {
			wireTags.Set(0, appendTo(nil, codeField))
		}
		c.tags(&wireTags)
		return
	}
	c.tags(&wireTags)
	wireTags.Each(func(key uint32, value []byte) {
		if key != 0 {
			otherTags.Set(key, value)
		} else if readFrom(value, codeField) != nil {
			c.fail()
		}
	})
	*unknown = otherTags
}

// tagsWithString is like [codec.tags], for a struct whose tagged field 0 is a string. An empty string is omitted.
func (c *codec) tagsWithString(unknown *kmsg.Tags, v *string) {
	if c.reading {
		*v = ""
	}
	c.tagsWithField(unknown, *v != "", func(field *codec) { field.string(v) })
}

// tagsWithStruct is like [codec.tags], for a struct whose tagged field 0 is another struct. A nil struct is omitted.
func tagsWithStruct[T any](c *codec, unknown *kmsg.Tags, v **T, fields func(*T, *codec)) {
	if c.reading {
		*v = nil
	}
	c.tagsWithField(unknown, *v != nil, func(field *codec) {
		if field.reading {
			*v = new(T)
		}
		fields(*v, field)
	})
}

// array encodes or decodes the slice *v. minElementSize is the smallest encoded size of an element: a count that cannot
// fit into the remaining input is rejected before anything is allocated. A null or empty array decodes as nil.
func array[T any](c *codec, v *[]T, minElementSize int, fields func(*T, *codec)) {
	if !c.reading {
		c.dst = kbin.AppendCompactArrayLen(c.dst, len(*v))
		for i := range *v {
			fields(&(*v)[i], c)
		}
		return
	}
	*v = nil
	count := int64(c.src.Uvarint()) - 1 // a compact array stores its length plus one, or 0 for null
	if count*int64(minElementSize) > int64(len(c.src.Src)) {
		c.fail()
		return
	}
	if count <= 0 {
		return
	}
	elements := make([]T, count)
	for i := range elements {
		fields(&elements[i], c)
		if !c.src.Ok() {
			return
		}
	}
	*v = elements
}

// nullable encodes or decodes an optional struct. A one-byte prefix is -1 if the struct is absent, and 1 if it is
// present.
func nullable[T any](c *codec, v **T, fields func(*T, *codec)) {
	const absent, present = -1, 1
	if !c.reading {
		if *v == nil {
			c.dst = kbin.AppendInt8(c.dst, absent)
			return
		}
		c.dst = kbin.AppendInt8(c.dst, present)
		fields(*v, c)
		return
	}
	*v = nil
	switch c.src.Int8() {
	case absent:
	case present:
		value := new(T)
		fields(value, c)
		if c.src.Ok() {
			*v = value
		}
	default:
		c.fail()
	}
}
