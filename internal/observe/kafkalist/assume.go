package kafkalist

import (
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// SourceAssumed is the PrincipalSource of a principal that the user's rules gave in place of a custom principal builder.
const SourceAssumed = "assumed"

// HasStandInPrincipal reports whether the principal is a certificate subject or SASL name in place of the result of a custom
// principal builder.
func (r *Row) HasStandInPrincipal() bool {
	source := kafkaagent.PrincipalSource(r.PrincipalSource)
	return source == kafkaagent.FromCertificate || source == kafkaagent.FromSASLName
}

// Assume maps the certificate subject or SASL name that stands in for the result of a custom principal builder. A client that is known
// to have neither is mapped as ANONYMOUS. A row stays as it is if no rule matches or rules is nil.
func (r *Row) Assume(rules *principal.Rules) {
	name, known := strings.CutPrefix(r.Principal, "User:")
	if r.Principal == "" {
		name, known = "ANONYMOUS", r.SecurityProtocol == "PLAINTEXT" || r.SecurityProtocol == "SSL" && r.TLS != nil && r.TLS.PeerSubject == "" && r.State == "open"
	} else if !r.HasStandInPrincipal() {
		return
	}
	if mapped, err := rules.Map(name); rules != nil && known && err == nil {
		r.Principal, r.PrincipalType, r.PrincipalSource = "User:"+mapped, "User", SourceAssumed
	}
}
