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

// Explain records why the connection is about to fail, for the history and the log. The explanation is kept even if the
// client closes first. A nil f is ignored, and so is any call after an explanation has been recorded. Detail and
// ClaimedName are truncated and copied.
func (c *Conn) Explain(f *protocol.ConnectionFailure) {
	if f == nil {
		return
	}
	c.failure.CompareAndSwap(nil, &protocol.ConnectionFailure{
		Cause: f.Cause, Detail: strings.Clone(protocol.Truncate(f.Detail)),
		ClaimedType: f.ClaimedType, ClaimedName: strings.Clone(protocol.Truncate(f.ClaimedName)),
	})
}

// closeFailure derives the default explanation for a close, or returns nil if there is nothing to add to the reason. A
// PROXY protocol header at the start of the input takes precedence over the reason. closeFailure runs on the loop,
// while the connection still has its buffers.
func (c *Conn) closeFailure(reason Reason, err error) *protocol.ConnectionFailure {
	if version := proxyVersion(c.firstBytes()); version != 0 {
		return &protocol.ConnectionFailure{
			Cause: protocol.CauseProxyHeader,
			Detail: fmt.Sprintf(
				"Kafka does not support the PROXY protocol header (v%d): turn it off in the load balancer", version,
			),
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
		return &protocol.ConnectionFailure{
			Cause:  protocol.CauseUnexpectedTLS,
			Detail: "this listener has no TLS: check the client's security.protocol",
		}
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

// firstBytes returns the first bytes that the client sent. On a TLS listener they are the raw bytes before the
// handshake, and the decrypted bytes after the handshake. It returns nil during the handshake, and once a frame has
// been passed to the handler.
func (c *Conn) firstBytes() []byte {
	switch {
	case c.phase == phaseHello:
		return c.session.bufferedCiphertext()
	case c.phase == phaseOpen && c.frameCount == 0:
		return c.unread()
	}
	return nil
}

// handshakeFailure derives the cause, a detail and the subject of the client's certificate from the error of a TLS
// handshake. crypto/tls has no types for most of its errors, so it matches their texts.
func (s *tlsSession) handshakeFailure(err error) *protocol.ConnectionFailure {
	formatSubject := s.conn.loop.server.options.Subject
	failure := &protocol.ConnectionFailure{Cause: protocol.CauseTLSError, Detail: err.Error()}
	presented := s.tls.ConnectionState().PeerCertificates
	verifyErr, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	alert := s.clientAlert(err)
	switch {
	case unverified:
		presented = verifyErr.UnverifiedCertificates
		failure.Cause, failure.Detail = certificateFailure(verifyErr.Err, presented[0], formatSubject)
	case alert != "":
		failure.Detail = "the client sent the alert: " + alert
		if strings.Contains(alert, "certificate") {
			failure.Cause = protocol.CauseBrokerCertificateRejected
		}
	case strings.HasPrefix(failure.Detail, "tls: client didn't provide a certificate"):
		failure.Cause = protocol.CauseNoCertificate
		failure.Detail = "the client has none, or none from a CA that the broker asked for"
	case strings.HasPrefix(failure.Detail, "tls: client offered only unsupported versions"):
		failure.Cause = protocol.CauseUnsupportedTLSVersion
		failure.Detail = "the client offered no version in ssl.enabled.protocols"
	case strings.HasPrefix(failure.Detail, "tls: no cipher suite"),
		strings.HasPrefix(failure.Detail, "tls: no key exchanges"):
		failure.Cause = protocol.CauseNoCommonCipher
	// crypto/x509 refuses to parse such a certificate, so the failure has no subject.
	case strings.HasSuffix(failure.Detail, "x509: negative serial number"):
		failure.Cause = protocol.CauseNegativeSerial
		failure.Detail = "unlike Kafka, brokerlab refuses a certificate with a negative serial number"
	case strings.Contains(failure.Detail, "client certificate"):
		failure.Cause = protocol.CauseCertificateInvalid
		// Use the inner error, because the outer one may include a long certificate subject that would crowd out the
		// rest.
		if inner := errors.Unwrap(err); inner != nil {
			failure.Detail = inner.Error()
		}
	}
	if len(presented) > 0 {
		failure.ClaimedType, failure.ClaimedName = protocol.ClaimedSubject, formatSubject(presented[0])
	}
	return failure
}

// clientAlert returns the name of the alert with which the client ended the handshake, or "".
func (s *tlsSession) clientAlert(err error) string {
	op, ok := errors.AsType[*net.OpError](err)
	switch {
	case ok && op.Op == "remote error":
		return strings.TrimPrefix(op.Err.Error(), "tls: ")
	case ok && s.handshake.plainAlert != 0:
		return strings.TrimPrefix(s.handshake.plainAlert.Error(), "tls: ")
	}
	return ""
}

// certificateFailure returns the cause and the detail for an error from verifying a client's certificate chain.
func certificateFailure(
	err error, leaf *x509.Certificate, formatSubject func(*x509.Certificate) string,
) (cause, detail string) {
	if invalidErr, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalidErr.Reason == x509.Expired {
		// x509.Expired also covers a certificate that is not valid yet.
		cause = protocol.CauseCertificateNotYetValid
		detail = "valid from " + invalidErr.Cert.NotBefore.UTC().Format(time.RFC3339)
		if time.Now().After(invalidErr.Cert.NotAfter) {
			cause = protocol.CauseCertificateExpired
			detail = "valid until " + invalidErr.Cert.NotAfter.UTC().Format(time.RFC3339)
		}
		if !invalidErr.Cert.Equal(leaf) {
			return protocol.CauseCANotValid, "a CA is " + detail + ": " + formatSubject(invalidErr.Cert)
		}
		return cause, detail
	}
	authorityErr, ok := errors.AsType[x509.UnknownAuthorityError](err)
	if !ok {
		return protocol.CauseCertificateInvalid, err.Error()
	}
	// crypto/x509 also reports an unknown authority if it found the CA but rejected it. The reason is available only as
	// a hint in the error's text.
	issuer := formatSubject(&x509.Certificate{
		Subject: authorityErr.Cert.Issuer, RawSubject: authorityErr.Cert.RawIssuer,
	})
	_, hint, _ := strings.Cut(err.Error(), `(possibly because of "`)
	hint, _, _ = strings.Cut(hint, `" while trying`)
	_, algorithm, insecure := strings.Cut(hint, "insecure algorithm ")
	switch {
	case insecure && strings.Contains(algorithm, "SHA1"):
		return protocol.CauseInsecureSignature, "unlike Kafka, brokerlab refuses SHA-1 signatures (" + algorithm +
			"); issuer " + issuer
	case insecure:
		return protocol.CauseInsecureSignature, "signed with " + algorithm + "; issuer " + issuer
	case hint == "":
		return protocol.CauseUnknownCA, "the truststore lacks the issuer " + issuer
	case strings.Contains(hint, "verification"), strings.Contains(hint, "public key of type"):
		return protocol.CauseUnknownCA, "the signature does not match the key of the issuer " + issuer
	}
	return protocol.CauseCertificateInvalid, hint
}
