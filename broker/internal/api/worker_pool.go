package api

import (
	"sync"
)

// workerPool runs calls in FIFO order on a bounded number of workers, and runs calls that block on separate goroutines.
// Each connection has at most one request in the queue. While the queue is full, [workerPool.admit] blocks, so the
// network loops stop reading requests. It is safe for concurrent use.
type workerPool struct {
	mu            sync.Mutex
	notEmpty      sync.Cond
	notFull       sync.Cond
	maxQueued     int     // queue length at which admit blocks; 0 means unlimited
	queue         []*call // ring buffer; head is the index of the oldest call
	head          int
	length        int
	busy          int
	workers       int // the target number of workers
	running       int
	detachedBytes int // total request bytes of the calls that run on their own goroutines
	closed        bool
	done          sync.WaitGroup
}

func newWorkerPool(workers, maxQueued int) *workerPool {
	p := &workerPool{queue: make([]*call, 64), maxQueued: maxQueued}
	p.notEmpty.L, p.notFull.L = &p.mu, &p.mu
	p.resize(workers)
	return p
}

// resize changes the number of workers. Surplus workers exit after their current call.
func (p *workerPool) resize(workers int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.workers = workers
	for ; p.running < p.workers; p.running++ {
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

// submit queues a call that was admitted earlier. It never blocks.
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
	if p.length == len(p.queue) {
		longer := make([]*call, 2*len(p.queue))
		n := copy(longer, p.queue[p.head:])
		copy(longer[n:], p.queue[:p.head])
		p.queue, p.head = longer, 0
	}
	p.queue[(p.head+p.length)%len(p.queue)] = c
	p.length++
	p.notEmpty.Signal()
}

// maxDetachedBytes limits the total size of the requests that run on their own goroutines. Beyond it, for example under
// attack, such requests block workers instead, which bounds their number.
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

func (p *workerPool) releaseDetached(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.detachedBytes -= bytes
}

// next waits for the next call. It returns nil if the worker must exit.
func (p *workerPool) next() *call {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busy--
	for p.length == 0 && !p.closed && p.running <= p.workers {
		p.notEmpty.Wait()
	}
	if p.length == 0 || p.running > p.workers {
		p.running--
		p.notEmpty.Signal() // pass on a wake-up that may have been meant for a queued call
		return nil
	}
	c := p.queue[p.head]
	p.queue[p.head] = nil
	p.head = (p.head + 1) % len(p.queue)
	p.length--
	p.busy++
	p.notFull.Signal()
	return c
}

func (p *workerPool) worker() {
	p.mu.Lock()
	p.busy++ // next decrements it
	p.mu.Unlock()
	for c := p.next(); c != nil; c = p.next() {
		c.run()
	}
}

// load returns the number of queued calls, of busy workers and of configured workers.
func (p *workerPool) load() (waiting, busy, workers int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.length, p.busy, p.workers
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
