package kit

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

// PKI holds the paths of the PEM files of a test CA, and of a broker certificate and a client certificate that it
// signed. UntrustedCA is a second CA that has signed neither. The broker certificate is valid for localhost, 127.0.0.1
// and ::1. The client's subject is CN=carol,O=organization.
type PKI struct {
	CA, UntrustedCA string
	// Server and ClientStore each have the key and the certificate in one file, as Kafka requires of a PEM key store.
	Server, ClientStore string
	// Client and ClientKey are the client's certificate and key in separate files.
	Client, ClientKey string
}

// NewPKI creates the certificates and writes them to dir. The client's subject has the given organization. The
// certificates are valid for one day.
func NewPKI(dir, organization string) (PKI, error) {
	inDir := func(name string) string { return filepath.Join(dir, name) }
	pki := PKI{
		CA: inDir("ca.pem"), UntrustedCA: inDir("stranger.pem"), Server: inDir("server.pem"),
		ClientStore: inDir("client-store.pem"), Client: inDir("client.pem"), ClientKey: inDir("client.key"),
	}
	caTemplate := func(name string) *x509.Certificate {
		return &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		}
	}
	ca, err := issueCertificate(caTemplate(organization), nil)
	if err != nil {
		return pki, err
	}
	untrusted, err := issueCertificate(caTemplate("stranger"), nil)
	if err != nil {
		return pki, err
	}
	server, err := issueCertificate(&x509.Certificate{
		Subject: pkix.Name{CommonName: "broker"}, DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, ca)
	if err != nil {
		return pki, err
	}
	client, err := issueCertificate(&x509.Certificate{
		Subject:  pkix.Name{CommonName: "carol", Organization: []string{organization}},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, ca)
	if err != nil {
		return pki, err
	}
	for path, text := range map[string]string{
		pki.CA: ca.certPEM, pki.UntrustedCA: untrusted.certPEM, pki.Server: server.keyPEM + server.certPEM,
		pki.ClientStore: client.keyPEM + client.certPEM, pki.Client: client.certPEM, pki.ClientKey: client.keyPEM,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return pki, err
		}
	}
	return pki, nil
}

// keyPair holds a certificate and its private key, both parsed and PEM-encoded.
type keyPair struct {
	key             *ecdsa.PrivateKey
	certificate     *x509.Certificate
	keyPEM, certPEM string
}

// issueCertificate creates a key and a certificate from template, signed by issuer. If issuer is nil, the certificate
// is self-signed.
func issueCertificate(template *x509.Certificate, issuer *keyPair) (*keyPair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template.SerialNumber = big.NewInt(time.Now().UnixNano())
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	if issuer == nil {
		issuer = &keyPair{key: key, certificate: template}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.certificate, key.Public(), issuer.key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return &keyPair{key, certificate, encodePEM("PRIVATE KEY", keyDER), encodePEM("CERTIFICATE", der)}, nil
}

func encodePEM(blockType string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der}))
}
