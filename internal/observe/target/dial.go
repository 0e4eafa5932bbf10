package target

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
)

// dialOptions replace kgo's dialer. With TLS, it checks the server's name as Java does. Without, it reports a port that speaks TLS:
// kgo would read the alert as the length of a response.
func dialOptions(config *tls.Config) []kgo.Opt {
	d := &dialer{tls: config}
	return []kgo.Opt{kgo.WithHooks(d), kgo.DialTLSConfig(nil), admin.Dialer(d.dial)} // kgo takes only one of the last two
}

// dialer is safe for concurrent use.
type dialer struct {
	tls     *tls.Config // nil for plaintext
	timeout atomic.Int64
}

// OnNewClient is called by kgo, which applies its dial timeout only to its default dialer.
func (d *dialer) OnNewClient(cl *kgo.Client) {
	if timeout, ok := cl.OptValue(kgo.DialTimeout).(time.Duration); ok {
		d.timeout.Store(int64(timeout))
	}
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	tcp := &net.Dialer{Timeout: time.Duration(d.timeout.Load())}
	if d.tls != nil {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		return (&tls.Dialer{NetDialer: tcp, Config: tlsparams.ForHost(d.tls, host)}).DialContext(ctx, network, address)
	}
	conn, err := tcp.DialContext(ctx, network, address)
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
