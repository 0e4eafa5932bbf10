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
)

var errNegativeSerial = errors.New("its serial number is negative, which Kafka accepts and brokerlab does not")

// parseCertificate parses a DER certificate. It returns [errNegativeSerial] if Go refuses it for a negative serial
// number.
func parseCertificate(der []byte) (*x509.Certificate, error) {
	cert, err := x509.ParseCertificate(der)
	// crypto/x509 has no sentinel error for this case, so match the text
	if err != nil && strings.Contains(err.Error(), "negative serial number") {
		return nil, errNegativeSerial
	}
	return cert, err
}

// parseCertificates parses DER certificates. An error names the position of the invalid certificate, counting from 1.
func parseCertificates(ders [][]byte) ([]*x509.Certificate, error) {
	certs := make([]*x509.Certificate, len(ders))
	for i, der := range ders {
		var err error
		if certs[i], err = parseCertificate(der); err != nil {
			return nil, fmt.Errorf("certificate %d: %w", i+1, err)
		}
	}
	return certs, nil
}

// warnOfSHA1 warns of each certificate in a key's chain that is signed with SHA-1, because brokerlab refuses such a
// certificate when a peer presents it. It skips self-issued (root) certificates, whose own signatures are not checked.
func (r *storeReader) warnOfSHA1(identity tls.Certificate) {
	for _, der := range identity.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			continue
		}
		usesSHA1 := c.SignatureAlgorithm == x509.SHA1WithRSA || c.SignatureAlgorithm == x509.ECDSAWithSHA1
		if usesSHA1 && !isSelfIssued(c) {
			r.warn(
				"certificate %s is signed with SHA-1: Kafka accepts it, but brokerlab's broker and clients refuse it",
				DistinguishedName(c),
			)
		}
	}
}

func isSelfIssued(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }

// sortChain returns the certificate that matches the key, followed by its issuers in order, and omits all other
// certificates. If no certificate matches the key, it returns the certificates unchanged.
func sortChain(key crypto.PrivateKey, certs []*x509.Certificate) []*x509.Certificate {
	i := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return keyMatches(key, c) })
	if i < 0 {
		return certs
	}
	chain := []*x509.Certificate{certs[i]}
	certs = slices.Delete(slices.Clone(certs), i, i+1)
	for {
		last := chain[len(chain)-1]
		i := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return isIssuerOf(c, last) })
		if i < 0 || isSelfIssued(last) {
			return chain
		}
		chain = append(chain, certs[i])
		certs = slices.Delete(certs, i, i+1)
	}
}

// isIssuerOf reports whether the issuer certificate signed c. It accepts SHA-1 signatures, because the result is used
// only to find the members of a chain, not to establish trust.
func isIssuerOf(issuer, c *x509.Certificate) bool {
	return bytes.Equal(issuer.RawSubject, c.RawIssuer) &&
		issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

// keyMatches reports whether cert has the public key that belongs to the private key.
func keyMatches(key crypto.PrivateKey, cert *x509.Certificate) bool {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return false
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(cert.PublicKey)
}

// newIdentity combines a private key and its certificate chain. The first certificate must match the key.
func newIdentity(key crypto.PrivateKey, chain []*x509.Certificate) (tls.Certificate, error) {
	if len(chain) == 0 {
		return tls.Certificate{}, errors.New("no certificate found")
	}
	if _, ok := key.(crypto.Signer); !ok {
		return tls.Certificate{}, fmt.Errorf("private keys of type %T are not supported: use RSA, EC or Ed25519", key)
	}
	if !keyMatches(key, chain[0]) {
		return tls.Certificate{}, fmt.Errorf("the first certificate (%s) does not match the private key",
			DistinguishedName(chain[0]))
	}
	c := tls.Certificate{PrivateKey: key, Leaf: chain[0]}
	for _, cert := range chain {
		c.Certificate = append(c.Certificate, cert.Raw)
	}
	return c, nil
}
