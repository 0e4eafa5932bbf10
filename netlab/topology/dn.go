package topology

import (
	"crypto/x509/pkix"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// ParseDN parses a distinguished name in RFC 2253 form, with the most specific part first, as Kafka prints a
// certificate's subject. The result is in the order used inside a certificate, which is the reverse. Values are returned
// as Go strings, so a #hex value loses its ASN.1 string type.
func ParseDN(text string) (pkix.RDNSequence, error) {
	name, err := principal.ParseDN(text)
	for _, set := range name {
		for i := range set {
			set[i].Value = principal.Text(set[i])
		}
	}
	return name, err
}
