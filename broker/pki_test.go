package broker_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// pki is a certificate authority for one test.
type pki struct {
	ca   tls.Certificate
	pool *x509.CertPool
}

func newPKI(t *testing.T) *pki {
	t.Helper()
	p := &pki{ca: testenv.Certificate(t, testenv.CATemplate("test CA"), nil), pool: x509.NewCertPool()}
	p.pool.AddCert(p.ca.Leaf)
	return p
}

// issue creates a certificate for name that is valid for localhost, 127.0.0.1 and ::1.
func (p *pki) issue(t *testing.T, name pkix.Name) tls.Certificate {
	t.Helper()
	certificate := testenv.Certificate(t, &x509.Certificate{
		Subject: name, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames:    []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}, &p.ca)
	certificate.Leaf = nil // it is optional, so the broker must work without it
	return certificate
}

// server returns a listener's TLS configuration. Clients may present a certificate from the same CA.
func (p *pki) server(t *testing.T) *tls.Config {
	t.Helper()
	return &tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{p.issue(t, pkix.Name{CommonName: "broker"})},
		ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: p.pool,
	}
}

// client returns a client's TLS configuration, with one certificate for each name.
func (p *pki) client(t *testing.T, names ...pkix.Name) *tls.Config {
	t.Helper()
	c := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: p.pool}
	for i := range names {
		c.Certificates = append(c.Certificates, p.issue(t, names[i]))
	}
	return c
}
