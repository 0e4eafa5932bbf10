package cli

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/internal/tlsparams"
)

// plaintextOptions make a client without TLS report a port that speaks TLS. kgo would read the TLS alert as the length of a response.
func plaintextOptions() []kgo.Opt {
	d := &plaintextDialer{}
	return []kgo.Opt{kgo.WithHooks(d), kgo.Dialer(d.dial)}
}

// plaintextDialer replaces kgo's default dialer. Safe for concurrent use.
type plaintextDialer struct{ timeout atomic.Int64 }

// OnNewClient is called by kgo, which applies its dial timeout only to its default dialer.
func (d *plaintextDialer) OnNewClient(cl *kgo.Client) {
	if timeout, ok := cl.OptValue(kgo.DialTimeout).(time.Duration); ok {
		d.timeout.Store(int64(timeout))
	}
}

func (d *plaintextDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: time.Duration(d.timeout.Load())}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &plaintextConn{Conn: conn, address: address}, nil
}

// plaintextConn fails its first read if that is a TLS alert.
type plaintextConn struct {
	net.Conn

	address string
	checked bool
}

// Read implements [net.Conn].
func (c *plaintextConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.checked && tlsparams.IsAlert(b[:n]) {
		return 0, fmt.Errorf("%s: this port speaks TLS: give --command-config with security.protocol=SSL or SASL_SSL", c.address)
	}
	c.checked = c.checked || n > 0
	return n, err
}
