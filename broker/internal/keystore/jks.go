package keystore

import (
	"bytes"
	"cmp"
	"crypto/sha1" //nolint:gosec // JKS uses SHA-1
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

// loadJKS reads a JKS file. Without a password it skips the integrity check, as Java does.
func loadJKS(content []byte, password string) (jks.KeyStore, error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	body, err := jksBody(content)
	if err != nil {
		return store, err
	}
	if password == "" { // the library always checks the digest
		content = slices.Concat(body, digestWithoutPassword(body))
	}
	if err := store.Load(bytes.NewReader(content), []byte(password)); err != nil {
		return store, fmt.Errorf("%w (%w)", ErrPassword, err)
	}
	return store, nil
}

// digestWithoutPassword returns the digest that ends a JKS file whose password is empty.
func digestWithoutPassword(body []byte) []byte {
	const salt = "Mighty Aphrodite"                    // fixed by the format
	sum := sha1.Sum(slices.Concat([]byte(salt), body)) //nolint:gosec // the format uses SHA-1
	return sum[:]
}

// identitiesFromJKS returns the private keys with their chains, sorted by alias. An unusable key is skipped with a
// warning. It returns an error if no key remains.
func (r *storeReader) identitiesFromJKS(content []byte) ([]tls.Certificate, error) {
	store, err := loadJKS(content, r.Password)
	if err != nil {
		return nil, r.origin.wrap(err)
	}
	var ids []tls.Certificate
	var skipped []error
	for _, alias := range store.Aliases() {
		if !store.IsPrivateKeyEntry(alias) {
			continue
		}
		if id, err := readJKSKey(store, alias, cmp.Or(r.KeyPassword, r.Password)); err != nil {
			skipped = append(skipped, fmt.Errorf("key %q: %w", alias, err))
		} else {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil, r.origin.wrap(cmp.Or(errors.Join(skipped...), errNoKey))
	}
	for _, err := range skipped {
		r.warn("%v; the key is not used", err)
	}
	return ids, nil
}

// readJKSKey decrypts the private key with the given alias, and returns it with its certificate chain.
func readJKSKey(store jks.KeyStore, alias, password string) (tls.Certificate, error) {
	entry, err := store.GetPrivateKeyEntry(alias, []byte(password))
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%w; is ssl.key.password correct? (%w)", ErrPassword, err)
	}
	key, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
	if err != nil {
		return tls.Certificate{}, withoutASN1Details(explainKey(err))
	}
	ders := make([][]byte, len(entry.CertificateChain))
	for i, c := range entry.CertificateChain {
		ders[i] = c.Content
	}
	chain, err := parseCertificates(ders)
	if err != nil {
		return tls.Certificate{}, err
	}
	return newIdentity(key, chain)
}

// trustedInJKS returns the DER certificates that Java trusts in a JKS file: the trusted certificate entries, and the
// first certificate of each key.
func (r *storeReader) trustedInJKS(content []byte) ([][]byte, error) {
	store, err := loadJKS(content, r.Password)
	if err != nil {
		return nil, err
	}
	var certs [][]byte
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			certs = append(certs, entry.Certificate.Content)
		} else if chain, _ := store.GetPrivateKeyEntryCertificateChain(alias); len(chain) > 0 {
			certs = append(certs, chain[0].Content)
		}
	}
	return certs, nil
}
