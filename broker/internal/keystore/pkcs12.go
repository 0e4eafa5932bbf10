package keystore

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// The PKCS12 library has three readers: for one key with any certificates, for several keys without trusted entries,
// and for trusted entries alone. Only its error messages reveal what a file contains. These constants are parts of
// those messages.
const (
	pkcs12NoKey       = "private key missing"
	pkcs12SeveralKeys = "expected exactly one key bag"
	pkcs12NoMAC       = "no MAC in data"
	pkcs12NotTrusted  = "not marked as trusted"
	pkcs12TrustedMark = "2.16.840.1.113894.746875.1.1" // the attribute of Java's trusted certificate entries
)

var errNoKey = errors.New("no private key found")

func errorContains(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text)
}

func (r *storeReader) identitiesFromPKCS12(content []byte) ([]tls.Certificate, error) {
	keys, certs, err := r.decodePKCS12(content)
	if err != nil {
		return nil, r.origin.wrap(r.explainPKCS12(content, err))
	}
	if r.KeyPassword != "" && r.KeyPassword != r.Password {
		return nil, r.origin.wrap(errors.New("ssl.key.password differs from ssl.keystore.password, which protects the key: remove it"))
	}
	ids := make([]tls.Certificate, len(keys))
	for i, key := range keys {
		if ids[i], err = newIdentity(key, sortChain(key, certs)); err != nil {
			return nil, r.origin.wrap(err)
		}
	}
	return ids, nil
}

// decodePKCS12 returns the keys and all certificates of a file that has a key, in the file's order.
func (r *storeReader) decodePKCS12(content []byte) (keys []crypto.PrivateKey, certs []*x509.Certificate, err error) {
	if sizeErr := checkPKCS12Iterations(content); sizeErr != nil {
		return nil, nil, sizeErr
	}
	key, first, others, err := pkcs12.DecodeChain(content, r.Password)
	if !errorContains(err, pkcs12SeveralKeys) {
		return []crypto.PrivateKey{key}, append([]*x509.Certificate{first}, others...), err
	}
	all, err := pkcs12.ToPEM(content, r.Password) //nolint:staticcheck // the only reader of several keys
	if err != nil {
		return nil, nil, fmt.Errorf(
			"several keys are read only if all are RSA or EC keys and the file has no trusted entries: %w", err,
		)
	}
	var ders [][]byte
	for _, b := range all {
		if b.Type == "CERTIFICATE" {
			ders = append(ders, b.Bytes)
			continue
		}
		if key, err = x509.ParsePKCS1PrivateKey(b.Bytes); err != nil {
			if key, err = x509.ParseECPrivateKey(b.Bytes); err != nil {
				return nil, nil, err
			}
		}
		keys = append(keys, key)
	}
	certs, err = parseCertificates(ders)
	return keys, certs, err
}

// trustedInPKCS12 returns the DER certificates that Java trusts in a PKCS12 file: the trusted certificate entries, and
// the first certificate of each key.
func (r *storeReader) trustedInPKCS12(content []byte) ([][]byte, error) {
	if err := checkPKCS12Iterations(content); err != nil {
		return nil, err
	}
	trusted, err := pkcs12.DecodeTrustStore(content, r.Password)
	if errorContains(err, pkcs12NoMAC) { // Java ignores the password of a file without a MAC, such as the JDK's cacerts
		trusted, err = pkcs12.DecodeTrustStore(content, "")
	}
	if err != nil {
		keys, certs, keysErr := r.decodePKCS12(content)
		switch {
		case keysErr == nil:
			trusted = r.trustedInKeyStore(content, keys, certs)
		case errorContains(err, pkcs12NotTrusted) && errorContains(keysErr, pkcs12NoKey):
			return nil, fmt.Errorf("its certificates are not marked as trusted, so Kafka does not use them either. %s",
				convertToPEMHint(r.Location))
		case errorContains(keysErr, pkcs12NoMAC), errorContains(keysErr, pkcs12NoKey):
			return nil, r.explainPKCS12(content, err)
		default:
			return nil, r.explainPKCS12(content, keysErr)
		}
	}
	ders := make([][]byte, len(trusted))
	for i, c := range trusted {
		ders[i] = c.Raw
	}
	return ders, nil
}

// trustedInKeyStore returns the certificates that Java trusts in a PKCS12 file that also has keys. It omits the issuers
// in a key's chain, which Java does not trust. The library reveals only whether the file has a trusted entry, and not
// which certificate it is. The function therefore relies on Java's order: a chain directly follows its key's
// certificate, and a CA that is also trusted is written a second time.
func (r *storeReader) trustedInKeyStore(
	content []byte, keys []crypto.PrivateKey, certs []*x509.Certificate,
) []*x509.Certificate {
	isLeaf := func(c *x509.Certificate) bool {
		return slices.ContainsFunc(keys, func(key crypto.PrivateKey) bool { return keyMatches(key, c) })
	}
	leaf := slices.IndexFunc(certs, isLeaf)
	if _, err := pkcs12.ToPEM(content, r.Password); !errorContains(err, pkcs12TrustedMark) || leaf < 0 { //nolint:staticcheck // called only to detect a trusted entry
		return slices.DeleteFunc(certs, func(c *x509.Certificate) bool { return !isLeaf(c) })
	}
	end := leaf + 1
	for end < len(certs) && !isSelfIssued(certs[end-1]) && isIssuerOf(certs[end], certs[end-1]) {
		end++
	}
	// all certificates look like one chain, but one is a trusted entry, so it must be the last
	if leaf == 0 && end == len(certs) && end > 1 {
		end--
	}
	trusted := slices.Concat(certs[:leaf+1], certs[end:])
	if top := certs[end-1]; end > leaf+1 && end == len(certs) && !slices.ContainsFunc(trusted, top.Equal) {
		r.warn("%s is read as part of the key's chain and is not trusted. If keytool -list shows it as a trustedCertEntry: %s",
			DistinguishedName(top), convertToJKSHint(r.Location))
	}
	return trusted
}

// explainPKCS12 converts an error of the PKCS12 library to one that names the cause and, where possible, a remedy.
func (r *storeReader) explainPKCS12(content []byte, err error) error {
	const sequence = 0x30 // the first byte of every PKCS12 file
	wrongPassword := errors.Is(err, pkcs12.ErrIncorrectPassword)
	cause := strings.ReplaceAll(err.Error(), "pkcs12: ", "")
	_, parseErr := x509.ParseCertificate(content)
	switch {
	case parseErr == nil:
		return fmt.Errorf("the file is a DER certificate, not a store. %s", convertDERHint(r.Location))
	case bytes.Contains(content, []byte("-----BEGIN")):
		return errors.New("the file is PEM: set the store type to PEM")
	case bytes.HasPrefix(content, []byte{0xce, 0xce, 0xce, 0xce}):
		return fmt.Errorf("JCEKS is not supported. %s", convertToJKSHint(r.Location))
	case wrongPassword && r.Password == "":
		return errors.New("this PKCS12 file needs its password (ssl.truststore.password), in Kafka too")
	case wrongPassword:
		return ErrPassword
	case errorContains(err, pkcs12NoKey):
		return errNoKey
	case !bytes.HasPrefix(content, []byte{sequence}):
		return fmt.Errorf("not a readable JKS or PKCS12 file: %s", cause)
	case r.KeyPassword != "" && r.KeyPassword != r.Password:
		return fmt.Errorf("a PKCS12 key with a password of its own is not supported (%s). %s",
			cause, convertKeyPasswordHint(r.Location))
	}
	return fmt.Errorf("this PKCS12 file is damaged or not supported (%s). %s", cause, convertToJKSHint(r.Location))
}
