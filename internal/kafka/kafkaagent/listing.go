package kafkaagent

import "net/netip"

// Listing holds the connections of one Kafka process, as the agent reports them. Its strings may come from clients and
// contain control characters.
type Listing struct {
	NodeID       int32  `json:"nodeId"`
	KafkaVersion string `json:"kafkaVersion"` // "" when unknown
	JavaVersion  string `json:"javaVersion"`
	// includes the controller's listeners if the process is both broker and controller
	Listeners []Listener `json:"listeners"`
	Channels  []Channel  `json:"channels"` // the connections, in no particular order

	// Incomplete is set if a network thread changed its table of channels during each of the agent's attempts to copy
	// the table. Channels may then be missing.
	Incomplete bool `json:"incomplete"`
}

// Listener is a listener that accepts connections.
type Listener struct {
	Name       string         `json:"name"`
	Protocol   string         `json:"protocol"`   // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Address    netip.AddrPort `json:"address"`    // where the socket is bound; the address may be unspecified
	Controller bool           `json:"controller"` // the listener belongs to the KRaft controller, not to the broker
}

// Channel is a connection that a network thread serves. A socket that Kafka has not accepted yet, that it throttles, or that
// waits in a network thread's queue has no channel.
type Channel struct {
	ID              string          `json:"id"`     // as in Kafka's logs; its form depends on the version
	Local           netip.AddrPort  `json:"local"`  // from the socket; never IPv4-mapped, no zone
	Remote          netip.AddrPort  `json:"remote"` // likewise
	Listener        string          `json:"listener"`
	Protocol        string          `json:"protocol"`
	State           string          `json:"state"`           // handshaking, authenticating, open, reauthenticating or closing
	Principal       string          `json:"principal"`       // Type:name; "" when there is none or it is unknown
	PrincipalSource PrincipalSource `json:"principalSource"` // "" exactly when Principal is ""
	SoftwareName    string          `json:"softwareName"`    // "" until the client sends it in ApiVersions
	SoftwareVersion string          `json:"softwareVersion"`
	SASLMechanism   string          `json:"saslMechanism"` // "" without SASL or before authentication completes
	TLS             *TLS            `json:"tls"`           // nil without TLS or before the handshake completes
}

// TLS describes a completed TLS handshake. If Kafka uses an SSLEngine other than the JDK's, only Version and Cipher are
// known.
type TLS struct {
	Version      string `json:"version"`      // TLSv1.2, TLSv1.3
	Cipher       string `json:"cipher"`       // IANA name
	ServerName   string `json:"serverName"`   // SNI; "" when the client sent none
	PeerSubject  string `json:"peerSubject"`  // RFC 2253; "" without a client certificate
	PeerSerial   string `json:"peerSerial"`   // the client certificate's serial number, in decimal
	PeerNotAfter int64  `json:"peerNotAfter"` // Unix milliseconds; 0 without a client certificate
}

// PrincipalSource says how a principal was derived.
type PrincipalSource string

// Only FromBuilder is certain to be the principal that Kafka authorizes. The others stand in for a custom principal builder,
// which the agent never calls.
const (
	FromBuilder     PrincipalSource = "principal-builder"
	FromCertificate PrincipalSource = "certificate-subject"
	FromSASLName    PrincipalSource = "sasl-name"
)
