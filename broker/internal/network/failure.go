package network

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Explain records why the connection is about to fail, for the history and the log. It holds even if the client closes
// first. The first call counts, and nil does nothing. The texts are truncated and copied.
func (c *Conn) Explain(f *protocol.ConnectionFailure) {
	if f == nil {
		return
	}
	c.failure.CompareAndSwap(nil, &protocol.ConnectionFailure{
		Cause: f.Cause, Detail: strings.Clone(protocol.Truncate(f.Detail)),
		ClaimedType: f.ClaimedType, ClaimedName: strings.Clone(protocol.Truncate(f.ClaimedName)),
	})
}

// closeFailure is the explanation of a close that nobody has explained, or nil if the reason says it all. It runs on the loop,
// while the connection still has its buffers.
func (c *Conn) closeFailure(reason Reason, err error) *protocol.ConnectionFailure {
	if version := proxyVersion(c.firstBytes()); version != 0 {
		return &protocol.ConnectionFailure{
			Cause:  protocol.CauseProxyHeader,
			Detail: fmt.Sprintf("Kafka does not support the PROXY protocol header (v%d): turn it off in the load balancer", version),
		}
	}
	var cause string
	switch reason {
	case ReasonTLSFailed:
		cause = protocol.CauseTLSError
	case ReasonAuthenticationFailed:
		cause = protocol.CauseSASLError
	case ReasonOversizeFrame:
		cause = protocol.CauseFrameTooLarge
	case ReasonPlaintextOnTLS:
		return &protocol.ConnectionFailure{Cause: protocol.CauseNotTLS, Detail: "check the client's security.protocol"}
	case ReasonTLSOnPlaintext:
		return &protocol.ConnectionFailure{Cause: protocol.CauseUnexpectedTLS, Detail: "this listener has no TLS: check the client's security.protocol"}
	case ReasonPrincipalNotMappable:
		f := &protocol.ConnectionFailure{Cause: protocol.CauseNoMappingRule, Detail: "see ssl.principal.mapping.rules"}
		if info := c.TLS(); info != nil {
			f.ClaimedType, f.ClaimedName = protocol.ClaimedSubject, info.Subject
		}
		return f
	default:
		return nil
	}
	if err == nil {
		return &protocol.ConnectionFailure{Cause: cause}
	}
	return &protocol.ConnectionFailure{Cause: cause, Detail: err.Error()}
}

// firstBytes is the start of the stream, as long as no handshake or handler has taken it.
func (c *Conn) firstBytes() []byte {
	switch {
	case c.phase == phaseHello:
		return c.session.heldBytes()
	case c.phase == phaseOpen && c.frames == 0:
		return c.unread()
	}
	return nil
}

// handshakeFailure explains the error of a TLS handshake. crypto/tls has no types for most of its errors, so their texts are
// matched; a test covers each.
func (s *session) handshakeFailure(err error) *protocol.ConnectionFailure {
	subject := s.conn.loop.server.options.Subject
	f := &protocol.ConnectionFailure{Cause: protocol.CauseTLSError, Detail: err.Error()}
	presented := s.tls.ConnectionState().PeerCertificates
	refused, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	switch alert := s.clientAlert(err); {
	case unverified:
		presented = refused.UnverifiedCertificates
		f.Cause, f.Detail = certificateFailure(refused.Err, presented[0], subject)
	case alert != "":
		f.Detail = "the client sent the alert: " + alert
		if strings.Contains(alert, "certificate") {
			f.Cause = protocol.CauseBrokerCertificateRejected
		}
	case strings.HasPrefix(f.Detail, "tls: client didn't provide a certificate"):
		f.Cause, f.Detail = protocol.CauseNoCertificate, "the client has none, or none from a CA that the broker asked for"
	case strings.HasPrefix(f.Detail, "tls: client offered only unsupported versions"):
		f.Cause, f.Detail = protocol.CauseUnsupportedTLSVersion, "the client offered no version in ssl.enabled.protocols"
	case strings.HasPrefix(f.Detail, "tls: no cipher suite"), strings.HasPrefix(f.Detail, "tls: no key exchanges"):
		f.Cause = protocol.CauseNoCommonCipher
	case strings.HasSuffix(f.Detail, "x509: negative serial number"): // it cannot be parsed, so its subject is unknown
		f.Cause, f.Detail = protocol.CauseNegativeSerial, "unlike Kafka, brokerlab refuses a certificate with a negative serial number"
	case strings.Contains(f.Detail, "client certificate"):
		f.Cause = protocol.CauseCertificateInvalid
		if inner := errors.Unwrap(err); inner != nil { // without the subject, which could fill the detail
			f.Detail = inner.Error()
		}
	}
	if len(presented) > 0 {
		f.ClaimedType, f.ClaimedName = protocol.ClaimedSubject, subject(presented[0])
	}
	return f
}

// clientAlert is the name of the alert with which the client ended the handshake, or "".
func (s *session) clientAlert(err error) string {
	op, ok := errors.AsType[*net.OpError](err)
	switch {
	case ok && op.Op == "remote error":
		return strings.TrimPrefix(op.Err.Error(), "tls: ")
	case ok && s.handshake.plainAlert != 0:
		return strings.TrimPrefix(s.handshake.plainAlert.Error(), "tls: ")
	}
	return ""
}

// certificateFailure is the cause and the detail of an error from verifying a client's certificate chain.
func certificateFailure(err error, leaf *x509.Certificate, subject func(*x509.Certificate) string) (cause, detail string) {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		cause, detail = protocol.CauseCertificateNotYetValid, "valid from "+invalid.Cert.NotBefore.UTC().Format(time.RFC3339)
		if time.Now().After(invalid.Cert.NotAfter) {
			cause, detail = protocol.CauseCertificateExpired, "valid until "+invalid.Cert.NotAfter.UTC().Format(time.RFC3339)
		}
		if !invalid.Cert.Equal(leaf) {
			return protocol.CauseCANotValid, "a CA is " + detail + ": " + subject(invalid.Cert)
		}
		return cause, detail
	}
	unknown, ok := errors.AsType[x509.UnknownAuthorityError](err)
	if !ok {
		return protocol.CauseCertificateInvalid, err.Error()
	}
	// crypto/x509 also reports an unknown authority if it found the CA and rejected it. Only the text says why.
	issuer := subject(&x509.Certificate{Subject: unknown.Cert.Issuer, RawSubject: unknown.Cert.RawIssuer})
	_, hint, _ := strings.Cut(err.Error(), `(possibly because of "`)
	hint, _, _ = strings.Cut(hint, `" while trying`)
	switch _, algorithm, insecure := strings.Cut(hint, "insecure algorithm "); {
	case insecure && strings.Contains(algorithm, "SHA1"):
		return protocol.CauseInsecureSignature, "unlike Kafka, brokerlab refuses SHA-1 signatures (" + algorithm + "); issuer " + issuer
	case insecure:
		return protocol.CauseInsecureSignature, "signed with " + algorithm + "; issuer " + issuer
	case hint == "":
		return protocol.CauseUnknownCA, "the truststore lacks the issuer " + issuer
	case strings.Contains(hint, "verification"), strings.Contains(hint, "public key of type"):
		return protocol.CauseUnknownCA, "the signature does not match the key of the issuer " + issuer
	}
	return protocol.CauseCertificateInvalid, hint
}
