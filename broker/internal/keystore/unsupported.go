package keystore

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// Java reads keys and certificates that Go does not. The functions in this file name them.

// unsupportedKeyError is a key whose algorithm Go's TLS lacks. No conversion of its store helps.
type unsupportedKeyError struct{ kind string }

func (e unsupportedKeyError) Error() string {
	return e.kind + " are not supported: use an RSA, EC (P-256, P-384 or P-521) or Ed25519 key"
}

// explainKey returns an [unsupportedKeyError] if Go's error for a key or its certificate means one, and otherwise err.
func explainKey(err error) error {
	if err == nil {
		return nil
	}
	// crypto/x509 has no sentinel errors for these cases, so match the text
	_, oid, isUnknownAlgorithm := strings.Cut(err.Error(), "unknown algorithm: ")
	switch {
	case isUnknownAlgorithm:
		return unsupportedKeyError{keysOfAlgorithm(oid)}
	case errorContains(err, "unknown elliptic curve"), errorContains(err, "unsupported elliptic curve"):
		return unsupportedKeyError{"keys on this elliptic curve"}
	case errorContains(err, "ML-DSA private keys"):
		return unsupportedKeyError{"ML-DSA keys in Java's expanded form"}
	}
	return err
}

// keysOfAlgorithm names the keys of the algorithm with the given OID.
func keysOfAlgorithm(oid string) string {
	switch oid {
	case "1.2.840.10040.4.1":
		return "DSA keys"
	case "1.2.840.113549.1.1.10":
		return "RSASSA-PSS keys"
	case "1.3.101.113":
		return "Ed448 keys"
	}
	return "keys of the algorithm " + oid
}

// certificateOutline holds the first fields of a certificate (RFC 5280). They can be read even if crypto/x509 refuses
// the certificate.
type certificateOutline struct {
	TBS struct {
		Version                                      int `asn1:"optional,explicit,tag:0"`
		Serial, Signature, Issuer, Validity, Subject asn1.RawValue
		PublicKey                                    struct{ Algorithm pkix.AlgorithmIdentifier }
	}
}

var errNotCertificate = errors.New("not an X.509 certificate")

// parseUsableCertificate parses a DER certificate whose public key Go can use. If the data is no certificate at all,
// the error is [errNotCertificate]. Any other error names the subject.
func parseUsableCertificate(der []byte) (*x509.Certificate, error) {
	cert, err := parseCertificate(der)
	if err == nil && cert.PublicKeyAlgorithm != x509.UnknownPublicKeyAlgorithm && cert.PublicKeyAlgorithm != x509.DSA {
		return cert, nil
	}
	var outline certificateOutline
	if _, outlineErr := asn1.Unmarshal(der, &outline); outlineErr != nil {
		return nil, errNotCertificate
	}
	if err == nil {
		err = unsupportedKeyError{keysOfAlgorithm(outline.TBS.PublicKey.Algorithm.Algorithm.String())}
	}
	return nil, fmt.Errorf("%s: %w", principal.Subject(outline.TBS.Subject.FullBytes), explainKey(err))
}

// withoutASN1Details replaces an error of encoding/asn1, which prints Go's structures. The libraries keep only its
// text.
func withoutASN1Details(err error) error {
	if errorContains(err, "asn1: ") {
		return errors.New("invalid ASN.1 data")
	}
	return err
}
