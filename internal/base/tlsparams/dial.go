package tlsparams

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"
)

// Dial connects to host:port, as [net.Dialer.DialContext] does.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// WithTimeout returns a dialer that gives up after a time, as with [net.Dialer.Timeout]. Zero means no timeout.
func WithTimeout(dial Dial, timeout time.Duration) Dial {
	if timeout == 0 {
		return dial
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return dial(ctx, network, address)
	}
}

// WrapDial returns a dialer that connects with the dial function and then runs a TLS [Handshake] for the dialed
// address. It is needed because kgo accepts a dialer or a TLS configuration, but not both.
func WrapDial(dial Dial, config *tls.Config) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		raw, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		c, err := Handshake(ctx, raw, config, address)
		if err != nil {
			return nil, err
		}
		return c, nil
	}
}

// Handshake runs a client's handshake with server, a host or host:port, and verifies it as [ForHost] does. It closes raw if that fails.
func Handshake(ctx context.Context, raw net.Conn, config *tls.Config, server string) (*tls.Conn, error) {
	host, _, err := net.SplitHostPort(server)
	if err != nil {
		host = server
	}
	c := tls.Client(raw, ForHost(config, host))
	if err := c.HandshakeContext(ctx); err != nil {
		_ = raw.Close() // already closed if ctx has ended
		return nil, fmt.Errorf("TLS handshake with %s: %w", server, err)
	}
	return c, nil
}
