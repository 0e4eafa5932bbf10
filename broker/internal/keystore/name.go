package keystore

import (
	"crypto/x509"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// DistinguishedName returns the certificate's subject as Kafka prints it: see [principal.Subject].
func DistinguishedName(cert *x509.Certificate) string { return principal.Subject(cert.RawSubject) }
