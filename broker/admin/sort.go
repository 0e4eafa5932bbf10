package admin

import (
	"encoding/binary"
	"slices"
	"strings"
)

// sortByID sorts rows stably by the strings that the id function returns. It first sorts one small integer key per row,
// and then moves each row once, to its final position. Rows are large and IDs have long common prefixes, so an ordinary
// sort would take most of a listing's time.
func sortByID[T any](rows []T, id func(*T) string) {
	keys, ids := make([]sortKey, len(rows)), make([]string, len(rows))
	for i := range rows {
		keys[i] = sortKey(i)
		ids[i] = id(&rows[i])
	}
	sortKeys(keys, ids, 0)
	// The row that belongs at index i is now at keys[i].row(). Move the rows in place, one cycle of that permutation at
	// a time: set a row aside, fill each gap with the row that belongs there, and put the first row into the last gap.
	for cycleStart := range keys {
		if keys[cycleStart].row() == cycleStart {
			continue
		}
		displaced := rows[cycleStart]
		target := cycleStart
		for source := keys[target].row(); source != cycleStart; source = keys[target].row() {
			rows[target] = rows[source]
			keys[target] = sortKey(target) // marks the row as being in place
			target = source
		}
		rows[target] = displaced
		keys[target] = sortKey(target)
	}
}

// sortKey has four bytes of an ID in its upper half and the index of the row in its lower half.
type sortKey uint64

const keyBytes, rowBits = 4, 32

// row returns the index of the key's row.
func (k sortKey) row() int { return int(uint32(k)) }

// idBytes returns the four bytes of the row's ID that the key holds.
func (k sortKey) idBytes() uint32 { return uint32(k >> rowBits) }

// sortKeys sorts keys by the IDs of their rows, like a most-significant-digit radix sort with digits of four bytes. It
// skips the prefix that the IDs share, sorts by the next four bytes, and then recursively sorts each run of keys in
// which those bytes are equal. The keys must be in row order, and the IDs must be equal before offset.
func sortKeys(keys []sortKey, ids []string, offset int) {
	if len(keys) < 2 {
		return
	}
	suffix := func(k sortKey) string {
		id := ids[k.row()]
		return id[min(offset, len(id)):]
	}
	commonPrefix := suffix(keys[0])
	for _, k := range keys {
		s := suffix(k)
		for !strings.HasPrefix(s, commonPrefix) {
			commonPrefix = commonPrefix[:len(commonPrefix)-1]
		}
	}
	for i, k := range keys {
		var chunk [keyBytes]byte
		copy(chunk[:], suffix(k)[len(commonPrefix):])
		idBytes := binary.BigEndian.Uint32(chunk[:])
		keys[i] = sortKey(idBytes)<<rowBits | sortKey(k.row())
	}
	slices.Sort(keys)
	// These four bytes separated none of the keys: the IDs are equal, or differ in zero bytes that look like the
	// padding of a shorter ID. Recursion might not end, so compare the whole strings.
	if keys[0].idBytes() == keys[len(keys)-1].idBytes() {
		slices.SortStableFunc(keys, func(a, b sortKey) int { return strings.Compare(ids[a.row()], ids[b.row()]) })
		return
	}
	for len(keys) > 0 {
		runLength := 1
		for runLength < len(keys) && keys[runLength].idBytes() == keys[0].idBytes() {
			runLength++
		}
		sortKeys(keys[:runLength], ids, offset+len(commonPrefix)+keyBytes)
		keys = keys[runLength:]
	}
}
