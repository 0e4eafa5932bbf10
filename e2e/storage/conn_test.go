package storage

import (
	bin "encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const clientID = "storage-test"

// conn sends one request at a time in the version that the request names. It connects when needed and never retries.
type conn struct {
	address     string
	socket      net.Conn
	correlation int32
}

func (c *conn) close() {
	if c.socket != nil {
		c.socket.Close()
		c.socket = nil
	}
}

func (c *conn) send(req kmsg.Request) error {
	if c.socket == nil {
		socket, err := net.Dial("tcp", c.address)
		if err != nil {
			return err
		}
		c.socket = socket
	}
	c.correlation++
	err := c.socket.SetDeadline(time.Now().Add(kit.Timeout))
	if err == nil {
		_, err = c.socket.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, c.correlation))
	}
	if err != nil {
		c.close()
	}
	return err
}

// receive reads the response to req. Its error is the connection's; it panics on a response that is malformed.
func (c *conn) receive(req kmsg.Request) (kmsg.Response, error) {
	var size [4]byte
	_, err := io.ReadFull(c.socket, size[:])
	var frame []byte
	if err == nil {
		frame = make([]byte, bin.BigEndian.Uint32(size[:]))
		_, err = io.ReadFull(c.socket, frame)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	resp, body := req.ResponseKind(), frame[4:]
	if resp.IsFlexible() {
		body = body[1:] // the header's tagged fields: there are none
	}
	if id := int32(bin.BigEndian.Uint32(frame)); id != c.correlation {
		panic(fmt.Sprintf("%s response has correlation id %d, want %d", kmsg.NameForKey(req.Key()), id, c.correlation))
	}
	if err := resp.ReadFrom(body); err != nil {
		panic(fmt.Sprintf("decode %s response: %v", kmsg.NameForKey(req.Key()), err))
	}
	return resp, nil
}

func (c *conn) roundTrip(req kmsg.Request) (kmsg.Response, error) {
	if err := c.send(req); err != nil {
		return nil, err
	}
	return c.receive(req)
}

// ready reports whether the broker at address lists itself and a leader for each partition.
func ready(address string) bool {
	c := conn{address: address}
	defer c.close()
	resp, err := c.roundTrip(&kmsg.MetadataRequest{Version: 12})
	if err != nil {
		return false
	}
	metadata := resp.(*kmsg.MetadataResponse)
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if p.Leader < 0 {
				return false
			}
		}
	}
	return len(metadata.Brokers) == 1
}
