package sockacct

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// One CPU can receive a client's first payload while another still processes the handshake's last packet. A client's
// socket lock keeps the two in order on loopback, so a raw socket sends the ACK.
func TestAHelloThatArrivesWithTheLastACKIsTLS(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 0)
	raw := ns.rawTCPSocket(t)
	const clients = 2000
	for i := range clients {
		fd, err := ns.socket(loopback(port))
		if err != nil {
			t.Fatal(err)
		}
		connectWithDeferredACK(t, fd, loopback(port))
		ack := ackFor(nextSYNACK(t, raw, fd))
		// The delays cover the time that the kernel needs to establish a connection.
		delay := time.Duration(i%100) * 200 * time.Nanosecond
		sendTogether(t, delay,
			func() error { return unix.Sendto(raw, ack, 0, sockaddr(loopback(0))) },
			func() error { return unix.Send(fd, clientHello, 0) })
		conn, err := l.AcceptTCP()
		if err != nil {
			t.Fatal(err)
		}
		// Some kernels find no socket for the second packet of such a pair, and reset the client.
		waitForCounts(t, c, ns, port, fmt.Sprintf("client %d is TLS, %v after its ACK", i, delay), func(p Port) bool {
			return p.TLS == 1 || wasReset(fd)
		})
		closeQuietly(conn)
		closeFD(fd)
		waitForZeroCounts(t, c, ns, port)
	}
	expectNothingLost(t, c)
}

func wasReset(fd int) bool {
	errno, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
	return err == nil && unix.Errno(errno) == unix.ECONNRESET
}

// sendTogether calls first and second on two goroutines, second after the given delay. They spin, because sleeping is
// too imprecise.
func sendTogether(t *testing.T, delay time.Duration, first, second func() error) {
	t.Helper()
	var ready, started atomic.Bool
	result := make(chan error, 1)
	go func() {
		ready.Store(true)
		spinUntil(started.Load)
		result <- first()
	}()
	spinUntil(ready.Load)
	started.Store(true)
	start := time.Now()
	spinUntil(func() bool { return time.Since(start) >= delay })
	if err := second(); err != nil {
		t.Fatal(err)
	}
	if err := <-result; err != nil {
		t.Fatal(err)
	}
}

// spinUntil spins until done returns true, or for a millisecond if no second CPU is free.
func spinUntil(done func() bool) {
	for start := time.Now(); time.Since(start) < time.Millisecond; {
		if done() {
			return
		}
	}
}

// rawTCPSocket opens a socket that sends IPv4 TCP segments, and receives a copy of each packet in the namespace.
func (ns *namespace) rawTCPSocket(t *testing.T) int {
	t.Helper()
	fd := -1
	err := ns.runInside(func() (err error) {
		fd, err = unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeFD(fd) })
	return fd
}

// The layout of headers without options.
const (
	ipHeaderLen  = 20
	tcpHeaderLen = 20

	offsetSourcePort = 0
	offsetDestPort   = 2
	offsetSeq        = 4
	offsetAck        = 8
	offsetHeaderLen  = 12
	offsetFlags      = 13
	offsetWindow     = 14
	offsetChecksum   = 16

	flagSYN = 0x02
	flagACK = 0x10
)

// nextSYNACK returns the TCP header of the next SYN-ACK to the client that the raw socket receives.
func nextSYNACK(t *testing.T, raw, client int) []byte {
	t.Helper()
	local, err := unix.Getsockname(client)
	if err != nil {
		t.Fatal(err)
	}
	port := uint16(local.(*unix.SockaddrInet4).Port)
	packet := make([]byte, ipHeaderLen+tcpHeaderLen)
	for {
		if _, err := unix.Read(raw, packet); err != nil {
			t.Fatal(err)
		}
		header := packet[ipHeaderLen:]
		toClient := binary.BigEndian.Uint16(header[offsetDestPort:]) == port
		if toClient && header[offsetFlags] == flagSYN|flagACK {
			return header
		}
	}
}

// ackFor returns the segment that acknowledges a SYN-ACK from 127.0.0.1 to 127.0.0.1.
func ackFor(synACK []byte) []byte {
	order := binary.BigEndian
	ack := make([]byte, tcpHeaderLen)
	order.PutUint16(ack[offsetSourcePort:], order.Uint16(synACK[offsetDestPort:]))
	order.PutUint16(ack[offsetDestPort:], order.Uint16(synACK[offsetSourcePort:]))
	order.PutUint32(ack[offsetSeq:], order.Uint32(synACK[offsetAck:]))
	order.PutUint32(ack[offsetAck:], order.Uint32(synACK[offsetSeq:])+1)
	ack[offsetHeaderLen] = tcpHeaderLen / 4 << 4
	ack[offsetFlags] = flagACK
	order.PutUint16(ack[offsetWindow:], 1000)

	address := netip.MustParseAddr("127.0.0.1").AsSlice()
	sum := uint32(unix.IPPROTO_TCP + tcpHeaderLen)
	for _, part := range [][]byte{address, address, ack} {
		for i := 0; i < len(part); i += 2 {
			sum += uint32(order.Uint16(part[i:]))
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	order.PutUint16(ack[offsetChecksum:], ^uint16(sum))
	return ack
}
