package audit

import "slices"

// kindIndex groups the positions of a sorted list by the kind of item that is at each. Many ACLs give a long list of
// address ranges or resources, but usually few kinds: with 200 blocked addresses, a range is either blocked or not. The
// authorizer then needs one sample of each kind.
type kindIndex struct {
	kindAt    []int   // the kind of each position, as an index into positions
	positions [][]int // the positions of each kind, in ascending order
}

// newKindIndex indexes a list, given a key for each position. Positions with equal keys are of one kind.
func newKindIndex[K comparable](keys []K) *kindIndex {
	x := &kindIndex{kindAt: make([]int, len(keys))}
	kindOf := map[K]int{}
	for position, key := range keys {
		kind, known := kindOf[key]
		if !known {
			kind = len(x.positions)
			kindOf[key] = kind
			x.positions = append(x.positions, nil)
		}
		x.kindAt[position] = kind
		x.positions[kind] = append(x.positions[kind], position)
	}
	return x
}

// span is the positions of a list from start up to, but not including, end.
type span struct{ start, end int }

// split returns the positions of s, with one ascending list for each kind, ordered by their first position. It visits
// the kinds or the positions, whichever are fewer. The caller must not change the lists.
func (x *kindIndex) split(s span) [][]int {
	var parts [][]int
	if s.end-s.start < len(x.positions) {
		for position := s.start; position < s.end; position++ {
			if part := s.filter(x.positions[x.kindAt[position]]); part[0] == position {
				parts = append(parts, part)
			}
		}
		return parts
	}
	for _, positions := range x.positions {
		if part := s.filter(positions); len(part) > 0 {
			parts = append(parts, part)
		}
	}
	slices.SortFunc(parts, func(a, b []int) int { return a[0] - b[0] })
	return parts
}

// filter returns the part of an ascending list of positions that is in s.
func (s span) filter(positions []int) []int {
	from, _ := slices.BinarySearch(positions, s.start)
	to, _ := slices.BinarySearch(positions, s.end)
	return positions[from:to]
}
