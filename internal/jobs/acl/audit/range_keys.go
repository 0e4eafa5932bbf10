package audit

import (
	"encoding/binary"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// rangeKeys builds short map keys for lists of address ranges. Many results share one long list, which it reads only
// once. The keys of different rangeKeys values cannot be compared.
type rangeKeys struct {
	bySlice   map[rangeSlice]uint64
	byContent map[string]uint64
}

// rangeSlice identifies a slice of ranges that is not empty.
type rangeSlice struct {
	first  *Range
	length int
}

func newRangeKeys() rangeKeys { return rangeKeys{map[rangeSlice]uint64{}, map[string]uint64{}} }

// appendKey appends an encoding of the address ranges and operations to a map key, and returns the extended key.
// Different ranges or operations give different encodings.
func (k rangeKeys) appendKey(key []byte, ranges []Range, ops []acl.Operation) []byte {
	key = binary.AppendUvarint(append(key, '('), k.number(ranges))
	for _, op := range ops {
		key = append(key, byte(op))
	}
	return append(key, ')')
}

// number returns a number that is equal for equal lists, and 0 for an empty list.
func (k rangeKeys) number(ranges []Range) uint64 {
	if len(ranges) == 0 {
		return 0
	}
	slice := rangeSlice{&ranges[0], len(ranges)}
	if number, known := k.bySlice[slice]; known {
		return number
	}
	var content []byte
	for _, r := range ranges {
		content = appendRangeKey(content, r)
	}
	number, known := k.byContent[string(content)]
	if !known {
		number = uint64(len(k.byContent) + 1)
		k.byContent[string(content)] = number
	}
	k.bySlice[slice] = number
	return number
}

// appendRangeKey appends an encoding of r to a map key, and returns the extended key.
func appendRangeKey(key []byte, r Range) []byte {
	key = append(r.First.AppendTo(key), '-')
	return append(r.Last.AppendTo(key), ',')
}
