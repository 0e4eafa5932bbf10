package fleet

import (
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

// poller is a fleet's single epoll loop. Its events carry client IDs, not pointers or file descriptors, so a late event
// from a closed socket can at worst wake a client needlessly.
type poller struct {
	epoll nonblock.Epoll
	done  sync.WaitGroup
}

// newPoller starts the loop. onEvent is called on the loop's goroutine and must not block.
func newPoller(onEvent func(id int32)) (*poller, error) {
	epoll, err := nonblock.NewEpoll()
	if err != nil {
		return nil, err
	}
	p := &poller{epoll: epoll}
	p.done.Go(func() { deliverEvents(epoll.Raw, onEvent) })
	return p, nil
}

// add registers fd for edge-triggered read and write events, for the rest of its life.
func (p *poller) add(fd int, id int32) error {
	e := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET, Fd: id}
	if err := unix.EpollCtl(p.epoll.FD, unix.EPOLL_CTL_ADD, fd, &e); err != nil {
		return fmt.Errorf("watch a socket: %w", err)
	}
	return nil
}

// remove unregisters fd, and must be called before fd is closed. While another thread waits in epoll, closing the
// descriptor alone may not close the connection immediately.
func (p *poller) remove(fd int) {
	// the error is ignored, because fd may never have been added
	_ = unix.EpollCtl(p.epoll.FD, unix.EPOLL_CTL_DEL, fd, nil)
}

// deliverEvents calls onEvent for each event of an epoll instance, until the instance's read deadline passes. It waits
// in the Go runtime's poller, so it does not block a thread.
func deliverEvents(raw syscall.RawConn, onEvent func(id int32)) {
	const maxEventsPerPoll = 512
	events := make([]unix.EpollEvent, maxEventsPerPoll)
	n := 0
	poll := func(fd uintptr) bool {
		// after EINTR, n is -1, and the loop below delivers nothing and polls again
		n, _ = nonblock.PollEpoll(int(fd), events)
		return n != 0
	}
	for raw.Read(poll) == nil {
		for i := range max(n, 0) {
			onEvent(events[i].Fd)
		}
	}
}

// stop ends the loop, waits for it and closes the epoll instance.
func (p *poller) stop() error {
	err := p.epoll.File.SetReadDeadline(time.Unix(1, 0)) // a deadline in the past makes deliverEvents return
	p.done.Wait()
	return errors.Join(err, p.epoll.File.Close())
}
