package fleet

import (
	"bytes"
	"crypto/tls"
	"net"
	"net/http/httptest"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

// bufferingConn is a connection whose writes go to the buffer field instead of the network while that field is not nil.
type bufferingConn struct {
	net.Conn
	buffer *bytes.Buffer
}

func (c *bufferingConn) Write(b []byte) (int, error) {
	if c.buffer != nil {
		return c.buffer.Write(b)
	}
	return c.Conn.Write(b)
}

func TestAnIdleTLSClientKeepsABufferOnlyForAnUnfinishedRecord(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate
	web.Close()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			g := NewWithT(t)
			l, err := net.Listen("tcp", "127.0.0.1:0")
			g.Expect(err).NotTo(HaveOccurred())
			defer l.Close()
			f, err := New(0)
			g.Expect(err).NotTo(HaveOccurred())
			defer f.Close()
			group := Group{Count: 1, Target: l.Addr().(*net.TCPAddr).AddrPort(), Protocol: SSL, HelloVersion: -1, TLS: TLS{MaxVersion: version}}
			added := make(chan error, 1)
			go func() { added <- f.Add(t.Context(), Plan{Groups: []Group{group}}) }()
			conn, err := l.Accept()
			g.Expect(err).NotTo(HaveOccurred())
			defer conn.Close()
			wire := &bufferingConn{Conn: conn}
			broker := tls.Server(wire, web.TLS)
			g.Expect(broker.Handshake()).To(Succeed())
			g.Expect(<-added).To(Succeed())
			c := f.allClients()[0]
			buffered := func() int {
				g.Expect(c.acquire(t.Context())).To(Succeed())
				defer c.release()
				g.Expect(c.closed).To(BeFalse(), "%+v", c.record())
				return f.tlsFields.Buffered(c.tls)
			}
			g.Eventually(buffered, time.Minute).Should(BeZero())

			wire.buffer = &bytes.Buffer{}
			g.Expect(broker.Write(make([]byte, 1000))).To(Equal(1000))
			g.Expect(conn.Write(wire.buffer.Next(600))).To(Equal(600))
			g.Eventually(buffered, time.Minute).Should(BeNumerically(">=", 600))
			g.Expect(wire.buffer.WriteTo(conn)).To(BeNumerically(">", 400))
			g.Eventually(buffered, time.Minute).Should(BeZero())

			wire.buffer = nil
			g.Expect(broker.CloseWrite()).To(Succeed()) // close_notify without a FIN
			g.Eventually(c.record, time.Minute).Should(HaveField("Outcome", ClosedByBroker))
		})
	}
}
