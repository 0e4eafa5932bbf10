package protocol

// CloseReasons returns the reasons that a closed connection can have in a DescribeClosedConnections response.
func CloseReasons() []string {
	return []string{
		"client_closed", "client_reset", "idle", "evicted_max_connections", "evicted_max_ssl_connections",
		"per_ip_limit", "per_ip_rate",
		"tls_failed", "plaintext_on_tls", "tls_on_plaintext", "authentication_failed", "session_expired",
		"oversize_frame",
		"malformed_request", "killed", "listener_changed", "principal_not_mappable", "acks0_failed", "refused_full",
		"engine_unavailable", "fenced", "shutdown", "internal_error",
	}
}
