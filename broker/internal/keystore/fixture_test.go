package keystore_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// selfSigned returns a self-signed certificate that is in no trust store.
func selfSigned(t *testing.T) tls.Certificate {
	t.Helper()
	return testenv.Certificate(t, &x509.Certificate{Subject: pkix.Name{CommonName: "stranger"}}, nil)
}

// untrustedPEM returns the PEM text of a new self-signed certificate that is in no trust store.
func untrustedPEM(t *testing.T) string {
	t.Helper()
	return testenv.CertificatePEM(selfSigned(t).Leaf)
}
