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

// The PKCS12 library has three readers: DecodeChain for one key with any certificates, ToPEM for several keys without
// trusted entries, and DecodeTrustStore for trusted entries alone. Only its error messages reveal which kind of file it
// was given. These constants are parts of those messages.
const (
	pkcs12NoKey       = "private key missing"
	pkcs12SeveralKeys = "expected exactly one key bag"
	pkcs12NoMAC       = "no MAC in data"
	pkcs12NotTrusted  = "not marked as trusted"
	pkcs12NotPFX      = "error reading P12 data"
	// the OID of the attribute with which Java marks a trusted certificate
	pkcs12TrustedMark = "2.16.840.1.113894.746875.1.1"
)

var (
	errNoKey       = errors.New("no private key found")
	errSeveralKeys = errors.New("several keys are read only if all are RSA or EC keys and the file has no trusted entries")
)

func errorContains(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text)
}

// identitiesFromPKCS12 returns the private keys of a PKCS12 file with their chains. It does not support a key password
// that differs from the store's password.
func (r *storeReader) identitiesFromPKCS12(content []byte) ([]tls.Certificate, error) {
	keys, certs, err := r.decodePKCS12(content)
	unsupported, isUnsupported := errors.AsType[unsupportedKeyError](explainKey(err))
	if isUnsupported && !errors.Is(err, errSeveralKeys) { // a JKS file can keep the other keys usable
		return nil, r.origin.wrap(unsupported)
	}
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

// decodePKCS12 returns the private keys and all certificates of a PKCS12 file, in the file's order. It returns an error
// if the file has no key. It first tries the library's reader for a single key, and then its reader for several keys.
func (r *storeReader) decodePKCS12(content []byte) (keys []crypto.PrivateKey, certs []*x509.Certificate, err error) {
	if sizeErr := checkPKCS12Iterations(content); sizeErr != nil {
		return nil, nil, sizeErr
	}
	key, firstCert, otherCerts, err := pkcs12.DecodeChain(content, r.Password)
	if !errorContains(err, pkcs12SeveralKeys) {
		return []crypto.PrivateKey{key}, append([]*x509.Certificate{firstCert}, otherCerts...), err
	}
	blocks, err := pkcs12.ToPEM(content, r.Password) //nolint:staticcheck // ToPEM is deprecated, but no other function reads several keys
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errSeveralKeys, err)
	}
	var ders [][]byte
	for _, b := range blocks {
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
// the first certificate of each key. The file is first read as a pure trust store and, if that fails, as a key store.
// If both attempts fail, the more relevant of the two errors is returned.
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
// which certificate that is. The function therefore relies on the order in which Java writes certificates: a chain
// directly follows its key's certificate, and a CA that is also trusted is written a second time. It warns if the
// file's last certificate is omitted as an issuer, although it might be a trusted entry.
func (r *storeReader) trustedInKeyStore(
	content []byte, keys []crypto.PrivateKey, certs []*x509.Certificate,
) []*x509.Certificate {
	isLeaf := func(c *x509.Certificate) bool {
		return slices.ContainsFunc(keys, func(key crypto.PrivateKey) bool { return keyMatches(key, c) })
	}
	leafIndex := slices.IndexFunc(certs, isLeaf)
	_, err := pkcs12.ToPEM(content, r.Password) //nolint:staticcheck // the deprecated ToPEM is called only because its error reveals a trusted entry
	hasTrustedEntry := errorContains(err, pkcs12TrustedMark)
	if !hasTrustedEntry || leafIndex < 0 {
		return slices.DeleteFunc(certs, func(c *x509.Certificate) bool { return !isLeaf(c) })
	}
	chainEnd := leafIndex + 1
	for chainEnd < len(certs) && !isSelfIssued(certs[chainEnd-1]) && isIssuerOf(certs[chainEnd], certs[chainEnd-1]) {
		chainEnd++
	}
	// All certificates seem to form the key's chain, but the file is known to have a trusted entry. Take the last
	// certificate to be that entry.
	if leafIndex == 0 && chainEnd == len(certs) && chainEnd > 1 {
		chainEnd--
	}
	trusted := slices.Concat(certs[:leafIndex+1], certs[chainEnd:])
	lastInChain := certs[chainEnd-1]
	fileEndsWithIssuer := chainEnd > leafIndex+1 && chainEnd == len(certs)
	if fileEndsWithIssuer && !slices.ContainsFunc(trusted, lastInChain.Equal) {
		r.warn("%s is read as part of the key's chain and is not trusted. If keytool -list shows it as a trustedCertEntry: %s",
			DistinguishedName(lastInChain), convertToJKSHint(r.Location))
	}
	return trusted
}

// explainPKCS12 converts an error of the PKCS12 library to one that names the cause and, where possible, a remedy.
func (r *storeReader) explainPKCS12(content []byte, err error) error {
	const indefiniteSequence = "\x30\x80" // the start of a file in BER, which Java reads and the library does not
	wrongPassword := errors.Is(err, pkcs12.ErrIncorrectPassword)
	cause := strings.ReplaceAll(withoutASN1Details(err).Error(), "pkcs12: ", "")
	_, parseErr := x509.ParseCertificate(content)
	switch {
	case parseErr == nil:
		return fmt.Errorf("the file is a DER certificate, not a store. %s", convertDERHint(r.Location))
	case bytes.Contains(content, []byte("-----BEGIN")):
		return errors.New("the file is PEM: set the store type to PEM")
	case bytes.HasPrefix(content, []byte{0xce, 0xce, 0xce, 0xce}): // the magic number of JCEKS
		return fmt.Errorf("JCEKS is not supported. %s", convertToJKSHint(r.Location))
	case wrongPassword && r.Password == "":
		return errors.New("this PKCS12 file needs its password (ssl.truststore.password), in Kafka too")
	case wrongPassword:
		return ErrPassword
	case errorContains(err, pkcs12NoKey):
		return errNoKey
	case errorContains(err, pkcs12NotPFX) && !bytes.HasPrefix(content, []byte(indefiniteSequence)):
		return errors.New("not a readable JKS or PKCS12 file")
	case r.KeyPassword != "" && r.KeyPassword != r.Password:
		return fmt.Errorf("a PKCS12 key with a password of its own is not supported (%s). %s",
			cause, convertKeyPasswordHint(r.Location))
	}
	return fmt.Errorf("this PKCS12 file is damaged or not supported (%s). %s", cause, convertToJKSHint(r.Location))
}
