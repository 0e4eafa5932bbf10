package network

import (
	"iter"
	"slices"
	"sync"
	"sync/atomic"
)

// chunkSize is the number of connections in one chunk of the table.
const chunkSize = 4096

type chunk [chunkSize]atomic.Pointer[Conn]

// table holds every registered connection. It grows by chunks and never moves an entry, so iterating needs no lock and
// blocks no writer. An iteration may or may not see connections that open or close meanwhile. It is safe for concurrent
// use.
type table struct {
	chunks atomic.Pointer[[]*chunk]

	mu          sync.Mutex // guards the fields below, and the growth of chunks
	freeSlots   []int32
	nextNewSlot int32
	generation  uint32
}

// add inserts c, and sets its table slot and generation. Together they identify c in epoll events: a slot is reused,
// but a generation repeats only when the counter wraps.
func (t *table) add(c *Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.generation++
	c.generation = t.generation
	if n := len(t.freeSlots); n > 0 {
		c.tableSlot = t.freeSlots[n-1]
		t.freeSlots = t.freeSlots[:n-1]
	} else {
		c.tableSlot = t.nextNewSlot
		t.nextNewSlot++
	}
	chunks := t.load()
	if int(c.tableSlot)/chunkSize == len(chunks) {
		chunks = append(slices.Clone(chunks), new(chunk))
		t.chunks.Store(&chunks)
	}
	chunks[c.tableSlot/chunkSize][c.tableSlot%chunkSize].Store(c)
}

// remove deletes c and frees its table slot for reuse.
func (t *table) remove(c *Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.load()[c.tableSlot/chunkSize][c.tableSlot%chunkSize].Store(nil)
	t.freeSlots = append(t.freeSlots, c.tableSlot)
}

// find returns the connection that an epoll event refers to, or nil if it has been removed.
func (t *table) find(slot int32, generation uint32) *Conn {
	chunks := t.load()
	if slot < 0 || int(slot)/chunkSize >= len(chunks) {
		return nil
	}
	c := chunks[slot/chunkSize][slot%chunkSize].Load()
	if c == nil || c.generation != generation {
		return nil
	}
	return c
}

// all iterates over the connections without a lock.
func (t *table) all() iter.Seq[*Conn] {
	return func(yield func(*Conn) bool) {
		for _, chunk := range t.load() {
			for i := range chunk {
				if c := chunk[i].Load(); c != nil && !yield(c) {
					return
				}
			}
		}
	}
}

// load returns the current chunks, or nil if nothing was ever added.
func (t *table) load() []*chunk {
	if chunks := t.chunks.Load(); chunks != nil {
		return *chunks
	}
	return nil
}
