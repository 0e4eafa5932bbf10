package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeClosedConnectionsRequest asks one broker for recently closed connections. A connection must match every
// filter that is not nil.
type DescribeClosedConnectionsRequest struct {
	Version int16 // request version; only 0 exists

	PrincipalFilter *string // Type:name, exact match
	AddressFilter   *string // an IP address or a CIDR range
	ListenerFilter  *string // listener name, case-insensitive
	ProtocolFilter  *string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, case-insensitive
	SoftwareFilter  *string // software name, exact match
	ReasonFilter    *string // close reason, case-insensitive

	// AfterSequence selects connections closed after this sequence number; 0 selects the whole history. Pass the
	// Sequence of the previous response to get only new entries.
	AfterSequence int64

	UnknownTags kmsg.Tags

	key int16
}

// DescribeClosedConnectionsResponse is one broker's history of closed connections, oldest first.
type DescribeClosedConnectionsResponse struct {
	Version int16

	ThrottleMillis int32   // throttle time in milliseconds; always 0
	ErrorCode      int16   // Kafka error code; 0: no error
	ErrorMessage   *string // description of the error; nil without one
	NodeID         int32   // ID of the responding broker
	Incarnation    int64   // changes when the broker restarts, which resets Sequence
	Sequence       int64   // connections closed since the broker started, regardless of filters
	Capacity       int32   // maximum number of connections in the history
	CompleteSince  int64   // the history is complete after this time, in Unix milliseconds; 0: nothing was dropped
	Time           int64   // the broker's clock when it responded, in Unix milliseconds
	Connections    []DescribeClosedConnectionsResponseConnection

	UnknownTags kmsg.Tags

	key int16
}

// DescribeClosedConnectionsResponseConnection is one closed connection. Times are Unix milliseconds on the broker's
// clock. Client-supplied text may be truncated, and then ends in an ellipsis.
type DescribeClosedConnectionsResponseConnection struct {
	Sequence         int64   // increases by one per closed connection, across all listeners
	ConnectionID     string  // "" if the socket was refused before admission
	Principal        string  // Type:name, such as User:alice; "" if it never authenticated
	PrincipalType    string  // the part of Principal before the colon; "" if it never authenticated
	ClientAddress    string  // IP address in Java's notation
	ClientPort       int32   // client port
	ListenerName     string  // listener name in upper case
	SecurityProtocol string  // the listener's protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	SoftwareName     string  // "" if the client did not send it in ApiVersions
	SoftwareVersion  string  // "" if the client did not send it in ApiVersions
	ClientID         *string // latest client ID that the client has sent; nil if there is none
	ConnectedSince   int64   // when the broker accepted the connection
	ClosedAt         int64   // when the connection was closed
	Reason           string  // close reason, from a fixed list in snake case
	BytesIn          int64   // bytes received from the client; with TLS, the encrypted bytes
	BytesOut         int64   // bytes sent to the client; with TLS, the encrypted bytes

	Failure *ConnectionFailure // why the connection failed; nil if it did not, or if the broker predates this field

	UnknownTags kmsg.Tags
}

// minClosedConnectionSize is the encoded size of a connection whose fields are all empty.
const minClosedConnectionSize = 8 + 4 + 4 + 4 + 1 + 2*8 + 1 + 2*8 + 1

func (v *DescribeClosedConnectionsRequest) fields(c *codec) {
	c.nullableString(&v.PrincipalFilter)
	c.nullableString(&v.AddressFilter)
	c.nullableString(&v.ListenerFilter)
	c.nullableString(&v.ProtocolFilter)
	c.nullableString(&v.SoftwareFilter)
	c.nullableString(&v.ReasonFilter)
	c.int64(&v.AfterSequence)
	c.tags(&v.UnknownTags)
}

func (v *DescribeClosedConnectionsResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	c.nullableString(&v.ErrorMessage)
	c.int32(&v.NodeID)
	c.int64(&v.Incarnation)
	c.int64(&v.Sequence)
	c.int32(&v.Capacity)
	c.int64(&v.CompleteSince)
	c.int64(&v.Time)
	array(c, &v.Connections, minClosedConnectionSize, (*DescribeClosedConnectionsResponseConnection).fields)
	c.tags(&v.UnknownTags)
}

func (v *DescribeClosedConnectionsResponseConnection) fields(c *codec) {
	c.int64(&v.Sequence)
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
	c.int64(&v.ClosedAt)
	c.string(&v.Reason)
	c.int64(&v.BytesIn)
	c.int64(&v.BytesOut)
	tagsWithStruct(c, &v.UnknownTags, &v.Failure, (*ConnectionFailure).fields)
}

// NewPtrDescribeClosedConnectionsRequest returns a request for the whole history, with the default API key.
func NewPtrDescribeClosedConnectionsRequest() *DescribeClosedConnectionsRequest {
	return new(DescribeClosedConnectionsRequest)
}
