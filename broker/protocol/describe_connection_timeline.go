package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeConnectionTimelineRequest asks one broker for the events of open, recently closed and refused connections. A
// connection must match every filter that is not nil.
type DescribeConnectionTimelineRequest struct {
	Version int16 // request version; only 0 exists

	ConnectionID   *string // an ID from a connection listing
	AddressFilter  *string // an IP address or a CIDR range
	ClientPort     int32   // client port; 0: any
	ListenerFilter *string // listener name, case-insensitive
	Most           int32   // maximum number of connections, keeping the newest; 0 means 10; capped at 1,000

	UnknownTags kmsg.Tags

	key int16
}

// DescribeConnectionTimelineResponse lists one broker's connections, oldest first.
type DescribeConnectionTimelineResponse struct {
	Version int16

	ThrottleMillis int32   // throttle time in milliseconds; always 0
	ErrorCode      int16   // Kafka error code; 0: no error
	ErrorMessage   *string // description of the error; nil without one
	NodeID         int32   // ID of the responding broker
	Time           int64   // the broker's clock when it responded, in Unix microseconds
	CompleteSince  int64   // the history is complete after this time, in Unix milliseconds; 0: nothing was dropped
	KernelWhy      string  // why kernel times are rounded; "" if they are exact
	Matched        int64   // matching connections, regardless of Most
	Connections    []DescribeConnectionTimelineResponseConnection

	UnknownTags kmsg.Tags

	key int16
}

// DescribeConnectionTimelineResponseConnection is one connection with its events.
type DescribeConnectionTimelineResponseConnection struct {
	ConnectionID     string  // "" if the socket was refused before admission
	Principal        string  // Type:name, such as User:alice; "" if not authenticated
	ClientAddress    string  // IP address in Java's notation
	ClientPort       int32   // client port
	ListenerName     string  // listener name in upper case
	SecurityProtocol string  // the listener's protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	SoftwareName     string  // "" if the client did not send it in ApiVersions
	SoftwareVersion  string  // "" if the client did not send it in ApiVersions
	ClientID         *string // latest client ID that the client has sent; nil if there is none
	// State is the connection's DescribeConnections state while it is open. Afterwards it is "closed", or "refused" if
	// the connection never had a slot.
	State     string
	Reason    string // close reason, from a fixed list in snake case; "" while open
	ClosedBy  string // who closed the connection: "client", "broker" or "operator"; "" while open
	ClosedFor string // principal and address of the operator who closed the connection; otherwise ""
	Events    []DescribeConnectionTimelineResponseEvent

	Failure *ConnectionFailure // why the connection failed; nil if it did not, or if the broker predates this field

	UnknownTags kmsg.Tags
}

// The states of a connection that is not open. A refused connection never had a slot.
const (
	StateClosed  = "closed"
	StateRefused = "refused"
)

// The values of ClosedBy: the party that closed a connection.
const (
	ClosedByClient   = "client"
	ClosedByBroker   = "broker"
	ClosedByOperator = "operator"
)

// DescribeConnectionTimelineResponseEvent is one event of a connection. Events are ordered by time.
type DescribeConnectionTimelineResponseEvent struct {
	Name string // event name; see the Event constants
	At   int64  // Unix microseconds on the broker's clock
	// Micros is a duration in microseconds. For an event that ends a wait or a hold, it is the time waited. For the
	// "last active" event, it is the idle time that followed. Otherwise it is 0.
	Micros    int64
	Limit     string // name of the limit that caused a wait; otherwise ""
	Scope     string // scope of the limit in Limit: broker, listener or address; "" without a limit
	CountedBy string // source of the timestamp: "kernel" or "broker"
	Exactness string // "exact", or "rounded" if At is rounded to a tick of the kernel's clock
	Detail    string // further detail as text, or ""

	UnknownTags kmsg.Tags
}

// The events of a connection, in their usual order.
const (
	EventEstablished   = "established"     // the TCP handshake completed, and the socket entered the accept queue
	EventAccepted      = "accepted"        // the acceptor took the socket from the accept queue
	EventWaitedRate    = "waited for rate" // the delay from a connection rate limit ended
	EventWaitedSlot    = "waited for slot" // a slot became free
	EventAdmitted      = "admitted"        // the connection took a slot, and counts towards the limits
	EventRegistered    = "registered"      // a network thread took the connection over, and listings show it
	EventHandshake     = "tls done"
	EventAuthenticated = "authenticated"
	EventFirstRequest  = "first request"
	EventLastActive    = "last active" // the last byte was sent or received
	EventClosed        = "closed"
)

// The encoded sizes of structs whose fields are all empty.
const (
	minTimelineSize      = 3 + 4 + 4 + 1 + 4 + 1 + 1
	minTimelineEventSize = 1 + 2*8 + 5 + 1
)

func (v *DescribeConnectionTimelineRequest) fields(c *codec) {
	c.nullableString(&v.ConnectionID)
	c.nullableString(&v.AddressFilter)
	c.int32(&v.ClientPort)
	c.nullableString(&v.ListenerFilter)
	c.int32(&v.Most)
	c.tags(&v.UnknownTags)
}

func (v *DescribeConnectionTimelineResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	c.nullableString(&v.ErrorMessage)
	c.int32(&v.NodeID)
	c.int64(&v.Time)
	c.int64(&v.CompleteSince)
	c.string(&v.KernelWhy)
	c.int64(&v.Matched)
	array(c, &v.Connections, minTimelineSize, (*DescribeConnectionTimelineResponseConnection).fields)
	c.tags(&v.UnknownTags)
}

func (v *DescribeConnectionTimelineResponseConnection) fields(c *codec) {
	c.string(&v.ConnectionID)
	c.string(&v.Principal)
	c.string(&v.ClientAddress)
	c.int32(&v.ClientPort)
	c.string(&v.ListenerName)
	c.string(&v.SecurityProtocol)
	c.string(&v.SoftwareName)
	c.string(&v.SoftwareVersion)
	c.nullableString(&v.ClientID)
	c.string(&v.State)
	c.string(&v.Reason)
	c.string(&v.ClosedBy)
	c.string(&v.ClosedFor)
	array(c, &v.Events, minTimelineEventSize, (*DescribeConnectionTimelineResponseEvent).fields)
	tagsWithStruct(c, &v.UnknownTags, &v.Failure, (*ConnectionFailure).fields)
}

func (v *DescribeConnectionTimelineResponseEvent) fields(c *codec) {
	c.string(&v.Name)
	c.int64(&v.At)
	c.int64(&v.Micros)
	c.string(&v.Limit)
	c.string(&v.Scope)
	c.string(&v.CountedBy)
	c.string(&v.Exactness)
	c.string(&v.Detail)
	c.tags(&v.UnknownTags)
}

// NewPtrDescribeConnectionTimelineRequest returns a request for the newest connections, with no filters and the default
// API key.
func NewPtrDescribeConnectionTimelineRequest() *DescribeConnectionTimelineRequest {
	return new(DescribeConnectionTimelineRequest)
}
