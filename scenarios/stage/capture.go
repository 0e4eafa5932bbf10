package stage

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/netns"
)

const (
	// snapLength is the number of bytes recorded per packet: enough for all headers and the start of the payload.
	snapLength = 256
	// captureLimit is the maximum size of a capture in bytes. Later packets are dropped.
	captureLimit = 64 << 20
	// captureBuffer is the size in bytes of the packet socket's receive buffer.
	captureBuffer = 16 << 20
)

// capture records the packets of one network namespace in an unlinked pcap file.
type capture struct {
	socket, file *os.File
	reader       sync.WaitGroup
	stopOnce     sync.Once
	pcap         []byte
	err          error
}

// startCapture records the broker's packets until the spec ends, if [CaptureVariable] is set.
func (s *Stage) startCapture() {
	GinkgoHelper()
	if os.Getenv(CaptureVariable) == "" {
		return
	}
	ns, err := s.node.Netns()
	Expect(err).NotTo(HaveOccurred())
	s.capture, err = newCapture(ns)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(func() error {
		_, err := s.capture.stop()
		return err
	})
}

// newCapture starts recording the packets of all interfaces in ns.
func newCapture(ns *netns.Handle) (*capture, error) {
	c := &capture{}
	err := ns.Do(func() error {
		const allProtocols = unix.ETH_P_ALL<<8 | unix.ETH_P_ALL>>8 // ETH_P_ALL in network byte order
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, allProtocols)
		if err != nil {
			return err
		}
		c.socket = os.NewFile(uintptr(fd), "packets")
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, captureBuffer)
		if errors.Is(err, unix.EPERM) { // SO_RCVBUFFORCE is denied in a user namespace; rmem_max caps SO_RCVBUF
			return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, captureBuffer)
		}
		return err
	})
	if err == nil {
		c.file, err = os.CreateTemp("", "brokerlab-*.pcap")
	}
	if err == nil {
		err = os.Remove(c.file.Name()) // so that a killed process leaves no file behind
	}
	if err != nil {
		if c.socket != nil {
			err = errors.Join(err, c.socket.Close())
		}
		return nil, fmt.Errorf("record packets: %w", err)
	}
	c.reader.Go(func() { c.err = c.writePackets() })
	return c, nil
}

// writePackets writes the pcap header, and then copies packets from the socket to the file until [capture.stop] sets a
// read deadline. It truncates packets to snapLength or before a secret, and drops those beyond captureLimit.
func (c *capture) writePackets() error {
	out := bufio.NewWriter(c.file)
	const magic, ethernet = 0xa1b23c4d, 1 // this magic number selects nanosecond timestamps
	header := binary.LittleEndian.AppendUint32(nil, magic)
	header = binary.LittleEndian.AppendUint16(header, 2) // pcap version 2.4
	header = binary.LittleEndian.AppendUint16(header, 4)
	header = append(header, make([]byte, 8)...) // two reserved fields
	header = binary.LittleEndian.AppendUint32(header, snapLength)
	header = binary.LittleEndian.AppendUint32(header, ethernet)
	if _, err := out.Write(header); err != nil {
		return err
	}
	totalBytes := len(header)
	writePacket := func(packet []byte) error {
		const recordHeaderSize = 16 // bytes: seconds, nanoseconds, captured length and original length
		now := time.Now()
		captured := min(len(cutBeforeSecret(packet)), snapLength)
		totalBytes += recordHeaderSize + captured
		if totalBytes > captureLimit {
			return nil
		}
		header = binary.LittleEndian.AppendUint32(header[:0], uint32(now.Unix()))
		for _, v := range []int{now.Nanosecond(), captured, len(packet)} {
			header = binary.LittleEndian.AppendUint32(header, uint32(v))
		}
		_, err := out.Write(append(header, packet[:captured]...))
		return err
	}
	buffer := make([]byte, 64<<10+snapLength)
	for {
		n, err := c.socket.Read(buffer)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return errors.Join(c.drain(buffer, writePacket), out.Flush())
		}
		if err == nil {
			err = writePacket(buffer[:n])
		}
		if err != nil {
			return errors.Join(err, out.Flush())
		}
	}
}

// drain writes the packets that are still in the socket's buffer. It is needed because a read past the deadline fails
// even if data is available.
func (c *capture) drain(buffer []byte, writePacket func([]byte) error) error {
	raw, err := c.socket.SyscallConn()
	if err != nil {
		return err
	}
	var writeErr error
	err = raw.Control(func(fd uintptr) {
		for drained := 0; drained < captureBuffer && writeErr == nil; {
			n, readErr := unix.Read(int(fd), buffer)
			if readErr != nil {
				return // normally EAGAIN: the socket's buffer is empty
			}
			drained += n
			writeErr = writePacket(buffer[:n])
		}
	})
	return errors.Join(err, writeErr)
}

// stop ends the capture and returns the content of the pcap file. Later calls return the same result.
func (c *capture) stop() ([]byte, error) {
	c.stopOnce.Do(func() {
		deadlineErr := c.socket.SetReadDeadline(time.Unix(1, 0)) // a deadline in the past ends writePackets
		c.reader.Wait()
		pcap, err := io.ReadAll(io.NewSectionReader(c.file, 0, captureLimit))
		c.pcap = pcap
		c.err = errors.Join(c.err, deadlineErr, err, c.socket.Close(), c.file.Close())
	})
	return c.pcap, c.err
}
