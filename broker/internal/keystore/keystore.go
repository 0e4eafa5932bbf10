// Package keystore reads the key stores that Kafka brokers and clients are
// configured with (JKS, PKCS12, PEM as file or in the property itself) and
// makes TLS configurations of them, under the names that Java uses.
//
// A store is read whole and at once: what comes back holds no file. Nothing
// here watches a file for changes.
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
)

// Store is what the properties say about one key or trust store. The zero
// value is none.
type Store struct {
	// Type is JKS, PKCS12 or PEM; "" is JKS. As in Java, a file that is really
	// of the other one of JKS and PKCS12 is read all the same.
	Type        string
	Location    string // path of the file; "" when the PEM is inline
	Password    string // of a JKS or PKCS12 file; "" is not specified
	KeyPassword string // of the private key; "" is that of the store, or none
	// Key, Chain and Certificates are inline PEM: ssl.keystore.key,
	// ssl.keystore.certificate.chain and ssl.truststore.certificates.
	Key          string
	Chain        string
	Certificates string
}

// Error is a problem with a store, or with another ssl.* property.
type Error struct {
	Property string // such as ssl.keystore.location
	Location string // the file, if it is about one
	Err      error
}

func (e *Error) Error() string {
	if e.Location == "" {
		return fmt.Sprintf("%s: %v", e.Property, e.Err)
	}
	return fmt.Sprintf("%s=%s: %v", e.Property, e.Location, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

func problem(property, format string, args ...any) error {
	return &Error{Property: property, Err: fmt.Errorf(format, args...)}
}

// ErrPassword is a store or key password that does not fit.
var ErrPassword = errors.New("wrong password, or the file is damaged")

// reading is one store while it is read.
// reading is one store while it is read.
type reading struct {
	Store

	where    *Error
	warnings []string
}

// LoadIdentities reads every private key of a key store with its chain. The error is an [*Error].
func LoadIdentities(s Store) (ids []tls.Certificate, warnings []string, err error) {
	if refused := s.checkIdentity(); refused != nil {
		return nil, nil, refused
	}
	r := reading{Store: s, where: &Error{Property: "ssl.keystore.location", Location: s.Location}}
	var content []byte
	if s.Key != "" {
		r.where.Property = "ssl.keystore.key"
		ids, err = r.identityFromPEM([]byte(s.Key), []byte(s.Chain))
	} else if content, err = s.read("ssl.keystore"); err == nil {
		ids, err = r.identities(content)
	}
	for _, id := range ids {
		r.warnOfSHA1(id)
	}
	return ids, r.warnings, err
}

func (r *reading) identities(content []byte) ([]tls.Certificate, error) {
	switch kindOf(content, r.Type == "PEM") {
	case "PEM":
		return r.identityFromPEM(content, content)
	case "JKS":
		return r.identitiesFromJKS(content)
	default:
		return r.identitiesFromPKCS12(content)
	}
}

// checkIdentity refuses the combinations of ssl.keystore.* that Kafka refuses.
func (s Store) checkIdentity() error {
	isPEM := s.Type == "PEM"
	switch {
	case s.Key != "" && !isPEM:
		return problem("ssl.keystore.key", "an inline private key requires ssl.keystore.type=PEM, not %s", s.typeName())
	case s.Key != "" && s.Chain == "":
		return problem("ssl.keystore.key", "the certificate chain (ssl.keystore.certificate.chain) is not set")
	case s.Key != "" && s.Location != "":
		return problem("ssl.keystore.key", "both ssl.keystore.location and an inline private key are set")
	case s.Key == "" && s.Chain != "":
		return problem("ssl.keystore.certificate.chain", "the private key (ssl.keystore.key) is not set")
	case isPEM && s.Password != "":
		return problem("ssl.keystore.password", "PEM has no store password, only a key password (ssl.key.password)")
	case s.Key != "":
		return nil
	case s.Location == "" && s.Password != "":
		return problem("ssl.keystore.password", "a password is set without a key store (ssl.keystore.location)")
	case s.Location == "":
		return problem("ssl.keystore.location", "a key store is required")
	case !isPEM && s.Password == "":
		return problem("ssl.keystore.location", "the key store password (ssl.keystore.password) is not set")
	}
	return nil
}

// LoadTrust reads trusted certificates. A nil pool without an error is a store
// that is not specified: the system's certificates are trusted. The error is
// an [*Error].
func LoadTrust(s Store) (pool *x509.CertPool, warnings []string, err error) {
	if err = s.checkTrust(); err != nil || s.Location == "" && s.Certificates == "" {
		return nil, nil, err
	}
	r := reading{Store: s, where: &Error{Property: "ssl.truststore.location", Location: s.Location}}
	content := []byte(s.Certificates)
	if s.Certificates != "" {
		r.where.Property = "ssl.truststore.certificates"
	} else if content, err = s.read("ssl.truststore"); err != nil {
		return nil, nil, err
	}
	var certs [][]byte
	switch kindOf(content, s.Type == "PEM") {
	case "PEM":
		certs, err = certificates(content)
	case "JKS":
		certs, err = r.trustedInJKS(content)
	default:
		certs, err = r.trustedInPKCS12(content)
	}
	if err != nil {
		return nil, nil, r.where.with(err)
	}
	pool, err = r.trust(certs)
	return pool, r.warnings, err
}

// checkTrust refuses the combinations of ssl.truststore.* that Kafka refuses.
func (s Store) checkTrust() error {
	isPEM := s.Type == "PEM"
	switch {
	case s.Certificates != "" && !isPEM:
		return problem("ssl.truststore.certificates", "inline certificates require ssl.truststore.type=PEM, not %s", s.typeName())
	case s.Certificates != "" && s.Location != "":
		return problem("ssl.truststore.certificates", "both ssl.truststore.location and inline certificates are set")
	case isPEM && s.Password != "":
		return problem("ssl.truststore.password", "PEM has no store password")
	case s.Certificates == "" && s.Location == "" && s.Password != "":
		return problem("ssl.truststore.password", "a password is set without a trust store (ssl.truststore.location)")
	}
	return nil
}

func (s Store) typeName() string {
	if s.Type == "" {
		return "JKS"
	}
	return s.Type
}

// read gives the file's content once the type is known to be one we read.
func (s Store) read(prefix string) ([]byte, error) {
	if strings.EqualFold(s.Type, "JCEKS") {
		return nil, problem(prefix+".type", "JCEKS is not supported. %s", convertToJKS(s.Location))
	}
	if s.Type != "PEM" && !strings.EqualFold(s.typeName(), "JKS") && !strings.EqualFold(s.typeName(), "PKCS12") {
		return nil, problem(prefix+".type", "%q is not supported: use JKS, PKCS12 or PEM", s.Type)
	}
	content, err := os.ReadFile(s.Location)
	if err != nil {
		if e, ok := errors.AsType[*os.PathError](err); ok {
			err = e.Err // the path is said already
		}
		return nil, &Error{Property: prefix + ".location", Location: s.Location, Err: err}
	}
	return content, nil
}

// kindOf tells JKS from PKCS12 by content, as Java does.
func kindOf(content []byte, isPEM bool) string {
	switch {
	case isPEM:
		return "PEM"
	case bytes.HasPrefix(content, []byte{0xfe, 0xed, 0xfe, 0xed}):
		return "JKS"
	}
	return "PKCS12"
}

func (e *Error) with(err error) error {
	return &Error{Property: e.Property, Location: e.Location, Err: err}
}

func (r *reading) warn(format string, args ...any) {
	r.warnings = append(r.warnings, r.where.with(fmt.Errorf(format, args...)).Error())
}

// trust returns the pool of these DER certificates. One with a negative serial number, which JDK and system bundles can hold, is left
// out with a warning unless it is the only one.
func (r *reading) trust(certs [][]byte) (*x509.CertPool, error) {
	pool, trusted := x509.NewCertPool(), 0
	var leftOut []error
	for i, der := range certs {
		cert, err := parseCertificate(der)
		if err == nil {
			pool.AddCert(cert)
			trusted++
			continue
		}
		if err = fmt.Errorf("certificate %d: %w", i+1, err); !errors.Is(err, errNegativeSerial) {
			return nil, r.where.with(err)
		}
		leftOut = append(leftOut, err)
	}
	if trusted == 0 {
		return nil, r.where.with(cmp.Or(errors.Join(leftOut...), errors.New("no trusted certificate found")))
	}
	for _, err := range leftOut {
		r.warn("%v; it is not trusted", err)
	}
	return pool, nil
}
