package wire

import "testing"

func TestBuffersHaveRequestedCapacity(t *testing.T) {
	var b Buffers
	for _, n := range []int{0, 1, 4096, 4097, 1 << 20, 1<<20 + 1, 1 << 24, 1<<24 + 1} {
		s := b.Get(n)
		if len(s) != 0 || cap(s) < n {
			t.Errorf("Get(%d) = %d of %d bytes, want none of as many", n, len(s), cap(s))
		}
		b.Put(append(s, make([]byte, n)...))
		if again := b.Get(n); len(again) != 0 || cap(again) < n {
			t.Errorf("Get(%d) after Put = %d of %d bytes, want none of as many", n, len(again), cap(again))
		}
	}
}

// A slice that has grown to a capacity between two size classes belongs to the smaller class, so Get must not return a
// slice that is too small after it is put back.
func TestGrownBufferIsReusedForSmallerSizeClass(t *testing.T) {
	var b Buffers
	b.Put(make([]byte, 0, 12_000))
	if s := b.Get(9_000); cap(s) < 9_000 {
		t.Errorf("Get(9000) has room for %d", cap(s))
	}
}
