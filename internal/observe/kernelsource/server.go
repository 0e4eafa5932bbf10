package kernelsource

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/netns"
)

// Limits of the server. The timeouts keep a stalled client from holding resources.
const (
	helloTimeout = 10 * time.Second
	writeTimeout = 30 * time.Second
	maxClients   = 4096
)

// Serve counts connections for the brokers that connect to lis with [Dial], each in its own network namespace. It runs
// until ctx is done or lis is closed, and stops all its goroutines before it returns. Only root and this process's user
// may connect.
//
// Serve loads the BPF programs before it accepts the first client. A broker that connects and watches its ports before
// it listens is therefore counted from its first connection. Without privileges, Serve polls the socket tables, and its
// reports state that.
func Serve(ctx context.Context, lis *net.UnixListener, o Options) error {
	h, err := newHub(o)
	if err != nil {
		return err
	}
	s := &server{hub: h, log: o.log(), clientSlots: make(chan struct{}, maxClients)}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(ctx, func() { _ = lis.Close() })
	err = s.accept(ctx, lis)
	if ctx.Err() != nil && errors.Is(err, net.ErrClosed) {
		err = nil
	}
	cancel()
	stop()
	s.clients.Wait()
	return errors.Join(err, h.close())
}

type server struct {
	hub         *hub
	log         *slog.Logger
	clients     sync.WaitGroup
	clientSlots chan struct{}
}

func (s *server) accept(ctx context.Context, lis *net.UnixListener) error {
	for {
		conn, err := lis.AcceptUnix()
		if err != nil {
			return err
		}
		select {
		case s.clientSlots <- struct{}{}:
		default:
			s.log.Warn("too many clients of kernel counts", slog.Int("at_most", maxClients))
			_ = conn.Close()
			continue
		}
		s.clients.Go(func() {
			defer func() { <-s.clientSlots }()
			stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
			defer stop()
			if err := s.serveClient(ctx, conn); err != nil && ctx.Err() == nil {
				s.log.Warn("client of kernel counts", slog.Any("error", err))
			}
			_ = conn.Close()
		})
	}
}

// serveClient handles one client's requests until the client disconnects.
func (s *server) serveClient(ctx context.Context, conn *net.UnixConn) error {
	if err := checkPeerUser(conn); err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Now().Add(helloTimeout))
	file, err := readHello(conn)
	if err != nil {
		return errors.Join(err, writeFrame(conn, response{Version: protocolVersion, Error: err.Error()}))
	}
	ns, err := netns.Open("/proc/self/fd/" + strconv.Itoa(int(file.Fd())))
	err = errors.Join(err, file.Close())
	if err != nil {
		return errors.Join(err, writeFrame(conn, response{Version: protocolVersion, Error: err.Error()}))
	}
	defer ns.Close() //nolint:errcheck // closing the namespace's descriptor loses no data
	v, err := s.hub.newView(ns.Do)
	if err != nil {
		return errors.Join(err, writeFrame(conn, response{Version: protocolVersion, Error: err.Error()}))
	}
	defer v.Close() //nolint:errcheck // closing the view's netlink socket loses no data
	if err := writeFrame(conn, response{Version: protocolVersion}); err != nil {
		return err
	}
	for {
		_ = conn.SetDeadline(time.Time{})
		var req request
		if err := readFrame(conn, maxRequest, &req); err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, unix.ECONNRESET) {
				return nil
			}
			return err
		}
		_ = conn.SetDeadline(time.Now().Add(writeTimeout))
		if err := writeFrame(conn, handleRequest(ctx, v, &req)); err != nil {
			return err
		}
	}
}

// handleRequest runs one request on the client's view. If the operation fails, the response has the error's text and no
// report.
func handleRequest(ctx context.Context, v *view, req *request) response {
	resp := response{Version: protocolVersion}
	var err error
	switch req.Op {
	case opWatch:
		err = v.watch(req.Address, req.Ports)
	case opReport:
		report, reportErr := v.Report(ctx)
		resp.Report, err = &report, reportErr
	case opPeek:
		resp.Report, err = v.hub.peek(ctx, v.netns)
	case opSockets:
		resp.Sockets, err = v.Sockets(ctx, req.Port)
	default:
		err = fmt.Errorf("unknown operation %q", req.Op)
	}
	if err != nil {
		resp.Report = nil
		resp.Error = err.Error()
	}
	return resp
}

// checkPeerUser returns an error unless the peer is root or this process's user. The check matters because this process
// enters any network namespace that a client sends.
func checkPeerUser(conn *net.UnixConn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var peer *unix.Ucred
	var optErr error
	controlErr := raw.Control(func(fd uintptr) {
		peer, optErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err := errors.Join(controlErr, optErr); err != nil {
		return err
	}
	if !slices.Contains([]int{0, os.Geteuid()}, int(peer.Uid)) {
		return fmt.Errorf("user %d may not request kernel counts", peer.Uid)
	}
	return nil
}

// readHello reads the first request and returns the network namespace descriptor that is attached to it.
func readHello(conn *net.UnixConn) (*os.File, error) {
	// The descriptor is attached to the first byte of the frame, so read that byte separately with its control
	// messages.
	const maxDescriptors, descriptorBytes = 4, 4
	firstByte := make([]byte, 1)
	oob := make([]byte, unix.CmsgSpace(maxDescriptors*descriptorBytes))
	n, oobn, flags, _, err := conn.ReadMsgUnix(firstByte, oob)
	if err != nil {
		return nil, err
	}
	files, err := parseDescriptors(oob[:oobn])
	if err != nil {
		return nil, err
	}
	if n != 1 || flags&unix.MSG_CTRUNC != 0 || len(files) != 1 {
		closeAll(files)
		return nil, fmt.Errorf("hello with %d descriptors, want one: a network namespace", len(files))
	}
	var req request
	if err = readFrame(io.MultiReader(bytes.NewReader(firstByte), conn), maxRequest, &req); err == nil {
		switch {
		case req.Version != protocolVersion:
			err = fmt.Errorf("version %d of the protocol, want %d: broker and lab owner are different releases", req.Version, protocolVersion)
		case req.Op != opHello:
			err = fmt.Errorf("first request is %q, want %q", req.Op, opHello)
		default:
			err = checkNetns(files[0])
		}
	}
	if err != nil {
		closeAll(files)
		return nil, err
	}
	return files[0], nil
}

// parseDescriptors returns the descriptors in the SCM_RIGHTS control messages of oob.
func parseDescriptors(oob []byte) ([]*os.File, error) {
	messages, err := unix.ParseSocketControlMessage(oob)
	if err != nil {
		return nil, err
	}
	var files []*os.File
	for i := range messages {
		fds, err := unix.ParseUnixRights(&messages[i])
		if err != nil {
			continue
		}
		for _, fd := range fds {
			files = append(files, os.NewFile(uintptr(fd), "received"))
		}
	}
	return files, nil
}

func closeAll(files []*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// checkNetns returns an error unless f is a network namespace.
func checkNetns(f *os.File) error {
	kind, err := unix.IoctlRetInt(int(f.Fd()), unix.NS_GET_NSTYPE)
	if err != nil || kind != unix.CLONE_NEWNET {
		return errors.New("the file descriptor is not a network namespace")
	}
	return nil
}
