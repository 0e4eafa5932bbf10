package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
)

// CheckRenewals applies [CheckRenewal] to whole key stores: each existing certificate must have a valid replacement.
// For a certificate without a valid replacement, the error describes how the first replacement differs. The list of
// replacements must not be empty.
func CheckRenewals(existing, replacements []tls.Certificate, allowDNChange, allowSANChange bool) error {
	for _, old := range existing {
		canReplace := func(candidate tls.Certificate) bool {
			return CheckRenewal(old.Leaf, candidate.Leaf, allowDNChange, allowSANChange) == nil
		}
		if !slices.ContainsFunc(replacements, canReplace) {
			return CheckRenewal(old.Leaf, replacements[0].Leaf, allowDNChange, allowSANChange)
		}
	}
	return nil
}

// CheckRenewal returns an error if a running listener may not switch from its existing certificate to the replacement.
// Unless allowDNChange is set, the subject must be the same, ignoring case. Unless allowSANChange is set, the
// replacement must have all subject alternative names of the existing certificate. The errors have Kafka's wording,
// including the alias "kafka" that Kafka gives to PEM keys.
func CheckRenewal(existing, replacement *x509.Certificate, allowDNChange, allowSANChange bool) error {
	oldDN, newDN := DistinguishedName(existing), DistinguishedName(replacement)
	if !allowDNChange && !strings.EqualFold(oldDN, newDN) {
		return fmt.Errorf("Keystore DistinguishedName does not match:  existing={alias=kafka, DN=%s}, new={alias=kafka, DN=%s}", oldDN, newDN) //nolint:staticcheck // ST1005: the capital letter is part of Kafka's message
	}
	oldNames, newNames := alternativeNames(existing), alternativeNames(replacement)
	isDropped := func(name string) bool { return !slices.Contains(newNames, name) }
	if !allowSANChange && slices.ContainsFunc(oldNames, isDropped) {
		return fmt.Errorf("Keystore SubjectAltNames do not match:  existing={alias=kafka, SAN=%s}, new={alias=kafka, SAN=%s}", formatJavaList(oldNames), formatJavaList(newNames)) //nolint:staticcheck // ST1005: the capital letter is part of Kafka's message
	}
	return nil
}

// alternativeNames returns the email, DNS, URI and IP subject alternative names of a certificate, each in Java's form
// "[type, name]".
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
