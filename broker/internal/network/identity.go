package network

import "time"

// Identity holds what is known about the client of a connection. It must not be modified after [Conn.SetIdentity]; set
// a new value instead. Each connection holds one Identity, so strings that many connections share should be interned
// with [unique.Make].
type Identity struct {
	// Type and Name are the two parts of the principal, such as User and alice. Type is "" if there is no principal
	// yet, or if none could be derived.
	Type, Name string
	// Software and SoftwareVersion come from the client's ApiVersions request, and are "" before it.
	Software, SoftwareVersion string
	// ClientID is the latest client ID that the client has sent. A request with a null ID does not change it.
	ClientID string
	// Mechanism is the SASL mechanism, or "" without SASL.
	Mechanism string
	// AuthenticatedAt is the time at which the current session began.
	AuthenticatedAt time.Time
}

// TLSInfo holds the details of a completed TLS handshake.
type TLSInfo struct {
	Version, CipherSuite uint16
	// ServerName is the SNI that the client sent, if any.
	ServerName string
	// Resumed is true if the session was resumed from a ticket.
	Resumed bool
	// Subject, Serial (in decimal) and NotAfter describe the client's certificate. They are empty if the client sent
	// none.
	Subject, Serial string
	NotAfter        time.Time
}
