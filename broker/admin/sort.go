package admin

import (
	"encoding/binary"
	"slices"
	"strings"
)

// sortByID sorts rows stably by their IDs. It sorts integer keys and then moves each row once. Rows are large and IDs
// have long common prefixes, so an ordinary sort would take most of a listing's time.
func sortByID[T any](rows []T, id func(*T) string) {
	keys, ids := make([]sortKey, len(rows)), make([]string, len(rows))
	for i := range rows {
		keys[i], ids[i] = sortKey(i), id(&rows[i])
	}
	sortKeys(keys, ids, 0)
	// keys[i] names the row that belongs at i. Follow each cycle of that permutation.
	for first := range keys {
		if keys[first].row() == first {
			continue
		}
		displaced, to := rows[first], first
		for from := keys[to].row(); from != first; from = keys[to].row() {
			rows[to], keys[to] = rows[from], sortKey(to)
			to = from
		}
		rows[to], keys[to] = displaced, sortKey(to)
	}
}

// sortKey has four bytes of an ID in its upper half and the index of the row in its lower half.
type sortKey uint64

const keyBytes, rowBits = 4, 32

func (k sortKey) row() int        { return int(uint32(k)) }
func (k sortKey) idBytes() uint32 { return uint32(k >> rowBits) }

// sortKeys sorts keys by the IDs of their rows. The keys must be in row order, and the IDs must be equal before the
// offset from. It sorts by the four bytes after the common prefix, and then recursively sorts each run of equal keys.
func sortKeys(keys []sortKey, ids []string, from int) {
	if len(keys) < 2 {
		return
	}
	rest := func(k sortKey) string { s := ids[k.row()]; return s[min(from, len(s)):] }
	common := rest(keys[0])
	for _, k := range keys {
		for s := rest(k); !strings.HasPrefix(s, common); {
			common = common[:len(common)-1]
		}
	}
	for i, k := range keys {
		var text [keyBytes]byte
		copy(text[:], rest(k)[len(common):])
		keys[i] = sortKey(binary.BigEndian.Uint32(text[:]))<<rowBits | sortKey(k.row())
	}
	slices.Sort(keys)
	// the IDs are equal, or contain zero bytes that look like padding
	if keys[0].idBytes() == keys[len(keys)-1].idBytes() {
		slices.SortStableFunc(keys, func(a, b sortKey) int { return strings.Compare(ids[a.row()], ids[b.row()]) })
		return
	}
	for len(keys) > 0 {
		n := 1
		for n < len(keys) && keys[n].idBytes() == keys[0].idBytes() {
			n++
		}
		sortKeys(keys[:n], ids, from+len(common)+keyBytes)
		keys = keys[n:]
	}
}
