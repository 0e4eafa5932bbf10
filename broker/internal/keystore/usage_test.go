package keystore_test

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/keystore"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// issue creates a certificate with the given common name. If extensionID is not nil, the certificate has that
// extension, with extensionDER as its value. If issuer is nil, the certificate is a self-signed CA.
func issue(t *testing.T, commonName string, issuer *tls.Certificate, extensionID asn1.ObjectIdentifier, extensionDER string) tls.Certificate {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: commonName}, IsCA: issuer == nil, BasicConstraintsValid: true,
	}
	if extensionID != nil {
		template.ExtraExtensions = []pkix.Extension{{Id: extensionID, Value: []byte(extensionDER)}}
	}
	certificate, err := testenv.IssueCertificate(template, issuer, key)
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

func serverTrusting(t *testing.T, trusted tls.Certificate, clientAuth string) *tls.Config {
	t.Helper()
	config, _, err := keystore.ServerConfig(keystore.Options{
		Identity:   keystore.Store{Type: "PEM", Location: "testdata/server.pem"},
		Trust:      keystore.Store{Type: "PEM", Certificates: testenv.CertificatePEM(trusted.Leaf)},
		ClientAuth: clientAuth,
	})
	if err != nil {
		t.Fatal(err)
	}
	return config
}

// serverHandshake runs one handshake over loopback and returns the server's result.
func serverHandshake(t *testing.T, server, client *tls.Config) (resumed bool, err error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if c, dialErr := tls.Dial("tcp", l.Addr().String(), client); dialErr == nil {
			// read until the server closes, so that the client receives its session ticket
			_, _ = io.Copy(io.Discard, c)
			c.Close()
		}
	}()
	raw, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c := tls.Server(raw, server)
	err = c.Handshake()
	c.Close()
	<-done
	return c.ConnectionState().DidResume, err
}

// clientWithCertificate returns the configuration of a client that presents cert, does not verify the server, and
// caches one session for resumption.
func clientWithCertificate(cert tls.Certificate, maxVersion uint16) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true, ServerName: "localhost", MaxVersion: maxVersion,
		ClientSessionCache: tls.NewLRUClientSessionCache(1),
	}
}

var keyUsage = asn1.ObjectIdentifier{2, 5, 29, 15}

const keyEncipherment = "\x03\x02\x05\x20"

func TestAClientCertificateMustBeMeantForTLSClients(t *testing.T) {
	t.Parallel()
	extended, netscape := asn1.ObjectIdentifier{2, 5, 29, 37}, asn1.ObjectIdentifier{2, 16, 840, 1, 113730, 1, 1}
	const purpose = "\x30\x0a\x06\x08\x2b\x06\x01\x05\x05\x07\x03"
	ca := issue(t, "ca", nil, nil, "")
	for name, c := range map[string]struct {
		id             asn1.ObjectIdentifier
		value, refusal string
	}{
		"no extension":     {nil, "", ""},
		"digitalSignature": {keyUsage, "\x03\x02\x05\xa0", ""},
		"keyEncipherment":  {keyUsage, keyEncipherment, "KeyUsage does not allow digital signatures"},
		"no key usage bit": {keyUsage, "\x03\x01\x00", "KeyUsage does not allow digital signatures"},
		"clientAuth":       {extended, purpose + "\x02", ""},
		"any purpose":      {extended, "\x30\x06\x06\x04\x55\x1d\x25\x00", ""},
		"serverAuth":       {extended, purpose + "\x01", "key usage"},
		"no purpose":       {extended, "\x30\x00", "Extended key usage does not permit"},
		"Netscape client":  {netscape, "\x03\x02\x07\x80", ""},
		"Netscape server":  {netscape, "\x03\x02\x06\x40", "Netscape cert type does not permit"},
	} {
		cert := issue(t, name, &ca, c.id, c.value)
		for _, clientAuth := range []string{"required", "requested"} {
			for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
				_, err := serverHandshake(t, serverTrusting(t, ca, clientAuth), clientWithCertificate(cert, version))
				if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("%s, %s, %s: handshake = %v, want refusal %q", name, clientAuth, tls.VersionName(version), err, c.refusal)
				}
			}
		}
	}
}

func TestTheKeyUsageOfACertificateInTheTrustStoreIsNotChecked(t *testing.T) {
	t.Parallel()
	cert := issue(t, "self", nil, keyUsage, keyEncipherment)
	server, client := serverTrusting(t, cert, "required"), clientWithCertificate(cert, tls.VersionTLS13)
	for _, want := range []bool{false, true} {
		if resumed, err := serverHandshake(t, server, client); err != nil || resumed != want {
			t.Errorf("resumed = %t, %v, want %t, nil", resumed, err, want)
		}
	}
}

func TestKeyUsageIsCheckedWhenASessionIsResumed(t *testing.T) {
	t.Parallel()
	ca := issue(t, "ca", nil, nil, "")
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		server, client := serverTrusting(t, ca, "required"), clientWithCertificate(issue(t, "alice", &ca, keyUsage, keyEncipherment), version)
		server.SetSessionTicketKeys([][32]byte{{1}})
		lenient := server.Clone()
		lenient.VerifyConnection = nil
		for _, want := range []bool{false, true} {
			if resumed, err := serverHandshake(t, lenient, client); err != nil || resumed != want {
				t.Fatalf("without the check: resumed = %t, %v, want %t, nil", resumed, err, want)
			}
		}
		if _, err := serverHandshake(t, server, client); err == nil || !strings.Contains(err.Error(), "KeyUsage") {
			t.Errorf("%s: handshake = %v, want a refusal", tls.VersionName(version), err)
		}
	}
}
