// Package tlsparams names the TLS key types and key exchanges that lab files, flags and benchmark results share. It also runs a
// client's handshake, and recognises a TLS port by its response to plaintext.
package tlsparams

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// DefaultKeyType is the key type of a lab that names none.
const DefaultKeyType = "ecdsa-p256"

func generators() map[string]func() (crypto.Signer, error) {
	ec := func(c elliptic.Curve) func() (crypto.Signer, error) {
		return func() (crypto.Signer, error) { return ecdsa.GenerateKey(c, rand.Reader) }
	}
	rs := func(bits int) func() (crypto.Signer, error) {
		return func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, bits) }
	}
	return map[string]func() (crypto.Signer, error){
		DefaultKeyType: ec(elliptic.P256()), "ecdsa-p384": ec(elliptic.P384()), "rsa-2048": rs(2048), "rsa-3072": rs(3072), "rsa-4096": rs(4096),
	}
}

// groups are the key exchanges by their IANA names in lower case.
func groups() map[string]tls.CurveID {
	return map[string]tls.CurveID{
		"x25519": tls.X25519, "secp256r1": tls.CurveP256, "secp384r1": tls.CurveP384, "x25519mlkem768": tls.X25519MLKEM768,
	}
}

// KeyTypes are the names that [ParseKeyType] accepts.
func KeyTypes() []string { return slices.Sorted(maps.Keys(generators())) }

// KeyExchanges are the names that [ParseKeyExchange] accepts.
func KeyExchanges() []string { return slices.Sorted(maps.Keys(groups())) }

// ParseKeyType returns the name of a key type in lower case.
func ParseKeyType(text string) (string, error) { return parse("key type", text, KeyTypes()) }

// ParseKeyExchange returns the name of a key exchange in lower case.
func ParseKeyExchange(text string) (string, error) {
	return parse("key exchange", text, KeyExchanges())
}

func parse(what, text string, names []string) (string, error) {
	name := strings.ToLower(text)
	if !slices.Contains(names, name) {
		return "", fmt.Errorf("invalid %s %q: want one of %s", what, text, strings.Join(names, ", "))
	}
	return name, nil
}

// GenerateKey creates a private key of one of the [KeyTypes].
func GenerateKey(keyType string) (crypto.Signer, error) {
	name, err := ParseKeyType(keyType)
	if err != nil {
		return nil, err
	}
	return generators()[name]()
}

// Group is the identifier of one of the [KeyExchanges]; 0 for any other name.
func Group(keyExchange string) tls.CurveID { return groups()[keyExchange] }

// KeyTypeOf names the type of a public key, also one that is not among the [KeyTypes].
func KeyTypeOf(key crypto.PublicKey) string {
	switch k := key.(type) {
	case *rsa.PublicKey:
		return "rsa-" + strconv.Itoa(k.N.BitLen())
	case *ecdsa.PublicKey:
		return "ecdsa-p" + strconv.Itoa(k.Params().BitSize)
	case ed25519.PublicKey:
		return "ed25519"
	}
	return "unknown"
}

// KeyExchangeOf names the group of a handshake. It is "none" for 0: the handshake used no group.
func KeyExchangeOf(group tls.CurveID) string {
	if group == 0 {
		return "none"
	}
	for name, id := range groups() {
		if id == group {
			return name
		}
	}
	return strings.ToLower(group.String())
}

// IsAlert reports whether the first bytes from a server start a TLS alert record, which is how a TLS listener responds to plaintext.
// Read as the length of a Kafka response, they would announce over 350 MB.
func IsAlert(first []byte) bool {
	const alert, major, highestMinor = 21, 3, 4
	return len(first) >= 3 && first[0] == alert && first[1] == major && first[2] <= highestMinor
}
