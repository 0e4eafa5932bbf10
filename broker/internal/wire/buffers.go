package wire

import (
	"math/bits"
	"sync"
)

// Buffers is a pool of byte slices, with one size class for each power of two from 4 KB to 16 MB. The zero value is an
// empty pool. It is safe for concurrent use.
type Buffers struct {
	pools [maxSizeClass - minSizeClass + 1]sync.Pool
}

const (
	minSizeClass = 12 // 1<<12 bytes, or 4 KB
	maxSizeClass = 24 // 1<<24 bytes, or 16 MB; Get allocates larger slices directly
)

// Get returns an empty slice with a capacity of at least n bytes.
func (b *Buffers) Get(n int) []byte {
	exponent := bits.Len(uint(max(n, 1) - 1)) // of the smallest power of two that is at least n
	class := max(exponent, minSizeClass)
	if class > maxSizeClass {
		return make([]byte, 0, n)
	}
	if pooled, ok := b.pools[class-minSizeClass].Get().(*[]byte); ok {
		return (*pooled)[:0]
	}
	return make([]byte, 0, 1<<class)
}

// Put returns a slice from Get to the pool, even if it has grown since. A slice with a capacity below 4 KB, or of 32 MB
// or more, is dropped. The slice must not be used afterwards.
func (b *Buffers) Put(s []byte) {
	class := bits.Len(uint(cap(s))) - 1 // round down, so that Get never returns less capacity than a class promises
	if class < minSizeClass || class > maxSizeClass {
		return
	}
	b.pools[class-minSizeClass].Put(&s)
}
