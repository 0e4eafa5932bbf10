package tlsparams

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"
)

// ForHost returns a copy of a client's configuration for one server: host, unless config has a ServerName. It verifies the name
// as Java does: a certificate without DNS names is checked by its common name, which crypto/tls ignores.
func ForHost(config *tls.Config, host string) *tls.Config {
	c := config.Clone()
	if c.ServerName == "" {
		c.ServerName = host
	}
	if _, err := netip.ParseAddr(c.ServerName); err == nil || c.InsecureSkipVerify {
		return c // Java never compares an IP address with the common name
	}
	c.InsecureSkipVerify = true //nolint:gosec // VerifyConnection checks the chain and the name
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if err := VerifyChain(s, c.RootCAs); err != nil {
			return err
		}
		leaf := *s.PeerCertificates[0]
		if len(leaf.DNSNames) == 0 && leaf.Subject.CommonName != "" {
			leaf.DNSNames, leaf.Subject.CommonName = []string{leaf.Subject.CommonName}, ""
		}
		if err := leaf.VerifyHostname(c.ServerName); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
		}
		if config.VerifyConnection != nil {
			return config.VerifyConnection(s)
		}
		return nil
	}
	return c
}

// VerifyChain verifies a server's certificate chain against roots, or against the system roots if roots is nil. It does
// not check the host name.
func VerifyChain(s tls.ConnectionState, roots *x509.CertPool) error {
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range s.PeerCertificates[1:] {
		o.Intermediates.AddCert(c)
	}
	if _, err := s.PeerCertificates[0].Verify(o); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
	}
	return nil
}
