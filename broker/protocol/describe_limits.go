package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeLimitsRequest asks one broker for each connection limit: its value, source, usage and waiting connections,
// and what would happen to the next connection.
type DescribeLimitsRequest struct {
	Version int16 // request version; only 0 exists

	ListenerFilter *string // listener name, case-insensitive; nil: all listeners
	AddressFilter  *string // an IP address or a CIDR range of clients; nil: all
	AddressLimit   int32   // maximum number of client addresses, busiest first; 0 means 10; capped at 1,000

	UnknownTags kmsg.Tags

	key int16
}

// DescribeLimitsResponse holds one broker's limits and their usage.
type DescribeLimitsResponse struct {
	Version int16

	ThrottleMillis int32   // throttle time in milliseconds; always 0
	ErrorCode      int16   // Kafka error code; 0: no error
	ErrorMessage   *string // description of the error; nil without one
	NodeID         int32   // ID of the responding broker
	Time           int64   // the broker's clock when it responded, in Unix milliseconds

	Limits       []DescribeLimitsResponseLimit
	Listeners    []DescribeLimitsResponseListener
	AddressCount int32 // matching client addresses that have connections or their own limit
	Addresses    []DescribeLimitsResponseAddress

	ClientQuotas *DescribeLimitsResponseClientQuotas // tagged field 0; nil if the broker predates this field

	UnknownTags kmsg.Tags

	key int16
}

// NoLimit is the value of a disabled limit. As in Kafka, it is the largest int32.
const NoLimit = 1<<31 - 1

// The sources of a limit's value. The first four correspond to the config sources of Kafka's DescribeConfigs.
const (
	SourceDynamicBroker  = "dynamic broker"  // a dynamic config of this broker
	SourceDynamicDefault = "dynamic default" // a dynamic default for all brokers
	SourceStatic         = "static"          // the broker's configuration at startup
	SourceDefault        = "default"         // the built-in default
	// SourceClientQuota is a quota of an ip entity or of the default ip entity, from AlterClientQuotas.
	SourceClientQuota = "client quota"
)

// The values of the CountedBy fields, which say whether the broker or the kernel supplied a number, and of the
// Exactness fields, which say how reliable the number is.
const (
	CountedByBroker = "broker"
	CountedByKernel = "kernel"
	ExactnessExact  = "exact"
	ExactnessLower  = "lower bound"
	// ExactnessRounded marks a time that is rounded to a tick of the kernel's clock, typically 4 ms. On a busy machine
	// it can be off by 20 ms.
	ExactnessRounded = "rounded"
	ExactnessUnknown = "unavailable"
)

// DescribeLimitsResponseLimit is one limit of the broker or a listener. For a per-address limit, it shows the default
// value. The overrides for single addresses are in DescribeLimitsResponse.Addresses.
type DescribeLimitsResponseLimit struct {
	// max.connections, max.ssl.connections, max.connections.per.ip, max.connection.creation.rate or
	// connection_creation_rate
	Name         string
	ListenerName string // listener name in upper case; "" for a broker-wide limit
	Unit         string // connections or connections/s
	Scope        string // what the limit applies to: broker, listener or address
	Value        int64  // the limit; 2147483647: no limit
	Source       string // source of Value: dynamic broker, dynamic default, static, default or client quota
	SetBy        string // the config that sets the value, broker-wide if the listener has none; "" if unset
	// InUse is the current usage, in the limit's unit. For a per-address limit, it is the usage of the busiest address
	// that has no limit of its own.
	InUse     float64
	CountedBy string // source of InUse: "broker"
	Exactness string // exactness of InUse: "exact", "lower bound" or "unavailable"

	UnknownTags kmsg.Tags
}

// The scopes of a limit: the whole broker, one listener, or one client address.
const (
	ScopeBroker   = "broker"
	ScopeListener = "listener"
	ScopeAddress  = "address"
)

// DescribeLimitsResponseListener is one listener: its admitted connections, its queues in the order a client passes
// them, and what would happen to the next connection.
type DescribeLimitsResponseListener struct {
	ListenerName     string // listener name in upper case
	SecurityProtocol string // the listener's protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Port             int32  // listening port
	TLS              bool   // whether the listener's connections count towards max.ssl.connections
	// Protected is true for the inter-broker listener of a broker that also has other listeners. Broker-wide limits do
	// not block a protected listener.
	Protected   bool
	Connections int64 // connections that hold a slot; counted by the broker, exact

	AcceptQueue DescribeLimitsResponseQueue
	Held        *DescribeLimitsResponseHeld // the accepted socket that waits for admission; nil if none
	// sockets held for a per-IP rate limit before being closed; counted by the broker, exact
	Throttled int64
	Queued    int64 // admitted, waiting for their network thread; counted by the broker, exact

	// Fraction of time that the acceptor was blocked, 0 to 1: since the start, and as moving averages over 1, 5 and 15
	// minutes.
	Blocked, BlockedOneMinute, BlockedFiveMinutes, BlockedFifteenMinutes float64

	Next DescribeLimitsResponseNext // the outcome for a client whose address has no connection yet

	UnknownTags kmsg.Tags
}

// DescribeLimitsResponseQueue is the accept queue: connections that are established but not yet accepted.
type DescribeLimitsResponseQueue struct {
	Length  int64 // connections in the queue
	Backlog int64 // capacity of the queue; Linux lets the queue exceed it by one
	// Overflows is an upper bound on the connection attempts that found the queue full since the listener opened, or -1
	// if they are not counted.
	Overflows int64
	CountedBy string // source of the numbers: "kernel"
	Exactness string // "exact", or "unavailable", in which case Length and Backlog are 0
	Why       string // why a number is unavailable or not exact; otherwise ""

	UnknownTags kmsg.Tags
}

// DescribeLimitsResponseHeld is an accepted socket that has no slot yet. The broker neither reads nor writes it.
type DescribeLimitsResponseHeld struct {
	Address     string // client address in Java's notation
	Since       int64  // when the wait began, in Unix milliseconds
	WaitsFor    string // name of the limit that the socket waits for; "" if the socket is about to be admitted
	Scope       string // scope of the limit in WaitsFor
	DelayMillis int64  // delay from a rate limit, counted from Since; 0 if it only waits for a slot

	UnknownTags kmsg.Tags
}

// DescribeLimitsResponseNext is what would happen to a connection that arrived now.
type DescribeLimitsResponseNext struct {
	Outcome string // what would happen, such as "admitted"; see the Next constants
	Limit   string // name of the limit that causes the outcome; "" if admitted
	Scope   string // scope of the limit in Limit
	Millis  int64  // estimated delay from a rate limit; it grows with each new connection

	UnknownTags kmsg.Tags
}

// The possible outcomes for the next connection. NextHeldThenShut applies to an address that exceeds its connection
// rate: the broker holds the socket for a while and then closes it.
const (
	NextAdmitted     = "admitted"
	NextWaitsForSlot = "waits for a slot" // waits, without a timeout, until a connection closes or a limit is raised
	NextWaitsForRate = "waits for a rate" // waits for Millis, and then for a slot if none is free
	NextClosedAtOnce = "closed at once"   // accepted and closed immediately, before any byte is sent
	NextHeldThenShut = "held, then closed"
)

// DescribeLimitsResponseAddress is one client address, counted across all listeners.
type DescribeLimitsResponseAddress struct {
	Address     string // IP address in Java's notation
	Connections int64  // connections that hold a slot; counted by the broker, exact
	Max         int64  // maximum number of connections; 2147483647: no limit
	MaxSource   string // source of Max, with the values of Limits.Source
	// the config that sets Max: max.connections.per.ip, max.connections.per.ip.overrides, or "" if unset
	MaxSetBy   string
	Rate       int64   // maximum rate in connections/s; 2147483647: no limit
	RateSource string  // source of Rate: "client quota" or "default"
	RateOwn    bool    // the address has its own quota instead of the default
	InUseRate  float64 // current rate in connections/s; 0 if the address has no rate limit

	Next DescribeLimitsResponseNext // the outcome for this address's next connection, if the listener has room

	UnknownTags kmsg.Tags
}

// The encoded sizes of structs whose fields are all empty.
const (
	minLimitSize         = 8 + 2*8 + 1
	minLimitQueueSize    = 3*8 + 3 + 1
	minLimitNextSize     = 3 + 8 + 1
	minLimitListenerSize = 2 + 4 + 2 + 8 + minLimitQueueSize + 1 + 2*8 + 4*8 + minLimitNextSize + 1
	minLimitAddressSize  = 1 + 2*8 + 2 + 8 + 1 + 1 + 8 + minLimitNextSize + 1
)

func (v *DescribeLimitsRequest) fields(c *codec) {
	c.nullableString(&v.ListenerFilter)
	c.nullableString(&v.AddressFilter)
	c.int32(&v.AddressLimit)
	c.tags(&v.UnknownTags)
}

func (v *DescribeLimitsResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	c.nullableString(&v.ErrorMessage)
	c.int32(&v.NodeID)
	c.int64(&v.Time)
	array(c, &v.Limits, minLimitSize, (*DescribeLimitsResponseLimit).fields)
	array(c, &v.Listeners, minLimitListenerSize, (*DescribeLimitsResponseListener).fields)
	c.int32(&v.AddressCount)
	array(c, &v.Addresses, minLimitAddressSize, (*DescribeLimitsResponseAddress).fields)
	tagsWithStruct(c, &v.UnknownTags, &v.ClientQuotas, (*DescribeLimitsResponseClientQuotas).fields)
}

func (v *DescribeLimitsResponseLimit) fields(c *codec) {
	c.string(&v.Name)
	c.string(&v.ListenerName)
	c.string(&v.Unit)
	c.string(&v.Scope)
	c.int64(&v.Value)
	c.string(&v.Source)
	c.string(&v.SetBy)
	c.float64(&v.InUse)
	c.string(&v.CountedBy)
	c.string(&v.Exactness)
	c.tags(&v.UnknownTags)
}

func (v *DescribeLimitsResponseListener) fields(c *codec) {
	c.string(&v.ListenerName)
	c.string(&v.SecurityProtocol)
	c.int32(&v.Port)
	c.bool(&v.TLS)
	c.bool(&v.Protected)
	c.int64(&v.Connections)
	v.AcceptQueue.fields(c)
	nullable(c, &v.Held, (*DescribeLimitsResponseHeld).fields)
	c.int64(&v.Throttled)
	c.int64(&v.Queued)
	c.float64(&v.Blocked)
	c.float64(&v.BlockedOneMinute)
	c.float64(&v.BlockedFiveMinutes)
	c.float64(&v.BlockedFifteenMinutes)
	v.Next.fields(c)
	c.tags(&v.UnknownTags)
}

func (v *DescribeLimitsResponseQueue) fields(c *codec) {
	c.int64(&v.Length)
	c.int64(&v.Backlog)
	c.int64(&v.Overflows)
	c.string(&v.CountedBy)
	c.string(&v.Exactness)
	c.string(&v.Why)
	c.tags(&v.UnknownTags)
}

func (v *DescribeLimitsResponseHeld) fields(c *codec) {
	c.string(&v.Address)
	c.int64(&v.Since)
	c.string(&v.WaitsFor)
	c.string(&v.Scope)
	c.int64(&v.DelayMillis)
	c.tags(&v.UnknownTags)
}

func (v *DescribeLimitsResponseNext) fields(c *codec) {
	c.string(&v.Outcome)
	c.string(&v.Limit)
	c.string(&v.Scope)
	c.int64(&v.Millis)
	c.tags(&v.UnknownTags)
}

func (v *DescribeLimitsResponseAddress) fields(c *codec) {
	c.string(&v.Address)
	c.int64(&v.Connections)
	c.int64(&v.Max)
	c.string(&v.MaxSource)
	c.string(&v.MaxSetBy)
	c.int64(&v.Rate)
	c.string(&v.RateSource)
	c.bool(&v.RateOwn)
	c.float64(&v.InUseRate)
	v.Next.fields(c)
	c.tags(&v.UnknownTags)
}

// NewPtrDescribeLimitsRequest returns a request for all limits and the busiest addresses, with the default API key.
func NewPtrDescribeLimitsRequest() *DescribeLimitsRequest { return new(DescribeLimitsRequest) }
