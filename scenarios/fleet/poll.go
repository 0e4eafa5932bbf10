package fleet

import (
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/nonblock"
)

// poller is the one epoll loop of a fleet. It holds ids, not pointers or file descriptors, so that an event of a closed
// socket can at worst wake a client for nothing.
type poller struct {
	epoll nonblock.Epoll
	done  sync.WaitGroup
}

// newPoller starts the loop; event is called on its goroutine and must not block.
func newPoller(event func(id int32)) (*poller, error) {
	epoll, err := nonblock.NewEpoll()
	if err != nil {
		return nil, err
	}
	p := &poller{epoll: epoll}
	p.done.Go(func() { deliver(epoll.Raw, event) })
	return p, nil
}

// add registers fd once and for all: edge-triggered, both ways.
func (p *poller) add(fd int, id int32) error {
	e := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET, Fd: id}
	if err := unix.EpollCtl(p.epoll.FD, unix.EPOLL_CTL_ADD, fd, &e); err != nil {
		return fmt.Errorf("watch a socket: %w", err)
	}
	return nil
}

// remove takes fd out before it is closed: while another thread waits in epoll, close alone does not end a socket at once.
func (p *poller) remove(fd int) {
	_ = unix.EpollCtl(p.epoll.FD, unix.EPOLL_CTL_DEL, fd, nil) // it may never have been added
}

// deliver calls event for each event of an epoll instance, until its read deadline passes.
func deliver(raw syscall.RawConn, event func(id int32)) {
	events, n := make([]unix.EpollEvent, 512), 0
	look := func(fd uintptr) bool {
		n, _ = nonblock.Look(int(fd), events) // -1 after EINTR
		return n != 0
	}
	for raw.Read(look) == nil {
		for i := range max(n, 0) {
			event(events[i].Fd)
		}
	}
}

// stop ends the loop and returns when it is gone.
func (p *poller) stop() error {
	err := p.epoll.File.SetReadDeadline(time.Unix(1, 0))
	p.done.Wait()
	return errors.Join(err, p.epoll.File.Close())
}
