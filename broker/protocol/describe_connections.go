package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeConnectionsRequest asks one broker for a page of its open connections, with all details. A connection must
// match every filter that is not nil.
type DescribeConnectionsRequest struct {
	Version int16 // request version; only 0 exists

	PrincipalFilter *string // Type:name, exact match
	AddressFilter   *string // an IP address or a CIDR range
	ListenerFilter  *string // listener name, case-insensitive
	ProtocolFilter  *string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, case-insensitive
	SoftwareFilter  *string // software name, exact match

	// PageSize is the maximum number of connections per response; 0 is the broker's default. The broker may return
	// fewer.
	PageSize int32
	// Cursor is NextCursor of the previous page, or nil for the first. Paging returns each connection at most once, and
	// exactly once if it stays open throughout.
	Cursor []byte
	// Kernel adds the kernel's data on each socket.
	Kernel bool

	UnknownTags kmsg.Tags

	key int16
}

// DescribeConnectionsResponse is one page of one broker's connections.
type DescribeConnectionsResponse struct {
	Version int16

	ThrottleMillis int32   // throttle time in milliseconds; always 0
	ErrorCode      int16   // Kafka error code; 0: no error
	ErrorMessage   *string // description of the error; nil without one
	NodeID         int32   // ID of the responding broker
	Total          int64   // matching connections on all pages, when this page was built
	NextCursor     []byte  // Cursor for the next page; nil after the last page
	KernelSource   string  // source of the kernel data: "full" (eBPF), "sock_diag" or "off"
	KernelWhy      string  // why kernel data is missing or inexact; otherwise ""
	Connections    []DescribeConnectionsResponseConnection

	UnknownTags kmsg.Tags

	key int16
}

// DescribeConnectionsResponseConnection is one open connection. Times are Unix milliseconds on the broker's clock.
type DescribeConnectionsResponseConnection struct {
	ConnectionID     string  // unique until the broker restarts
	Principal        string  // Type:name, such as User:alice; "" before authentication
	PrincipalType    string  // the part of Principal before the colon; "" before authentication
	ClientAddress    string  // IP address in Java's notation
	ClientPort       int32   // client port
	LocalAddress     string  // the broker address that the client connected to, in Java's notation
	LocalPort        int32   // broker port
	ListenerName     string  // listener name in upper case
	SecurityProtocol string  // the listener's protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	SoftwareName     string  // "" until the client sends it in ApiVersions
	SoftwareVersion  string  // "" until the client sends it in ApiVersions
	ClientID         *string // latest client ID that the client has sent; nil if there is none
	State            string  // handshaking, authenticating, open, reauthenticating or closing; see the State constants
	ConnectedSince   int64   // when the broker accepted the connection
	LastActive       int64   // when the last byte was sent or received
	IdleMillis       int64   // time since LastActive, measured on the broker's clock
	BytesIn          int64   // bytes received from the client; with TLS, the encrypted bytes
	BytesOut         int64   // bytes sent to the client; with TLS, the encrypted bytes
	SocketCookie     uint64  // the kernel's socket ID; 0 if unknown

	TLS    *DescribeConnectionsResponseTLS    // nil without TLS or before the handshake completes
	SASL   *DescribeConnectionsResponseSASL   // nil without SASL or before authentication completes
	Kernel *DescribeConnectionsResponseKernel // nil if not requested or not available

	UnknownTags kmsg.Tags
}

// The states of an open connection.
const (
	StateHandshaking      = "handshaking"      // the TLS handshake is in progress
	StateAuthenticating   = "authenticating"   // the first SASL authentication has not completed
	StateOpen             = "open"             // the broker serves the connection's requests
	StateReauthenticating = "reauthenticating" // SASL re-authentication is in progress
	StateClosing          = "closing"          // the final response is being delayed or sent
)

// DescribeConnectionsResponseTLS is the result of a TLS handshake.
type DescribeConnectionsResponseTLS struct {
	ProtocolVersion string // TLSv1.2 or TLSv1.3
	CipherSuite     string // IANA name
	ServerName      string // server name from the SNI extension; "" if the client sent none
	PeerSubject     string // subject of the client certificate in RFC 2253 format; "" without a certificate
	PeerSerial      string // serial number of the client certificate, in decimal
	PeerNotAfter    int64  // expiry time of the client certificate; 0 without a certificate

	UnknownTags kmsg.Tags
}

// DescribeConnectionsResponseSASL is the result of a SASL authentication.
type DescribeConnectionsResponseSASL struct {
	Mechanism          string // PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512
	AuthenticatedSince int64  // start of the current session; re-authentication resets it

	UnknownTags kmsg.Tags
}

// DescribeConnectionsResponseKernel is the kernel's data on the connection's socket.
type DescribeConnectionsResponseKernel struct {
	State     string // TCP state as ss(8) prints it, such as ESTAB or CLOSE-WAIT
	Protocol  string // detected from the first payload bytes: tls, plaintext, undecided or unknown
	RTTMicros int64  // smoothed round-trip time in microseconds; 0 if not measured
	BytesIn   uint64 // bytes received from the client, as ss(8) shows them
	BytesOut  uint64 // bytes that the client acknowledged

	UnknownTags kmsg.Tags
}

// minDescribedConnectionSize is the encoded size of a connection whose fields are all empty.
const minDescribedConnectionSize = 4 + 4 + 1 + 4 + 4 + 2 + 5*8 + 8 + 3 + 1

func (v *DescribeConnectionsRequest) fields(c *codec) {
	c.nullableString(&v.PrincipalFilter)
	c.nullableString(&v.AddressFilter)
	c.nullableString(&v.ListenerFilter)
	c.nullableString(&v.ProtocolFilter)
	c.nullableString(&v.SoftwareFilter)
	c.int32(&v.PageSize)
	c.nullableBytes(&v.Cursor)
	c.bool(&v.Kernel)
	c.tags(&v.UnknownTags)
}

func (v *DescribeConnectionsResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	c.nullableString(&v.ErrorMessage)
	c.int32(&v.NodeID)
	c.int64(&v.Total)
	c.nullableBytes(&v.NextCursor)
	c.string(&v.KernelSource)
	c.string(&v.KernelWhy)
	array(c, &v.Connections, minDescribedConnectionSize, (*DescribeConnectionsResponseConnection).fields)
	c.tags(&v.UnknownTags)
}

func (v *DescribeConnectionsResponseConnection) fields(c *codec) {
	c.string(&v.ConnectionID)
	c.sharedString(&v.Principal)
	c.sharedString(&v.PrincipalType)
	c.clientAddress(&v.ClientAddress, v.ConnectionID)
	c.int32(&v.ClientPort)
	c.sharedString(&v.LocalAddress)
	c.int32(&v.LocalPort)
	c.sharedString(&v.ListenerName)
	c.sharedString(&v.SecurityProtocol)
	c.sharedString(&v.SoftwareName)
	c.sharedString(&v.SoftwareVersion)
	c.nullableString(&v.ClientID)
	c.sharedString(&v.State)
	c.int64(&v.ConnectedSince)
	c.int64(&v.LastActive)
	c.int64(&v.IdleMillis)
	c.int64(&v.BytesIn)
	c.int64(&v.BytesOut)
	c.uint64(&v.SocketCookie)
	nullable(c, &v.TLS, (*DescribeConnectionsResponseTLS).fields)
	nullable(c, &v.SASL, (*DescribeConnectionsResponseSASL).fields)
	nullable(c, &v.Kernel, (*DescribeConnectionsResponseKernel).fields)
	c.tags(&v.UnknownTags)
}

func (v *DescribeConnectionsResponseTLS) fields(c *codec) {
	c.sharedString(&v.ProtocolVersion)
	c.sharedString(&v.CipherSuite)
	c.sharedString(&v.ServerName)
	c.sharedString(&v.PeerSubject)
	c.string(&v.PeerSerial)
	c.int64(&v.PeerNotAfter)
	c.tags(&v.UnknownTags)
}

func (v *DescribeConnectionsResponseSASL) fields(c *codec) {
	c.sharedString(&v.Mechanism)
	c.int64(&v.AuthenticatedSince)
	c.tags(&v.UnknownTags)
}

func (v *DescribeConnectionsResponseKernel) fields(c *codec) {
	c.sharedString(&v.State)
	c.sharedString(&v.Protocol)
	c.int64(&v.RTTMicros)
	c.uint64(&v.BytesIn)
	c.uint64(&v.BytesOut)
	c.tags(&v.UnknownTags)
}

// NewPtrDescribeConnectionsRequest returns a request for the first page, with no filters and the default API key.
func NewPtrDescribeConnectionsRequest() *DescribeConnectionsRequest {
	return new(DescribeConnectionsRequest)
}
