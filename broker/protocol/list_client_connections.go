package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListClientConnectionsRequest asks one broker for its open connections (KIP-1329). A connection must match every
// filter that is not nil.
type ListClientConnectionsRequest struct {
	Version int16 // request version; only 0 exists

	PrincipalFilter     *string // Type:name, exact match
	ClientAddressFilter *string // an IP address in any notation
	ListenerFilter      *string // listener name, case-insensitive

	UnknownTags kmsg.Tags

	key int16
}

// ListClientConnectionsResponse lists one broker's connections. The schema has no error message field.
type ListClientConnectionsResponse struct {
	Version int16

	ThrottleMillis int32 // throttle time in milliseconds; always 0
	ErrorCode      int16 // Kafka error code; 0: no error
	Connections    []ListClientConnectionsResponseConnection

	UnknownTags kmsg.Tags

	key int16
}

// ListClientConnectionsResponseConnection is one open connection.
type ListClientConnectionsResponseConnection struct {
	ConnectionID     string // unique until the broker restarts
	Principal        string // Type:name, such as User:alice; "" before authentication
	PrincipalType    string // the part of Principal before the colon; "" before authentication
	ClientAddress    string // IP address in Java's notation
	ClientPort       int32  // client port
	ListenerName     string // listener name in upper case
	SecurityProtocol string // the listener's protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	SoftwareName     string // "" until the client sends it in ApiVersions
	SoftwareVersion  string // "" until the client sends it in ApiVersions
	ConnectedSince   int64  // Unix milliseconds; 0 if unknown

	UnknownTags kmsg.Tags
}

// minListedConnectionSize is the encoded size of a connection whose fields are all empty.
const minListedConnectionSize = 8 + 4 + 8 + 1

func (v *ListClientConnectionsRequest) fields(c *codec) {
	c.nullableString(&v.PrincipalFilter)
	c.nullableString(&v.ClientAddressFilter)
	c.nullableString(&v.ListenerFilter)
	c.tags(&v.UnknownTags)
}

func (v *ListClientConnectionsResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	array(c, &v.Connections, minListedConnectionSize, (*ListClientConnectionsResponseConnection).fields)
	c.tags(&v.UnknownTags)
}

func (v *ListClientConnectionsResponseConnection) fields(c *codec) {
	c.string(&v.ConnectionID)
	c.sharedString(&v.Principal)
	c.sharedString(&v.PrincipalType)
	c.clientAddress(&v.ClientAddress, v.ConnectionID)
	c.int32(&v.ClientPort)
	c.sharedString(&v.ListenerName)
	c.sharedString(&v.SecurityProtocol)
	c.sharedString(&v.SoftwareName)
	c.sharedString(&v.SoftwareVersion)
	c.int64(&v.ConnectedSince)
	c.tags(&v.UnknownTags)
}

// NewPtrListClientConnectionsRequest returns a request with no filters and the default API key.
func NewPtrListClientConnectionsRequest() *ListClientConnectionsRequest {
	return new(ListClientConnectionsRequest)
}
