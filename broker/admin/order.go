package admin

import (
	"encoding/binary"
	"slices"
	"strings"
)

// sortByID is a stable sort of rows by their IDs. It sorts integers and then moves each row once: rows are large and IDs have long
// common prefixes, so that a plain sort would take most of a listing's time.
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
		held, to := rows[first], first
		for from := keys[to].row(); from != first; from = keys[to].row() {
			rows[to], keys[to] = rows[from], sortKey(to)
			to = from
		}
		rows[to], keys[to] = held, sortKey(to)
	}
}

// sortKey has four bytes of an ID in its upper half and the index of the row in its lower half.
type sortKey uint64

const keyBytes, rowBits = 4, 32

func (k sortKey) row() int     { return int(uint32(k)) }
func (k sortKey) text() uint32 { return uint32(k >> rowBits) }

// sortKeys sorts keys, which are in the order of their rows and whose IDs do not differ before the offset from. It sorts by the first
// four bytes that differ, and then each run of equal keys by what follows.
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
	if keys[0].text() == keys[len(keys)-1].text() { // the IDs are equal, or have zero bytes that look like their end
		slices.SortStableFunc(keys, func(a, b sortKey) int { return strings.Compare(ids[a.row()], ids[b.row()]) })
		return
	}
	for len(keys) > 0 {
		n := 1
		for n < len(keys) && keys[n].text() == keys[0].text() {
			n++
		}
		sortKeys(keys[:n], ids, from+len(common)+keyBytes)
		keys = keys[n:]
	}
}
