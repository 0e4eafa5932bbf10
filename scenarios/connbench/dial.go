package connbench

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/brokerlab/brokerlab/internal/tlsparams"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Dial connects, as [net.Dialer] does.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// TLS is d with TLS on top; config's ServerName, unless set, is the host that is dialed.
func (d Dial) TLS(config *tls.Config) Dial { return tlsparams.WrapDial(d, config) }

// Verify connects to name (host:port) once, at addr, and returns the certificate that was verified as PEM. config is a client's own.
func Verify(ctx context.Context, d Dial, name string, addr netip.AddrPort, config *tls.Config) (pin string, err error) {
	var c *tls.Conn
	err = retryClosed(ctx, func() (err error) {
		raw, err := d(ctx, "tcp", addr.String())
		if err == nil {
			c, err = tlsparams.Handshake(ctx, raw, config, name)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	leaf := c.ConnectionState().PeerCertificates[0]
	_ = c.Close() // nothing was sent but the handshake
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw})), nil
}

// Prepare does [Verify] and [ClientTLS] with one connection. Of several client keys it takes the one that the server asks for.
func Prepare(ctx context.Context, d Dial, name string, addr netip.AddrPort, config *tls.Config) (t fleet.TLS, pin string, err error) {
	config = config.Clone()
	keys, chosen := config.Certificates, config.Certificates
	config.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		for i := range keys {
			if request.SupportsCertificate(&keys[i]) == nil {
				chosen = keys[i:]
				return &keys[i], nil
			}
		}
		return &tls.Certificate{}, nil
	}
	if pin, err = Verify(ctx, d, name, addr, config); err != nil {
		return t, "", fmt.Errorf("verify the certificate of %s: %w", name, err)
	}
	config.Certificates = chosen
	t, err = ClientTLS(config)
	return t, pin, err
}

// ClientTLS is what fleet clients take from a client's TLS configuration: its own certificate and the versions. What the broker is
// verified by is left to [Verify].
func ClientTLS(config *tls.Config) (fleet.TLS, error) {
	t := fleet.TLS{MinVersion: config.MinVersion, MaxVersion: config.MaxVersion}
	if len(config.Certificates) == 0 {
		return t, nil
	}
	own := config.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		return t, fmt.Errorf("encode the client key for the client processes: %w", err)
	}
	for _, der := range own.Certificate {
		t.Certificate += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	t.Key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	return t, nil
}

// Resolve finds the address of name (host:port) that takes connections, IPv4 first.
func Resolve(ctx context.Context, name string) (netip.AddrPort, error) {
	addrs, err := Addresses(ctx, name)
	if err != nil {
		return netip.AddrPort{}, err
	}
	var d net.Dialer
	var errs []error
	for _, a := range addrs {
		c, err := d.DialContext(ctx, "tcp", a.String())
		if err == nil {
			return a, c.Close()
		}
		errs = append(errs, err)
	}
	return netip.AddrPort{}, errors.Join(errs...)
}

// Addresses are those that name (host:port) stands for, IPv4 first.
func Addresses(ctx context.Context, name string) ([]netip.AddrPort, error) {
	host, service, err := net.SplitHostPort(name)
	if err != nil {
		return nil, err
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", service)
	if err != nil {
		return nil, err
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	var v4, v6 []netip.AddrPort
	for _, ip := range ips {
		if ip = ip.Unmap(); ip.Is4() {
			v4 = append(v4, netip.AddrPortFrom(ip, uint16(port)))
		} else {
			v6 = append(v6, netip.AddrPortFrom(ip, uint16(port)))
		}
	}
	return append(v4, v6...), nil
}
