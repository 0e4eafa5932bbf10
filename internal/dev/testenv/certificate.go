package testenv

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Certificate is like [IssueCertificate] with a new key, but fails tb on an error.
func Certificate(tb testing.TB, template *x509.Certificate, issuer *tls.Certificate) tls.Certificate {
	tb.Helper()
	certificate, err := IssueCertificate(template, issuer, nil)
	if err != nil {
		tb.Fatal(err)
	}
	return certificate
}

// IssueCertificate creates a certificate from template, and sets its Leaf. It is self-signed if issuer is nil, and has
// a new ECDSA P-256 key if key is nil. Unless the template says otherwise, it has a random serial number, and is valid
// from an hour ago until a day from now.
func IssueCertificate(template *x509.Certificate, issuer *tls.Certificate, key crypto.Signer) (tls.Certificate, error) {
	var err error
	if key == nil {
		if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
			return tls.Certificate{}, err
		}
	}
	filled := *template
	if filled.NotBefore.IsZero() {
		filled.NotBefore = time.Now().Add(-time.Hour)
	}
	if filled.NotAfter.IsZero() {
		filled.NotAfter = time.Now().Add(24 * time.Hour)
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: &filled, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, &filled, issuer.Leaf, key.Public(), issuer.PrivateKey)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

// CATemplate returns the template of a CA's certificate.
func CATemplate(commonName string) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: commonName},
		IsCA:    true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
}

// CertificatePEM encodes a certificate without its key.
func CertificatePEM(certificate *x509.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw}))
}

// KeyPEM encodes the certificate's private key as PKCS #8.
func KeyPEM(tb testing.TB, certificate tls.Certificate) string {
	tb.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	if err != nil {
		tb.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// WriteKeyStore writes the key and the certificate to a temporary PEM key store, and returns its path.
func WriteKeyStore(tb testing.TB, certificate tls.Certificate) string {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "keystore.pem")
	if err := os.WriteFile(path, []byte(KeyPEM(tb, certificate)+CertificatePEM(certificate.Leaf)), 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}
