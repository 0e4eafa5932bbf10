package network

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// AcceptQueue describes the kernel's queue of established connections that the acceptor has not accepted yet.
type AcceptQueue struct {
	Length  int64 // connections in the queue
	Backlog int64 // the listen backlog; Linux lets the queue grow to Backlog+1 connections
}

// AcceptQueue returns the exact state of a listener's accept queue, or an error for an unknown listener. It needs no
// privileges: for a listening socket, TCP_INFO reports the queue's length in tcpi_unacked and its limit in tcpi_sacked
// (net/ipv4/tcp.c, tcp_get_info).
func (s *Server) AcceptQueue(name string) (AcceptQueue, error) {
	l := s.listenerNamed(name)
	if l == nil {
		return AcceptQueue{}, fmt.Errorf("no listener %s", name)
	}
	var info *unix.TCPInfo
	var err error
	if controlErr := l.raw.Control(func(fd uintptr) {
		info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	}); controlErr != nil {
		err = controlErr
	}
	if err != nil {
		return AcceptQueue{}, fmt.Errorf("read the accept queue of %s from the kernel: %w", name, err)
	}
	return AcceptQueue{Length: int64(info.Unacked), Backlog: int64(info.Sacked)}, nil
}

// listenerNamed returns the listener with the given name, or nil if there is none.
func (s *Server) listenerNamed(name string) *listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.listeners {
		if l.Name == name {
			return l
		}
	}
	return nil
}
