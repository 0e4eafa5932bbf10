package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// The OIDs of the extensions that restrict how a certificate may be used.
const (
	oidKeyUsage         = "2.5.29.15"
	oidExtendedKeyUsage = "2.5.29.37"
	oidNetscapeCertType = "2.16.840.1.113730.1.1"
)

// verifyClientUsage refuses a client certificate that Java's EndEntityChecker refuses for a TLS client. crypto/tls
// itself ignores keyUsage and the Netscape certificate type. The function is used as VerifyConnection, which also runs
// when a session is resumed.
func verifyClientUsage(s tls.ConnectionState) error {
	if len(s.PeerCertificates) == 0 {
		return nil
	}
	// Java does not check a certificate that is itself in the trust store.
	if slices.ContainsFunc(s.VerifiedChains, func(chain []*x509.Certificate) bool { return len(chain) == 1 }) {
		return nil
	}
	cert := s.PeerCertificates[0]
	if err := checkClientUsage(cert); err != nil {
		return fmt.Errorf("client certificate %q: %w", DistinguishedName(cert), err)
	}
	return nil
}

// checkClientUsage returns Java's error if a certificate may not be used by a TLS client. An absent extension allows
// every use, and an empty extension allows none.
//
//nolint:staticcheck // ST1005: the capital letters are part of Java's messages
func checkClientUsage(cert *x509.Certificate) error {
	for _, e := range cert.Extensions {
		switch e.Id.String() {
		case oidKeyUsage:
			if cert.KeyUsage&x509.KeyUsageDigitalSignature == 0 {
				return errors.New("KeyUsage does not allow digital signatures")
			}
		case oidExtendedKeyUsage:
			if !slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageClientAuth) &&
				!slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageAny) {
				return errors.New("Extended key usage does not permit use for TLS client authentication")
			}
		case oidNetscapeCertType:
			const sslClient = 0
			var bits asn1.BitString
			if _, err := asn1.Unmarshal(e.Value, &bits); err != nil || bits.At(sslClient) == 0 {
				return errors.New("Netscape cert type does not permit use for SSL client")
			}
		}
	}
	return nil
}
