package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
)

// CheckRenewals applies [CheckRenewal] to whole key stores: for each existing key, next must have a certificate that
// may replace it.
func CheckRenewals(existing, next []tls.Certificate, allowDN, allowSAN bool) error {
	for _, old := range existing {
		if !slices.ContainsFunc(next, func(candidate tls.Certificate) bool {
			return CheckRenewal(old.Leaf, candidate.Leaf, allowDN, allowSAN) == nil
		}) {
			return CheckRenewal(old.Leaf, next[0].Leaf, allowDN, allowSAN)
		}
	}
	return nil
}

// CheckRenewal returns an error if a running listener may not replace its existing certificate with next. Unless
// allowDN is set, the subject must be the same, ignoring case. Unless allowSAN is set, next must have all the existing
// alternative names. The errors have Kafka's wording, with the alias that Kafka gives to PEM keys.
func CheckRenewal(existing, next *x509.Certificate, allowDN, allowSAN bool) error {
	if before, after := DistinguishedName(existing), DistinguishedName(next); !allowDN &&
		!strings.EqualFold(before, after) {
		return fmt.Errorf("Keystore DistinguishedName does not match:  existing={alias=kafka, DN=%s}, new={alias=kafka, DN=%s}", before, after) //nolint:staticcheck // Kafka's text
	}
	before, after := alternativeNames(existing), alternativeNames(next)
	if !allowSAN && slices.ContainsFunc(before, func(name string) bool { return !slices.Contains(after, name) }) {
		return fmt.Errorf("Keystore SubjectAltNames do not match:  existing={alias=kafka, SAN=%s}, new={alias=kafka, SAN=%s}", formatJavaList(before), formatJavaList(after)) //nolint:staticcheck // Kafka's text
	}
	return nil
}

// alternativeNames returns a certificate's subject alternative names as Java prints them: "[type, name]".
func alternativeNames(c *x509.Certificate) []string {
	var names []string
	add := func(kind int, name string) { names = append(names, fmt.Sprintf("[%d, %s]", kind, name)) }
	for _, name := range c.EmailAddresses {
		add(nameEmail, name)
	}
	for _, name := range c.DNSNames {
		add(nameDNS, name)
	}
	for _, u := range c.URIs {
		add(nameURI, u.String())
	}
	for _, ip := range c.IPAddresses {
		add(nameIP, ip.String())
	}
	return names
}

// The types of GeneralName in RFC 5280.
const (
	nameEmail = 1
	nameDNS   = 2
	nameURI   = 6
	nameIP    = 7
)

func formatJavaList(names []string) string { return "[" + strings.Join(names, ", ") + "]" }
