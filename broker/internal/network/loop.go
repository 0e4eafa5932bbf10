package network

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

const (
	// connectionQueueSize is the capacity of a loop's queue of new connections, as in Kafka.
	connectionQueueSize = 20
	// scratchSize is the most that a loop reads in one call, except for large frames. It exceeds the largest TLS
	// record.
	scratchSize = 64 << 10
	// maxEvents is the most events that one epoll call returns.
	maxEvents = 256
	// epollEventMask holds the events for which every socket is registered. The registration is never modified.
	epollEventMask = unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET
	// hangUpEvents are the events that signal a half-close, a close or an error. A read then shows which it was.
	hangUpEvents = unix.EPOLLRDHUP | unix.EPOLLHUP | unix.EPOLLERR
	// wakeSlot marks the epoll events of the loop's own eventfd. The events of a connection have its table slot in the
	// same field.
	wakeSlot = -1
)

type taskKind uint8

const (
	taskResume           taskKind = iota // continue reading requests
	taskClose                            // close with the reason in Conn.closeReason
	taskHandshakeDone                    // the TLS handshake has ended
	taskHalfCloseTimeout                 // halfCloseTimeout has passed
	taskFlush                            // continue writing the output
	taskReadAhead                        // continue reading ahead
	taskUnmute                           // the mute has ended
)

// task asks a loop to do something with one of its connections.
type task struct {
	conn *Conn
	err  error
	// frameNumber is, for taskHalfCloseTimeout, the value of Conn.frameCount when the timer was started.
	frameNumber uint32
	kind        taskKind
}

// loop is an epoll loop, the equivalent of Kafka's network processor. It owns some of a listener's connections, and is
// the only goroutine that registers them, reads their requests and closes them. Other goroutines post tasks to it.
type loop struct {
	server    *Server
	listener  *listener
	processor int32
	idle      idleList
	muted     muteTable
	incoming  chan acceptedSocket

	bytesIn, bytesOut atomic.Int64
	conns             atomic.Int64 // number of registered connections

	epoll    nonblock.Epoll
	wakeFD   int
	deadline int64 // read deadline of the epoll file, on the server's clock; MaxInt64 means none

	// Only the loop's goroutine uses the fields below.
	events       [maxEvents]unix.EpollEvent
	plainBuf     []byte // scratch buffer for reads
	cipherBuf    []byte // scratch buffer for ciphertext; nil without TLS
	runningTasks []task
	nextIndex    int32
	// halfClosed holds the connections whose client half-closed while a response was pending. They are evicted first.
	// It is allocated on first use.
	halfClosed map[*Conn]struct{}
	// a connection limit was exceeded in the last iteration, so the next wait lasts at most evictInterval
	evicting bool

	mu            sync.Mutex // guards the fields below
	tasks         []task
	parked        bool // the loop is waiting or about to wait, so waking it needs the eventfd
	checkEviction bool // a limit may be exceeded, so the loop must run evict before it waits
	idleTime      idleMeter
	stopping      bool
}

// newLoop creates a loop, but does not start it.
func newLoop(s *Server, l *listener, processor int32) (*loop, error) {
	lp := &loop{
		server: s, listener: l, processor: processor,
		incoming: make(chan acceptedSocket, connectionQueueSize),
		plainBuf: make([]byte, scratchSize),
		deadline: math.MaxInt64,
	}
	if l.Protocol.TLS() {
		lp.cipherBuf = make([]byte, maxReadSize)
	}
	lp.idleTime = newIdleMeter(s.clock.now())
	var err error
	if lp.epoll, err = nonblock.NewEpoll(); err != nil {
		return nil, err
	}
	if lp.wakeFD, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		_ = lp.epoll.File.Close()
		return nil, fmt.Errorf("create eventfd: %w", err)
	}
	wakeEvent := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET, Fd: wakeSlot}
	if err = unix.EpollCtl(lp.epoll.FD, unix.EPOLL_CTL_ADD, lp.wakeFD, &wakeEvent); err != nil {
		lp.closeDescriptors()
		return nil, fmt.Errorf("set up epoll: %w", err)
	}
	return lp, nil
}

// closeDescriptors closes the loop's epoll instance and its eventfd.
func (l *loop) closeDescriptors() {
	_ = l.epoll.File.Close()
	_ = unix.Close(l.wakeFD)
}

// run serves connections until the loop is stopped, and then closes them all. It runs on its own goroutine.
func (l *loop) run() {
	defer l.server.running.Done()
	defer l.listener.loopStopped(l)
	defer l.closeDescriptors()
	defer l.server.options.Panics.Stop()
	l.iterate()
	l.mu.Lock()
	// A panic may have left parked set. Clear it, so that wake does not write to the closed eventfd.
	l.parked = false
	l.mu.Unlock()
	l.closeAll()
}

// iterate serves the loop's connections until it is stopped, or panics.
func (l *loop) iterate() {
	defer l.server.options.Panics.Stop()
	for {
		eventCount := l.wait()
		for _, event := range l.events[:eventCount] {
			l.handleEvent(event)
		}
		if stopping := l.runTasks(); stopping {
			return
		}
		l.registerQueued()
		l.evict()
		l.expireIdle()
	}
}

// wait fills l.events from epoll and returns the number of events. If the loop has other work, wait does not block.
// Otherwise it marks the loop as parked, and blocks until an event, a wake-up or the deadline.
func (l *loop) wait() int {
	n := 0
	var err error
	// poll does not block. It returns false to make Raw.Read wait for events and call poll again.
	poll := func(fd uintptr) bool {
		n, err = nonblock.PollEpoll(int(fd), l.events[:])
		return n != 0 || !errors.Is(err, unix.EINTR) && err != nil
	}
	l.mu.Lock()
	l.parked = len(l.tasks) == 0 && len(l.incoming) == 0 && !l.checkEviction && !l.stopping
	park := l.parked
	if park {
		l.idleTime.begin(l.server.clock.now())
	}
	l.mu.Unlock()
	if !park {
		poll(uintptr(l.epoll.FD))
		return max(n, 0)
	}
	// The error is ignored. It normally means that the deadline has passed, so that it is time to expire or evict
	// connections.
	_ = l.epoll.Raw.Read(poll)
	return max(n, 0)
}

// wake interrupts the loop's wait, so that it checks its queues. It does nothing if the loop is not parked.
func (l *loop) wake() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wakeLocked()
}

// wakeLocked writes to the eventfd if the loop is parked, that is, waiting for events. l.mu must be held during the
// write. Otherwise the loop could end first, and the bytes would go to the next file that gets the descriptor's number.
// The eventfd's counter cannot overflow, because there is at most one write each time that the loop parks.
func (l *loop) wakeLocked() {
	if !l.parked {
		return
	}
	l.parked = false
	one := [8]byte{1}
	_, _ = nonblock.Write(l.wakeFD, one[:])
}

// post queues a task and wakes the loop.
func (l *loop) post(t task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tasks = append(l.tasks, t)
	l.wakeLocked()
}

// stop asks the loop to close all its connections and exit. It does not wait for that.
func (l *loop) stop() {
	l.mu.Lock()
	l.stopping = true
	l.mu.Unlock()
	l.wake()
}

// handleEvent handles one epoll event. If the socket is writable, it continues any pending output. On input or a
// hang-up, it wakes a running handshake, or serves an idle connection. If a request awaits its response, it marks that
// input is pending, and may read ahead.
func (l *loop) handleEvent(event unix.EpollEvent) {
	if event.Fd == wakeSlot {
		var count [8]byte
		_, _ = nonblock.Read(l.wakeFD, count[:])
		return
	}
	// register has stored the connection's table slot in Fd, and its generation in Pad.
	c := l.server.table.find(event.Fd, uint32(event.Pad))
	if c == nil || c.phase == phaseClosed {
		return // the connection was closed earlier in this iteration
	}
	if event.Events&unix.EPOLLOUT != 0 {
		l.flush(c)
	}
	onlyWritable := event.Events&^uint32(unix.EPOLLOUT) == 0
	if onlyWritable || c.phase == phaseClosed {
		return
	}
	switch {
	case !c.isMuted():
		l.idle.touch(c, l.server.clock.now())
	// The connection is muted and has been reset. It is not being read, so the reset must be handled here.
	case event.Events&(unix.EPOLLHUP|unix.EPOLLERR) != 0:
		l.handleHangUp(c, event.Events)
		return
	}
	c.drained = false
	c.peerHungUp = c.peerHungUp || event.Events&hangUpEvents != 0
	if c.phase == phaseHandshake {
		c.session.wake()
		return
	}
	if c.runState.CompareAndSwap(runIdle, runBusy) {
		l.serve(c)
		return
	}
	// A request awaits its response. Mark the new input, so that completing the response resumes reading.
	c.runState.CompareAndSwap(runBusy, runPending)
	if !c.runState.CompareAndSwap(runIdle, runBusy) {
		l.handleHangUp(c, event.Events)
		l.readAhead(c)
		return
	}
	l.serve(c) // another goroutine completed the response between the two checks for runIdle
}

// runTasks marks the loop as awake, runs the posted tasks, and reports whether the loop must stop.
func (l *loop) runTasks() (stopping bool) {
	l.mu.Lock()
	l.parked, l.checkEviction = false, false
	l.idleTime.end(l.server.clock.now())
	l.runningTasks, l.tasks = l.tasks, l.runningTasks[:0]
	stopping = l.stopping
	l.mu.Unlock()
	for i, t := range l.runningTasks {
		l.runTask(t)
		l.runningTasks[i] = task{}
	}
	const maxKeptCapacity = 4096
	if cap(l.runningTasks) > maxKeptCapacity {
		l.runningTasks = nil // free the memory that a burst of tasks has used
	}
	return stopping
}

// runTask runs one posted task, unless the task's connection is already closed.
func (l *loop) runTask(t task) {
	c := t.conn
	if c.phase == phaseClosed {
		return
	}
	switch t.kind {
	case taskClose:
		l.close(c, Reason(c.closeReason.Load()), t.err)
	case taskHandshakeDone:
		l.finishHandshake(c, t.err)
	case taskHalfCloseTimeout:
		l.closeIfUnanswered(c, t.frameNumber)
	case taskFlush:
		l.flush(c)
	case taskReadAhead:
		l.readAhead(c)
	case taskUnmute:
		l.unmute(c)
	case taskResume:
		c.runState.Store(runBusy)
		l.serve(c)
	}
}

// expireIdle closes the connections that have exceeded the idle timeout. It then sets the deadline at which the loop
// wakes up for the next expiry or eviction.
func (l *loop) expireIdle() {
	now := l.server.clock.now()
	wakeAt := int64(math.MaxInt64)
	if timeout := int64(l.listener.IdleTimeout); timeout > 0 {
		expired, nextLastActive, ok := l.idle.inactiveSince(now - timeout)
		for _, c := range expired {
			l.close(c, ReasonIdle, nil)
		}
		if ok {
			wakeAt = nextLastActive + timeout
		}
	}
	if l.evicting {
		wakeAt = min(wakeAt, now+int64(evictInterval))
	}
	earlierDeadlineAhead := l.deadline > now && l.deadline <= wakeAt && wakeAt != math.MaxInt64
	switch {
	case wakeAt == l.deadline, earlierDeadlineAhead:
		return // the deadline is unchanged, or an earlier one is still ahead, which only wakes the loop early
	case wakeAt == math.MaxInt64:
		_ = l.epoll.File.SetReadDeadline(time.Time{})
	default:
		_ = l.epoll.File.SetReadDeadline(l.server.clock.time(wakeAt))
	}
	l.deadline = wakeAt
}
