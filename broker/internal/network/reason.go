package network

// Reason is the reason why a connection was closed. The set is fixed: a new cause gets a new constant, never free text.
// A Reason is a label of the closed-connections metric and an attribute of the log line.
type Reason uint8

// The reasons for closing a connection.
const (
	// ReasonNone is the zero value; no closed connection has it.
	ReasonNone Reason = iota
	// ReasonClientClosed: the client sent FIN, or close_notify over TLS.
	ReasonClientClosed
	// ReasonClientReset: the client sent RST, or the socket failed in another way, for example with a TCP timeout.
	ReasonClientReset
	// ReasonIdle: nothing was sent or received for connections.max.idle.ms.
	ReasonIdle
	// ReasonEvictedConnections: evicted because the broker was above max.connections.
	ReasonEvictedConnections
	// ReasonEvictedSSLConnections: evicted because the broker was above max.ssl.connections.
	ReasonEvictedSSLConnections
	// ReasonPerIPLimit: refused by max.connections.per.ip.
	ReasonPerIPLimit
	// ReasonPerIPRate: refused by the address's connection_creation_rate.
	ReasonPerIPRate
	// ReasonTLSFailed: the handshake failed, or a later TLS record could not be processed.
	ReasonTLSFailed
	// ReasonPlaintextOnTLS: the first bytes on a TLS port were not TLS.
	ReasonPlaintextOnTLS
	// ReasonTLSOnPlaintext: a ClientHello arrived on a port without TLS.
	ReasonTLSOnPlaintext
	// ReasonAuthenticationFailed: SASL authentication failed.
	ReasonAuthenticationFailed
	// ReasonSessionExpired: a request arrived after the SASL session had expired.
	ReasonSessionExpired
	// ReasonOversizeFrame: the size prefix was over the limit.
	ReasonOversizeFrame
	// ReasonMalformedRequest: a request had a negative or zero size, an unreadable header or body, or an unknown API
	// key or version.
	ReasonMalformedRequest
	// ReasonKilled: closed by an operator's request.
	ReasonKilled
	// ReasonListenerChanged: the connection's listener was removed or reconfigured.
	ReasonListenerChanged
	// ReasonPrincipalNotMappable: no principal mapping rule matches the certificate's subject.
	ReasonPrincipalNotMappable
	// ReasonAcksZeroFailed: a Produce with acks=0 failed. Closing is the only way to signal that to the client.
	ReasonAcksZeroFailed
	// ReasonRefusedFull: the socket could not be registered with epoll.
	ReasonRefusedFull
	// ReasonEngineUnavailable: the remote engine or the upstream cluster did not respond.
	ReasonEngineUnavailable
	// ReasonFenced: refused because the broker is fenced from its cluster.
	ReasonFenced
	// ReasonShutdown: the broker stopped.
	ReasonShutdown
	// ReasonInternalError: the broker panicked while it served the connection.
	ReasonInternalError

	reasonCount
)

// String returns the reason in snake case, as metrics and logs show it.
func (r Reason) String() string {
	names := [reasonCount]string{
		ReasonNone:                  "none",
		ReasonClientClosed:          "client_closed",
		ReasonClientReset:           "client_reset",
		ReasonIdle:                  "idle",
		ReasonEvictedConnections:    "evicted_max_connections",
		ReasonEvictedSSLConnections: "evicted_max_ssl_connections",
		ReasonPerIPLimit:            "per_ip_limit",
		ReasonPerIPRate:             "per_ip_rate",
		ReasonTLSFailed:             "tls_failed",
		ReasonPlaintextOnTLS:        "plaintext_on_tls",
		ReasonTLSOnPlaintext:        "tls_on_plaintext",
		ReasonAuthenticationFailed:  "authentication_failed",
		ReasonSessionExpired:        "session_expired",
		ReasonOversizeFrame:         "oversize_frame",
		ReasonMalformedRequest:      "malformed_request",
		ReasonKilled:                "killed",
		ReasonListenerChanged:       "listener_changed",
		ReasonPrincipalNotMappable:  "principal_not_mappable",
		ReasonAcksZeroFailed:        "acks0_failed",
		ReasonRefusedFull:           "refused_full",
		ReasonEngineUnavailable:     "engine_unavailable",
		ReasonFenced:                "fenced",
		ReasonShutdown:              "shutdown",
		ReasonInternalError:         "internal_error",
	}
	if int(r) >= len(names) {
		return "unknown"
	}
	return names[r]
}

// Reasons returns every reason that a closed connection can have, in a fixed order.
func Reasons() []Reason {
	reasons := make([]Reason, 0, reasonCount-1)
	for r := ReasonNone + 1; r < reasonCount; r++ {
		reasons = append(reasons, r)
	}
	return reasons
}

// isFailure reports whether this reason is a failure rather than a routine close. Failures are logged at INFO instead
// of DEBUG.
func (r Reason) isFailure() bool {
	switch r {
	case ReasonClientClosed, ReasonClientReset, ReasonIdle, ReasonShutdown, ReasonSessionExpired:
		return false
	default:
		return true
	}
}

// isClientClose reports whether the client closed or reset the connection. The broker then has no need to send
// close_notify or to call shutdown(2).
func (r Reason) isClientClose() bool { return r == ReasonClientClosed || r == ReasonClientReset }
