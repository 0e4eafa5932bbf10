package topology

import (
	"crypto/x509/pkix"

	"github.com/brokerlab/brokerlab/internal/principal"
)

// ParseDN reads a distinguished name in RFC 2253 form, the most specific part first, as Kafka prints the subject of a
// certificate. The result is in the order of a certificate, and each value is a string: it does not tell the string type of a
// #hex value, which the lab's certificates keep.
func ParseDN(text string) (pkix.RDNSequence, error) {
	name, err := principal.ParseDN(text)
	for _, set := range name {
		for i := range set {
			set[i].Value = principal.Text(set[i])
		}
	}
	return name, err
}
