package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListClientConnectionsRequest asks one broker for the connections it has open (KIP-1329). A nil filter lets every
// connection pass; filters that are set must all match.
type ListClientConnectionsRequest struct {
	Version int16 // 0 only

	PrincipalFilter     *string // Type:name, compared exactly
	ClientAddressFilter *string // an IP address in any spelling
	ListenerFilter      *string // in any case

	UnknownTags kmsg.Tags

	key int16
}

// ListClientConnectionsResponse is one broker's answer. The schema has no place for a message beside ErrorCode.
type ListClientConnectionsResponse struct {
	Version int16

	ThrottleMillis int32 // for how long the broker throttles the client, in milliseconds; always 0 today
	ErrorCode      int16 // Kafka's error code; 0: none
	Connections    []ListClientConnectionsResponseConnection

	UnknownTags kmsg.Tags

	key int16
}

// ListClientConnectionsResponseConnection is one open connection.
type ListClientConnectionsResponseConnection struct {
	ConnectionID     string // unique for this broker's life
	Principal        string // type and name, as in User:alice; "" while nobody is known
	PrincipalType    string // the part of Principal before its colon; "" while nobody is known
	ClientAddress    string // as Java prints addresses
	ClientPort       int32  // the client's
	ListenerName     string // in upper case
	SecurityProtocol string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, as the listener is configured
	SoftwareName     string // "" until the client has named itself
	SoftwareVersion  string // "" until the client has named itself
	ConnectedSince   int64  // milliseconds since 1970; 0 when the broker does not know

	UnknownTags kmsg.Tags
}

// leastListedConnection is the size of a connection whose fields are all empty.
const leastListedConnection = 8 + 4 + 8 + 1

func (v *ListClientConnectionsRequest) fields(c *codec) {
	c.nullableString(&v.PrincipalFilter)
	c.nullableString(&v.ClientAddressFilter)
	c.nullableString(&v.ListenerFilter)
	c.tags(&v.UnknownTags)
}

func (v *ListClientConnectionsResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	array(c, &v.Connections, leastListedConnection, (*ListClientConnectionsResponseConnection).fields)
	c.tags(&v.UnknownTags)
}

func (v *ListClientConnectionsResponseConnection) fields(c *codec) {
	c.string(&v.ConnectionID)
	c.string(&v.Principal)
	c.string(&v.PrincipalType)
	c.string(&v.ClientAddress)
	c.int32(&v.ClientPort)
	c.string(&v.ListenerName)
	c.string(&v.SecurityProtocol)
	c.string(&v.SoftwareName)
	c.string(&v.SoftwareVersion)
	c.int64(&v.ConnectedSince)
	c.tags(&v.UnknownTags)
}

// NewPtrListClientConnectionsRequest returns a request without filters, under the standard key.
func NewPtrListClientConnectionsRequest() *ListClientConnectionsRequest {
	return new(ListClientConnectionsRequest)
}
