package api

import (
	"sync"
)

// workerPool runs calls in FIFO order on a bounded number of workers, and runs calls that block on separate goroutines.
// A connection has at most one request in the queue, plus one pipelined Produce. While the queue is full,
// [workerPool.admit] blocks, so the network loops stop reading requests. It is safe for concurrent use.
type workerPool struct {
	mu             sync.Mutex
	notEmpty       sync.Cond
	notFull        sync.Cond
	maxQueued      int     // queue length at which admit blocks; 0 means unlimited
	queue          []*call // ring buffer; head is the index of the oldest call
	head           int
	length         int
	busyWorkers    int
	targetWorkers  int // the configured number of workers, which runningWorkers can exceed after a resize
	runningWorkers int
	detachedBytes  int // total request bytes of the calls that run on their own goroutines
	closed         bool
	done           sync.WaitGroup
}

// newWorkerPool starts a pool with the given number of workers. maxQueued is the queue length at which
// [workerPool.admit] blocks, or 0 for no limit.
func newWorkerPool(workers, maxQueued int) *workerPool {
	const initialCapacity = 64 // calls; enqueue grows the ring buffer
	p := &workerPool{queue: make([]*call, initialCapacity), maxQueued: maxQueued}
	p.notEmpty.L, p.notFull.L = &p.mu, &p.mu
	p.resize(workers)
	return p
}

// resize changes the number of workers. Surplus workers exit after their current call.
func (p *workerPool) resize(workers int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.targetWorkers = workers
	for ; p.runningWorkers < p.targetWorkers; p.runningWorkers++ {
		p.done.Go(p.worker)
	}
	p.notEmpty.Broadcast()
}

// admit queues a new call, and blocks while the queue is full. As in Kafka, the calling network loop reads from none of
// its connections meanwhile.
func (p *workerPool) admit(c *call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.maxQueued > 0 && p.length >= p.maxQueued && !p.closed {
		p.notFull.Wait()
	}
	p.enqueue(c)
}

// submit queues a call without checking maxQueued, so it never blocks. It is for calls that continue work which was
// admitted earlier.
func (p *workerPool) submit(c *call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.enqueue(c)
}

// enqueue adds c to the queue. A closed pool drops the call, whose connection is being closed too. The caller must hold
// p.mu.
func (p *workerPool) enqueue(c *call) {
	if p.closed {
		return
	}
	// The ring buffer is full. Double it and move the oldest call to index 0.
	if p.length == len(p.queue) {
		grown := make([]*call, 2*len(p.queue))
		n := copy(grown, p.queue[p.head:])
		copy(grown[n:], p.queue[:p.head])
		p.queue, p.head = grown, 0
	}
	p.queue[(p.head+p.length)%len(p.queue)] = c
	p.length++
	p.notEmpty.Signal()
}

// maxDetachedBytes limits the total size of the requests that run on their own goroutines. Beyond this limit, for
// example under attack, such requests block workers instead, which bounds the number of requests.
const maxDetachedBytes = 64 << 20

// runDetached runs c, whose request has the given size, on its own goroutine. It returns false without running c if
// that would exceed maxDetachedBytes. A closed pool drops the call and returns true.
func (p *workerPool) runDetached(c *call, bytes int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		return true
	case p.detachedBytes+bytes > maxDetachedBytes:
		return false
	}
	p.detachedBytes += bytes
	p.done.Go(func() {
		defer p.releaseDetached(bytes)
		c.run()
	})
	return true
}

// releaseDetached returns the bytes of a finished call to the budget of [workerPool.runDetached].
func (p *workerPool) releaseDetached(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.detachedBytes -= bytes
}

// next marks the calling worker as idle and waits for a call. It returns nil if the worker must exit, because the pool
// has shrunk, or is closed and empty.
func (p *workerPool) next() *call {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busyWorkers--
	for p.length == 0 && !p.closed && p.runningWorkers <= p.targetWorkers {
		p.notEmpty.Wait()
	}
	if p.length == 0 || p.runningWorkers > p.targetWorkers {
		p.runningWorkers--
		p.notEmpty.Signal() // This worker may have consumed a wake-up that was meant for a queued call, so pass it on.
		return nil
	}
	c := p.queue[p.head]
	p.queue[p.head] = nil
	p.head = (p.head + 1) % len(p.queue)
	p.length--
	p.busyWorkers++
	p.notFull.Signal()
	return c
}

// worker runs queued calls until the pool shrinks, or is closed and empty.
func (p *workerPool) worker() {
	p.mu.Lock()
	p.busyWorkers++ // A new worker begins as busy, because [workerPool.next] starts by decrementing this count.
	p.mu.Unlock()
	for c := p.next(); c != nil; c = p.next() {
		c.run()
	}
}

// load returns the number of queued calls, of busy workers and of configured workers.
func (p *workerPool) load() (waiting, busy, workers int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.length, p.busyWorkers, p.targetWorkers
}

// close lets the workers finish the queued calls, and waits for them and for the detached calls.
func (p *workerPool) close() {
	p.mu.Lock()
	p.closed = true
	p.notEmpty.Broadcast()
	p.notFull.Broadcast()
	p.mu.Unlock()
	p.done.Wait()
}
