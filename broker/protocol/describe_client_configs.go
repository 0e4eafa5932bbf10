package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeClientConfigsRequest asks one broker for a page of pushed client configurations (KIP-1324). The broker's
// client.config.policy.class.name must name a policy that stores them. A client must match every filter that is not
// nil.
type DescribeClientConfigsRequest struct {
	Version int16 // request version; only 0 exists

	PrincipalFilter *string // Type:name, exact match
	AddressFilter   *string // an IP address or a CIDR range
	ClientIDFilter  *string // exact match
	ListenerFilter  *string // listener name, case-insensitive
	SoftwareFilter  *string // software name, exact match
	AmbiguousOnly   bool    // only identities under which clients pushed different configurations
	WithEntries     bool    // include the keys and values
	AfterID         int64   // return clients after this ID; 0: the first page
	Most            int32   // maximum clients per response; 0: the broker's default. The broker may return fewer

	UnknownTags kmsg.Tags

	key int16
}

// DescribeClientConfigsResponse is one page of stored clients, ordered by ID.
type DescribeClientConfigsResponse struct {
	Version int16

	ThrottleMillis int32   // throttle time in milliseconds; always 0
	ErrorCode      int16   // Kafka error code; 0: no error
	ErrorMessage   *string // description of the error; nil without one
	NodeID         int32   // ID of the responding broker
	NextID         int64   // AfterID for the next page; 0 after the last page
	Time           int64   // the broker's clock when it responded, in Unix milliseconds
	Clients        []DescribeClientConfigsResponseClient

	UnknownTags kmsg.Tags

	key int16
}

// DescribeClientConfigsResponseClient holds the configurations that clients with one identity have pushed. Control
// characters and invalid UTF-8 in client-supplied text are escaped.
type DescribeClientConfigsResponseClient struct {
	ID               int64  // ID in this broker's store; never reused
	Principal        string // Type:name, such as User:alice
	ClientAddress    string // IP address in Java's notation
	ClientID         string // "" if the client sent none
	ListenerName     string // listener name in upper case
	SecurityProtocol string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	SoftwareName     string // "" if the client did not send it in ApiVersions
	SoftwareVersion  string // "" if the client did not send it in ApiVersions
	Connections      int32  // open connections of this client; -1 if unknown
	More             int32  // configurations that were dropped because of the limit per identity
	// Configurations are ordered newest first. There are several if indistinguishable clients pushed different ones.
	Configurations []DescribeClientConfigsResponseConfiguration

	UnknownTags kmsg.Tags
}

// DescribeClientConfigsResponseConfiguration is one pushed configuration. Times are Unix milliseconds on the broker's
// clock.
type DescribeClientConfigsResponseConfiguration struct {
	Bytes        int32  // UTF-8 bytes of keys and values, before redaction
	FirstPushed  int64  // time of the first push
	LastPushed   int64  // time of the latest push
	Pushes       int64  // number of pushes
	ConnectionID string // connection of the latest push
	Open         bool   // the connection of the latest push is still open
	Entries      []DescribeClientConfigsResponseEntry

	UnknownTags kmsg.Tags
}

// DescribeClientConfigsResponseEntry is one config. Entries are in the order of the push.
type DescribeClientConfigsResponseEntry struct {
	Key      string // Kafka client config name
	Value    string // the value, or a placeholder if redacted
	Type     int8   // config type as pushed, with the IDs of DescribeConfigs
	Default  bool   // the user did not set this config
	Redacted bool   // the value looked like a secret and was removed

	UnknownTags kmsg.Tags
}

// The encoded sizes of array elements whose fields are all empty.
const (
	minClientConfigsSize = 8 + 7 + 4 + 4 + 1 + 1
	minConfigurationSize = 4 + 8 + 8 + 8 + 1 + 1 + 1 + 1
	minPushedEntrySize   = 1 + 1 + 1 + 1 + 1 + 1
)

func (v *DescribeClientConfigsRequest) fields(c *codec) {
	c.nullableString(&v.PrincipalFilter)
	c.nullableString(&v.AddressFilter)
	c.nullableString(&v.ClientIDFilter)
	c.nullableString(&v.ListenerFilter)
	c.nullableString(&v.SoftwareFilter)
	c.bool(&v.AmbiguousOnly)
	c.bool(&v.WithEntries)
	c.int64(&v.AfterID)
	c.int32(&v.Most)
	c.tags(&v.UnknownTags)
}

func (v *DescribeClientConfigsResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	c.nullableString(&v.ErrorMessage)
	c.int32(&v.NodeID)
	c.int64(&v.NextID)
	c.int64(&v.Time)
	array(c, &v.Clients, minClientConfigsSize, (*DescribeClientConfigsResponseClient).fields)
	c.tags(&v.UnknownTags)
}

func (v *DescribeClientConfigsResponseClient) fields(c *codec) {
	c.int64(&v.ID)
	c.string(&v.Principal)
	c.string(&v.ClientAddress)
	c.string(&v.ClientID)
	c.string(&v.ListenerName)
	c.string(&v.SecurityProtocol)
	c.string(&v.SoftwareName)
	c.string(&v.SoftwareVersion)
	c.int32(&v.Connections)
	c.int32(&v.More)
	array(c, &v.Configurations, minConfigurationSize, (*DescribeClientConfigsResponseConfiguration).fields)
	c.tags(&v.UnknownTags)
}

func (v *DescribeClientConfigsResponseConfiguration) fields(c *codec) {
	c.int32(&v.Bytes)
	c.int64(&v.FirstPushed)
	c.int64(&v.LastPushed)
	c.int64(&v.Pushes)
	c.string(&v.ConnectionID)
	c.bool(&v.Open)
	array(c, &v.Entries, minPushedEntrySize, (*DescribeClientConfigsResponseEntry).fields)
	c.tags(&v.UnknownTags)
}

func (v *DescribeClientConfigsResponseEntry) fields(c *codec) {
	c.string(&v.Key)
	c.string(&v.Value)
	c.int8(&v.Type)
	c.bool(&v.Default)
	c.bool(&v.Redacted)
	c.tags(&v.UnknownTags)
}

// NewPtrDescribeClientConfigsRequest returns a request for the first page of all clients, with the default API key.
func NewPtrDescribeClientConfigsRequest() *DescribeClientConfigsRequest {
	return new(DescribeClientConfigsRequest)
}
