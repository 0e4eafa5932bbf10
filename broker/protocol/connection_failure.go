package protocol

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConnectionFailure explains why a connection failed. A broker reports it with the close reasons tls_failed,
// authentication_failed, plaintext_on_tls, tls_on_plaintext and oversize_frame.
type ConnectionFailure struct {
	Cause       string // in snake case, such as certificate_expired or wrong_password; later brokers may add causes
	Detail      string // human-readable text, which may quote the client; "" if there is none
	ClaimedType string // the kind of ClaimedName: "subject" or "user"; "" if the client claimed no name
	// the certificate subject or SASL user name that the client sent; unverified, and not a principal
	ClaimedName string

	UnknownTags kmsg.Tags
}

// The causes of a [ConnectionFailure].
const (
	CauseCertificateExpired        = "certificate_expired"
	CauseCertificateNotYetValid    = "certificate_not_yet_valid"
	CauseCertificateInvalid        = "certificate_invalid" // any other defect, such as a wrong key usage
	CauseInsecureSignature         = "insecure_signature"  // the certificate is signed with SHA-1 or MD5
	CauseNegativeSerial            = "negative_serial"
	CauseUnknownCA                 = "unknown_ca"
	CauseCANotValid                = "ca_not_valid" // a CA in the chain has expired or is not yet valid
	CauseNoCertificate             = "no_certificate"
	CauseNoMappingRule             = "no_mapping_rule"
	CauseBrokerCertificateRejected = "broker_certificate_rejected"
	CauseUnsupportedTLSVersion     = "unsupported_tls_version"
	CauseNoCommonCipher            = "no_common_cipher"
	CauseTLSError                  = "tls_error" // any other TLS failure

	CauseWrongPassword        = "wrong_password"
	CauseUnknownUser          = "unknown_user"
	CauseUnsupportedMechanism = "unsupported_mechanism"
	CauseNoSASLHandshake      = "no_sasl_handshake"
	CauseSASLError            = "sasl_error" // any other SASL failure

	CauseProxyHeader   = "proxy_header"
	CauseNotTLS        = "not_tls"
	CauseFrameTooLarge = "frame_too_large"

	CauseUnexpectedTLS  = "unexpected_tls"  // the client sent TLS to a listener without TLS
	CauseUnexpectedSASL = "unexpected_sasl" // the client began SASL on a listener without SASL
)

// FailureCauses returns the causes that a broker of this version reports.
func FailureCauses() []string {
	return []string{
		CauseCertificateExpired, CauseCertificateNotYetValid, CauseCertificateInvalid, CauseInsecureSignature,
		CauseNegativeSerial,
		CauseUnknownCA, CauseCANotValid, CauseNoCertificate, CauseNoMappingRule, CauseBrokerCertificateRejected,
		CauseUnsupportedTLSVersion, CauseNoCommonCipher, CauseTLSError,
		CauseWrongPassword, CauseUnknownUser, CauseUnsupportedMechanism, CauseNoSASLHandshake, CauseSASLError,
		CauseProxyHeader, CauseNotTLS, CauseFrameTooLarge, CauseUnexpectedTLS, CauseUnexpectedSASL,
	}
}

// The values of [ConnectionFailure.ClaimedType].
const (
	ClaimedSubject = "subject"
	ClaimedUser    = "user"
)

func (v *ConnectionFailure) fields(c *codec) {
	c.string(&v.Cause)
	c.string(&v.Detail)
	c.string(&v.ClaimedType)
	c.string(&v.ClaimedName)
	c.tags(&v.UnknownTags)
}

// Truncate shortens client-supplied text as a broker does for its history of closed connections: text of more than 256
// bytes is cut to that size and gets an ellipsis. Apply it to the names of an open connection before comparing them
// with those of a closed connection.
func Truncate(s string) string {
	const maxBytes = 256
	if len(s) <= maxBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxBytes], "") + "…"
}
