package admin

import (
	"crypto/x509"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// PrincipalRules map the distinguished names of certificates to principal names, like ssl.principal.mapping.rules. They
// are safe for concurrent use.
type PrincipalRules struct{ mapper *principal.Rules }

// ParsePrincipalRules parses a value of ssl.principal.mapping.rules, such as RULE:^CN=(.*?),.*$/$1/L,DEFAULT. The empty
// string has no rules, so no name can be mapped. Like the broker, it rejects patterns with Java's look-around or
// back-references.
func ParsePrincipalRules(text string) (*PrincipalRules, error) {
	mapper, err := principal.ParseRules(text)
	if err != nil {
		return nil, err
	}
	return &PrincipalRules{mapper}, nil
}

// Map returns the principal name for a distinguished name in RFC 2253 format. It returns an error if no rule matches.
func (r *PrincipalRules) Map(dn string) (string, error) { return r.mapper.Map(dn) }

// Subject returns a certificate's subject as the distinguished name that a broker passes to its mapping rules. It reads
// only cert.RawSubject.
func Subject(cert *x509.Certificate) string { return principal.Subject(cert.RawSubject) }
