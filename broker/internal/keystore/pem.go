package keystore

import (
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/youmark/pkcs8"
)

// pemBlock is one decoded PEM block.
type pemBlock struct {
	label   string // such as ENCRYPTED PRIVATE KEY
	headers string
	der     []byte
}

// findPEMBlocks returns the PEM blocks whose label ends in the given kind, such as "PRIVATE KEY". It returns an error
// if there are none, or if one has invalid base64. As in Kafka, any white space may separate the markers from the
// content, because a value in a properties file has often lost its line breaks. Text outside the blocks is ignored.
func findPEMBlocks(text []byte, kind string) ([]pemBlock, error) {
	kindPattern := strings.ReplaceAll(kind, " ", `\s+`)
	re := regexp.MustCompile(`-+BEGIN\s+([A-Z0-9 ]*?` + kindPattern +
		`)\s*-+\s+((?:[A-Za-z0-9-]+:[^\r\n]*[\r\n]+)*)\s*([a-zA-Z0-9/+=\s]*?)\s*-+END\s[^-]*-+`)
	var found []pemBlock
	for _, m := range re.FindAllSubmatch(text, -1) {
		label, headers, body := string(m[1]), string(m[2]), string(m[3])
		body = strings.Join(strings.Fields(body), "") // remove all white space
		der, err := base64.StdEncoding.DecodeString(body)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", label, err)
		}
		label = strings.Join(strings.Fields(label), " ")
		found = append(found, pemBlock{label: label, headers: headers, der: der})
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("no PEM block of type %s found", kind)
	}
	return found, nil
}

// parsePEMCertificates returns the certificates of a PEM text as DER.
func parsePEMCertificates(text []byte) ([][]byte, error) {
	found, err := findPEMBlocks(text, "CERTIFICATE")
	certs := make([][]byte, len(found))
	for i, b := range found {
		certs[i] = b.der
	}
	return certs, err
}

// identityFromPEM reads one private key and its certificate chain from PEM, and returns them as a list with one
// element. For a file, both texts are the file's content. For inline PEM, it changes r.origin after reading the key, so
// that later errors and warnings name the chain's property.
func (r *storeReader) identityFromPEM(keyText, chainText []byte) ([]tls.Certificate, error) {
	key, err := parsePEMPrivateKey(keyText, r.KeyPassword)
	if errors.Is(err, errKeyEncryption) {
		err = fmt.Errorf("%w. %s", err, reencryptPEMHint(r.Location))
	}
	if errors.Is(err, ErrPassword) { // the library also reports a wrong password for a key that it cannot parse
		err = cmp.Or(checkFirstCertificateKey(chainText), err)
	}
	if err != nil {
		return nil, r.origin.wrap(withoutASN1Details(explainKey(err)))
	}
	if r.Location == "" {
		r.origin = &Error{Property: "ssl.keystore.certificate.chain"}
	}
	ders, err := parsePEMCertificates(chainText)
	if err != nil {
		return nil, r.origin.wrap(err)
	}
	chain, err := parseCertificates(ders)
	if err != nil {
		return nil, r.origin.wrap(err)
	}
	id, err := newIdentity(key, chain)
	if err != nil {
		return nil, r.origin.wrap(err)
	}
	return []tls.Certificate{id}, nil
}

// checkFirstCertificateKey returns an [unsupportedKeyError] if the first certificate of a PEM text has such a key.
func checkFirstCertificateKey(text []byte) error {
	ders, _ := parsePEMCertificates(text) // the caller has another error to report
	if len(ders) == 0 {
		return nil
	}
	_, err := parseUsableCertificate(ders[0])
	if unsupported, ok := errors.AsType[unsupportedKeyError](err); ok {
		return unsupported
	}
	return nil
}

var errKeyEncryption = errors.New("the key's encryption is not supported")

// decryptKey decrypts and parses the content of an ENCRYPTED PRIVATE KEY block.
func decryptKey(der []byte, password string) (crypto.PrivateKey, error) {
	key, err := pkcs8.ParsePKCS8PrivateKey(der, []byte(password))
	switch {
	case err == nil:
		return key, nil
	// The library has no sentinel errors, so match the text of "only PBES2 supported" and "unsupported cipher".
	case strings.Contains(err.Error(), "supported"):
		return nil, fmt.Errorf("%w (%s)", errKeyEncryption, strings.TrimPrefix(err.Error(), "pkcs8: "))
	}
	return nil, fmt.Errorf("%w: is ssl.key.password correct? (%w)", ErrPassword, withoutASN1Details(err))
}

// parsePEMPrivateKey parses the only private key in a PEM text. It accepts PKCS#8, encrypted or not, and also the older
// unencrypted forms RSA PRIVATE KEY and EC PRIVATE KEY, which Kafka refuses. The password must be set if and only if
// the key is encrypted.
func parsePEMPrivateKey(text []byte, password string) (crypto.PrivateKey, error) {
	found, err := findPEMBlocks(text, "PRIVATE KEY")
	if err != nil {
		return nil, err
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("expected one private key, found %d", len(found))
	}
	block := found[0]
	switch {
	case strings.Contains(block.headers, "ENCRYPTED"):
		return nil, fmt.Errorf("%w (OpenSSL's legacy format)", errKeyEncryption)
	case block.label == "ENCRYPTED PRIVATE KEY" && password == "":
		return nil, errors.New("the key is encrypted: set ssl.key.password")
	case block.label == "ENCRYPTED PRIVATE KEY":
		return decryptKey(block.der, password)
	case password != "":
		return nil, errors.New("ssl.key.password is set, but the key is not encrypted")
	case block.label == "RSA PRIVATE KEY":
		return x509.ParsePKCS1PrivateKey(block.der)
	case block.label == "EC PRIVATE KEY":
		return x509.ParseECPrivateKey(block.der)
	case block.label != "PRIVATE KEY":
		return nil, fmt.Errorf("keys of type %s are not supported: convert the key to PKCS#8", block.label)
	}
	key, err := x509.ParsePKCS8PrivateKey(block.der)
	if err != nil {
		return nil, fmt.Errorf("private key: %w", err)
	}
	return key, nil
}
