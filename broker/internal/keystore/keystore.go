// Package keystore reads the key and trust stores of Kafka brokers and clients, and builds TLS configurations from them
// and from the other ssl.* properties. It supports JKS, PKCS12 and PEM, the last either as a file or inline in a
// property. Protocols and cipher suites have their Java names.
//
// A store is read completely when it is loaded, and no file stays open. The package does not watch files for changes.
package keystore

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
)

// Store holds the properties of one key store or trust store. The zero value means that no store is configured.
type Store struct {
	// Type is JKS, PKCS12 or PEM, and empty means JKS. As in Java, JKS and PKCS12 each accept a file of the other
	// format.
	Type        string
	Location    string // path of the file; empty for inline PEM
	Password    string // password of a JKS or PKCS12 file; empty if not set
	KeyPassword string // password of the private key; if empty, a JKS or PKCS12 key uses the store's password
	// Key, Chain and Certificates hold inline PEM, from ssl.keystore.key, ssl.keystore.certificate.chain and
	// ssl.truststore.certificates.
	Key          string
	Chain        string
	Certificates string
}

// Error is a problem with a store, or with another ssl.* property.
type Error struct {
	Property string // such as ssl.keystore.location
	Location string // the store's file, if the error is about a file
	Err      error
}

func (e *Error) Error() string {
	if e.Location == "" {
		return fmt.Sprintf("%s: %v", e.Property, e.Err)
	}
	return fmt.Sprintf("%s=%s: %v", e.Property, e.Location, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// propertyError returns an [*Error] about a property, without a file location.
func propertyError(property, format string, args ...any) error {
	return &Error{Property: property, Err: fmt.Errorf(format, args...)}
}

// ErrPassword means that a store or key password is wrong, or that the file is damaged.
var ErrPassword = errors.New("wrong password, or the file is damaged")

// storeReader holds the state of reading one store.
type storeReader struct {
	Store

	// origin holds the property and file that errors and warnings name.
	origin   *Error
	warnings []string
}

// LoadIdentities reads the private keys of a key store, each with its certificate chain. An unusable key in a JKS file
// is skipped with a warning if another key remains. The error is an [*Error].
func LoadIdentities(s Store) (ids []tls.Certificate, warnings []string, err error) {
	if checkErr := s.checkIdentity(); checkErr != nil {
		return nil, nil, checkErr
	}
	r := storeReader{Store: s, origin: &Error{Property: "ssl.keystore.location", Location: s.Location}}
	var content []byte
	if s.Key != "" {
		r.origin.Property = "ssl.keystore.key"
		ids, err = r.identityFromPEM([]byte(s.Key), []byte(s.Chain))
	} else if content, err = s.read("ssl.keystore"); err == nil {
		ids, err = r.parseIdentities(content)
	}
	for _, id := range ids {
		r.warnOfSHA1(id)
	}
	return ids, r.warnings, err
}

// parseIdentities parses the content of a key store file in any supported format. A PEM file holds both the key and the
// chain.
func (r *storeReader) parseIdentities(content []byte) ([]tls.Certificate, error) {
	switch detectFormat(content, r.Type == "PEM") {
	case "PEM":
		return r.identityFromPEM(content, content)
	case "JKS":
		return r.identitiesFromJKS(content)
	default:
		return r.identitiesFromPKCS12(content)
	}
}

// checkIdentity returns an error if no key store is configured, or for a combination of ssl.keystore.* properties that
// Kafka refuses.
func (s Store) checkIdentity() error {
	isPEM := s.Type == "PEM"
	switch {
	case s.Key != "" && !isPEM:
		return propertyError("ssl.keystore.key",
			"an inline private key requires ssl.keystore.type=PEM, not %s", s.typeName())
	case s.Key != "" && s.Chain == "":
		return propertyError("ssl.keystore.key", "the certificate chain (ssl.keystore.certificate.chain) is not set")
	case s.Key != "" && s.Location != "":
		return propertyError("ssl.keystore.key", "both ssl.keystore.location and an inline private key are set")
	case s.Key == "" && s.Chain != "":
		return propertyError("ssl.keystore.certificate.chain", "the private key (ssl.keystore.key) is not set")
	case isPEM && s.Password != "":
		return propertyError("ssl.keystore.password",
			"PEM has no store password, only a key password (ssl.key.password)")
	case s.Key != "":
		return nil
	case s.Location == "" && s.Password != "":
		return propertyError("ssl.keystore.password", "a password is set without a key store (ssl.keystore.location)")
	case s.Location == "":
		return propertyError("ssl.keystore.location", "a key store is required")
	case !isPEM && s.Password == "":
		return propertyError("ssl.keystore.location", "the key store password (ssl.keystore.password) is not set")
	}
	return nil
}

// LoadTrust reads the certificates of a trust store. If no store is configured, it returns a nil pool, which means that
// the system's certificates are trusted. The error is an [*Error].
func LoadTrust(s Store) (pool *x509.CertPool, warnings []string, err error) {
	err = s.checkTrust()
	if err != nil {
		return nil, nil, err
	}
	if s.Location == "" && s.Certificates == "" {
		return nil, nil, nil
	}
	r := storeReader{Store: s, origin: &Error{Property: "ssl.truststore.location", Location: s.Location}}
	content := []byte(s.Certificates)
	if s.Certificates != "" {
		r.origin.Property = "ssl.truststore.certificates"
	} else if content, err = s.read("ssl.truststore"); err != nil {
		return nil, nil, err
	}
	var certs [][]byte
	switch detectFormat(content, s.Type == "PEM") {
	case "PEM":
		certs, err = parsePEMCertificates(content)
	case "JKS":
		certs, err = r.trustedInJKS(content)
	default:
		certs, err = r.trustedInPKCS12(content)
	}
	if err != nil {
		return nil, nil, r.origin.wrap(err)
	}
	pool, err = r.buildTrustPool(certs)
	return pool, r.warnings, err
}

// checkTrust returns an error for the combinations of ssl.truststore.* that Kafka refuses.
func (s Store) checkTrust() error {
	isPEM := s.Type == "PEM"
	switch {
	case s.Certificates != "" && !isPEM:
		return propertyError("ssl.truststore.certificates",
			"inline certificates require ssl.truststore.type=PEM, not %s", s.typeName())
	case s.Certificates != "" && s.Location != "":
		return propertyError("ssl.truststore.certificates",
			"both ssl.truststore.location and inline certificates are set")
	case isPEM && s.Password != "":
		return propertyError("ssl.truststore.password", "PEM has no store password")
	case s.Certificates == "" && s.Location == "" && s.Password != "":
		return propertyError("ssl.truststore.password",
			"a password is set without a trust store (ssl.truststore.location)")
	}
	return nil
}

// typeName returns the store's type, or the default JKS if no type is set.
func (s Store) typeName() string {
	if s.Type == "" {
		return "JKS"
	}
	return s.Type
}

// read checks that the store's type is supported, and returns the content of its file. The prefix, "ssl.keystore" or
// "ssl.truststore", is used to name the property in errors.
func (s Store) read(prefix string) ([]byte, error) {
	if strings.EqualFold(s.Type, "JCEKS") {
		return nil, propertyError(prefix+".type", "JCEKS is not supported. %s", convertToJKSHint(s.Location))
	}
	if s.Type != "PEM" && !strings.EqualFold(s.typeName(), "JKS") && !strings.EqualFold(s.typeName(), "PKCS12") {
		return nil, propertyError(prefix+".type", "%q is not supported: use JKS, PKCS12 or PEM", s.Type)
	}
	content, err := ReadFile(s.Location)
	if err != nil {
		if e, ok := errors.AsType[*os.PathError](err); ok {
			err = e.Err // drop the path, which the returned Error names already
		}
		return nil, &Error{Property: prefix + ".location", Location: s.Location, Err: err}
	}
	return content, nil
}

// maxFileSize limits the file of a store. A bundle of all public CAs has less than 1 MiB.
const maxFileSize = 16 << 20

// ReadFile returns the content of a file with keys or certificates, and refuses one that is too large to be a store.
// The error is an [*os.PathError].
func ReadFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	content, err := textfile.ReadAll(file, maxFileSize)
	if errors.Is(err, textfile.ErrTooLarge) {
		err = fmt.Errorf("%w for a key store or trust store (allowed: up to %d MiB)", err, maxFileSize>>20)
		return nil, &os.PathError{Op: "read", Path: path, Err: err}
	}
	return content, err
}

// detectFormat returns "PEM" if isPEM is set. Otherwise it distinguishes "JKS" from "PKCS12" by the content, as Java
// does.
func detectFormat(content []byte, isPEM bool) string {
	switch {
	case isPEM:
		return "PEM"
	case bytes.HasPrefix(content, []byte{0xfe, 0xed, 0xfe, 0xed}): // the magic number of JKS
		return "JKS"
	}
	return "PKCS12"
}

// wrap returns err as an [*Error] with the property and location of e.
func (e *Error) wrap(err error) error {
	return &Error{Property: e.Property, Location: e.Location, Err: err}
}

// warn records a warning that names the store's property and file.
func (r *storeReader) warn(format string, args ...any) {
	r.warnings = append(r.warnings, r.origin.wrap(fmt.Errorf(format, args...)).Error())
}

// buildTrustPool returns a pool of the given DER certificates. A certificate that Go cannot use, which JDK and system
// bundles can contain, is skipped with a warning. It returns an error for data that is no certificate, or if no
// certificate remains.
func (r *storeReader) buildTrustPool(certs [][]byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	trustedCount := 0
	var skipped []error
	for i, der := range certs {
		cert, err := parseUsableCertificate(der)
		if err == nil {
			pool.AddCert(cert)
			trustedCount++
			continue
		}
		err = fmt.Errorf("certificate %d: %w", i+1, err)
		if errors.Is(err, errNotCertificate) {
			return nil, r.origin.wrap(err)
		}
		skipped = append(skipped, err)
	}
	if trustedCount == 0 {
		return nil, r.origin.wrap(cmp.Or(errors.Join(skipped...), errors.New("no trusted certificate found")))
	}
	for _, err := range skipped {
		r.warn("not trusted: %v", err)
	}
	return pool, nil
}
