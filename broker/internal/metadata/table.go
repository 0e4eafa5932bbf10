package metadata

import (
	"hash/maphash"
	"iter"
	"maps"
)

// shardCount is the number of maps that a table is split into. A change copies the shards that it touches, so more
// shards make a change cheaper and an empty image larger.
const shardCount = 256

// table is a sharded, copy-on-write map. It is immutable once it is part of an image, and a [tableEdit] copies the
// shards that it modifies.
type table[K comparable, V any] struct {
	seed   maphash.Seed
	shards [shardCount]map[K]V
	len    int
}

func newTable[K comparable, V any]() *table[K, V] { return &table[K, V]{seed: maphash.MakeSeed()} }

func (t *table[K, V]) shard(k K) int { return int(maphash.Comparable(t.seed, k) % shardCount) }

func (t *table[K, V]) get(k K) (V, bool) {
	v, ok := t.shards[t.shard(k)][k]
	return v, ok
}

func (t *table[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, m := range &t.shards {
			for k, v := range m {
				if !yield(k, v) {
					return
				}
			}
		}
	}
}

// tableEdit is a modifiable copy of a table, which leaves the original unchanged. It is used by one goroutine.
type tableEdit[K comparable, V any] struct {
	table[K, V]

	owned [shardCount]bool // shards that no table shares, which may be modified in place
}

func newTableEdit[K comparable, V any](t *table[K, V]) *tableEdit[K, V] {
	return &tableEdit[K, V]{table: *t}
}

// ownedShard returns shard i for modification, after copying the shard if a table shares it.
func (e *tableEdit[K, V]) ownedShard(i int) map[K]V {
	if !e.owned[i] {
		e.owned[i] = true
		if e.shards[i] == nil {
			e.shards[i] = make(map[K]V)
		} else {
			e.shards[i] = maps.Clone(e.shards[i])
		}
	}
	return e.shards[i]
}

func (e *tableEdit[K, V]) set(k K, v V) {
	m := e.ownedShard(e.shard(k))
	before := len(m)
	m[k] = v
	e.len += len(m) - before
}

func (e *tableEdit[K, V]) remove(k K) {
	m := e.ownedShard(e.shard(k))
	before := len(m)
	delete(m, k)
	e.len += len(m) - before
}

// freeze returns the current contents as an immutable table. The edit stays usable, and copies shards again before it
// modifies them.
func (e *tableEdit[K, V]) freeze() *table[K, V] {
	t := e.table
	e.owned = [shardCount]bool{}
	return &t
}
