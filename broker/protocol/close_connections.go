package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CloseConnectionsRequest asks one broker to close the connections that match every filter and, if IDs are given, one
// of the IDs. The caller's connection is closed only if its ID is given.
//
// A request with no filter and no ID is an error unless All is set.
type CloseConnectionsRequest struct {
	Version int16 // request version; only 0 exists

	PrincipalFilter *string // Type:name, exact match
	AddressFilter   *string // an IP address or a CIDR range
	ListenerFilter  *string // listener name, case-insensitive
	ProtocolFilter  *string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, case-insensitive
	SoftwareFilter  *string // software name, exact match

	ConnectionIDs []string // IDs from a connection listing; empty matches any ID
	All           bool     // allows a request without filters or IDs, which closes all other connections
	Most          int32    // maximum number to close, least recently active first; 0: no limit
	ValidateOnly  bool     // only report what would be closed

	UnknownTags kmsg.Tags

	key int16
}

// CloseConnectionsResponse lists the connections that were closed or, with ValidateOnly, would be. The slots of closed
// connections are already free, except for those counted in Pending.
type CloseConnectionsResponse struct {
	Version int16

	ThrottleMillis int32   // throttle time in milliseconds; always 0
	ErrorCode      int16   // Kafka error code; 0: no error
	ErrorMessage   *string // description of the error; nil without one
	NodeID         int32   // ID of the responding broker
	Time           int64   // the broker's clock when it responded, in Unix milliseconds
	Matched        int64   // matching connections, regardless of Most; includes the caller's only if its ID was given
	Spared         bool    // the caller's connection matched a filter and was left open
	Pending        int64   // how many of Connections were still closing when the response was built
	Connections    []CloseConnectionsResponseConnection
	NotFound       []string // IDs that match no open connection or were excluded by a filter

	UnknownTags kmsg.Tags

	key int16
}

// CloseConnectionsResponseConnection describes a connection that was or would be closed, as it was when the broker
// selected it.
type CloseConnectionsResponseConnection struct {
	ConnectionID     string  // unique until the broker restarts
	Principal        string  // Type:name, such as User:alice; "" before authentication
	PrincipalType    string  // the part of Principal before the colon; "" before authentication
	ClientAddress    string  // IP address in Java's notation
	ClientPort       int32   // client port
	ListenerName     string  // listener name in upper case
	SecurityProtocol string  // the listener's protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	SoftwareName     string  // "" until the client sends it in ApiVersions
	SoftwareVersion  string  // "" until the client sends it in ApiVersions
	ClientID         *string // latest client ID that the client has sent; nil if there is none
	ConnectedSince   int64   // Unix milliseconds on the broker's clock
	IdleMillis       int64   // time since the last byte was sent or received

	UnknownTags kmsg.Tags
}

// minClosingConnectionSize is the encoded size of a connection whose fields are all empty.
const minClosingConnectionSize = 4 + 4 + 5 + 2*8 + 1

func (v *CloseConnectionsRequest) fields(c *codec) {
	c.nullableString(&v.PrincipalFilter)
	c.nullableString(&v.AddressFilter)
	c.nullableString(&v.ListenerFilter)
	c.nullableString(&v.ProtocolFilter)
	c.nullableString(&v.SoftwareFilter)
	array(c, &v.ConnectionIDs, 1, stringField)
	c.bool(&v.All)
	c.int32(&v.Most)
	c.bool(&v.ValidateOnly)
	c.tags(&v.UnknownTags)
}

func (v *CloseConnectionsResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	c.nullableString(&v.ErrorMessage)
	c.int32(&v.NodeID)
	c.int64(&v.Time)
	c.int64(&v.Matched)
	c.bool(&v.Spared)
	c.int64(&v.Pending)
	array(c, &v.Connections, minClosingConnectionSize, (*CloseConnectionsResponseConnection).fields)
	array(c, &v.NotFound, 1, stringField)
	c.tags(&v.UnknownTags)
}

func (v *CloseConnectionsResponseConnection) fields(c *codec) {
	c.string(&v.ConnectionID)
	c.string(&v.Principal)
	c.string(&v.PrincipalType)
	c.string(&v.ClientAddress)
	c.int32(&v.ClientPort)
	c.string(&v.ListenerName)
	c.string(&v.SecurityProtocol)
	c.string(&v.SoftwareName)
	c.string(&v.SoftwareVersion)
	c.nullableString(&v.ClientID)
	c.int64(&v.ConnectedSince)
	c.int64(&v.IdleMillis)
	c.tags(&v.UnknownTags)
}

// NewPtrCloseConnectionsRequest returns a request with the default API key. The request closes nothing until a filter,
// ConnectionIDs or All is set.
func NewPtrCloseConnectionsRequest() *CloseConnectionsRequest { return new(CloseConnectionsRequest) }
