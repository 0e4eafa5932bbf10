package keystore

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
)

// loadJKS reads a JKS file. Without a password it skips the integrity check, as Java does.
func loadJKS(content []byte, password string) (jks.KeyStore, error) {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	if err := claimsOfJKS(content); err != nil {
		return store, err
	}
	// The library checks the digest after it has read all entries, and has no error value for a mismatch.
	if err := store.Load(bytes.NewReader(content), []byte(password)); err != nil && (password != "" || err.Error() != "got invalid digest") {
		return store, fmt.Errorf("%w (%w)", ErrPassword, err)
	}
	return store, nil
}

// identitiesFromJKS returns the keys in the order of their aliases. One that cannot be used is left out with a warning, unless no
// key remains.
func (r *reading) identitiesFromJKS(content []byte) ([]tls.Certificate, error) {
	store, err := loadJKS(content, r.Password)
	if err != nil {
		return nil, r.where.with(err)
	}
	var ids []tls.Certificate
	var leftOut []error
	for _, alias := range store.Aliases() {
		if !store.IsPrivateKeyEntry(alias) {
			continue
		}
		if id, err := keyOfJKS(store, alias, cmp.Or(r.KeyPassword, r.Password)); err != nil {
			leftOut = append(leftOut, fmt.Errorf("key %q: %w", alias, err))
		} else {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil, r.where.with(cmp.Or(errors.Join(leftOut...), errNoKey))
	}
	for _, err := range leftOut {
		r.warn("%v; the key is not used", err)
	}
	return ids, nil
}

func keyOfJKS(store jks.KeyStore, alias, password string) (tls.Certificate, error) {
	entry, err := store.GetPrivateKeyEntry(alias, []byte(password))
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%w; is ssl.key.password correct? (%w)", ErrPassword, err)
	}
	key, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("use an RSA, EC or Ed25519 key: %w", err)
	}
	ders := make([][]byte, len(entry.CertificateChain))
	for i, c := range entry.CertificateChain {
		ders[i] = c.Content
	}
	chain, err := parseCertificates(ders)
	if err != nil {
		return tls.Certificate{}, err
	}
	return identity(key, chain)
}

// trustedInJKS returns what Java trusts: the trusted certificate entries, and the first certificate of each key.
func (r *reading) trustedInJKS(content []byte) ([][]byte, error) {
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
