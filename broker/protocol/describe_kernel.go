package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeKernelRequest asks one broker for the kernel's connection counts, and for its own counts to compare them
// with.
type DescribeKernelRequest struct {
	Version int16 // request version; only 0 exists

	ListenerFilter *string // listener name, case-insensitive; nil: all listeners
	Sources        bool    // include a count per client address

	UnknownTags kmsg.Tags

	key int16
}

// DescribeKernelResponse holds one broker's counts. Mode and Exactness apply to all kernel counts in it.
type DescribeKernelResponse struct {
	Version int16

	ThrottleMillis int32   // throttle time in milliseconds; always 0
	ErrorCode      int16   // Kafka error code; 0: no error
	ErrorMessage   *string // description of the error; nil without one
	NodeID         int32   // ID of the responding broker

	Mode      string // source of the kernel counts: "full" (eBPF), "sock_diag" or "off"
	Exactness string // "exact", "lower bound" or "unavailable"
	Why       string // why the counts are not exact; otherwise ""
	Ports     []DescribeKernelResponsePort
	Group     DescribeKernelResponseGauge // all ports together, with high-water marks of the total
	Lost      []DescribeKernelResponseLost

	UnknownTags kmsg.Tags

	key int16
}

// DescribeKernelResponseGauge holds the kernel's connection counts for one port or for all ports together. The totals
// start when the broker starts.
type DescribeKernelResponseGauge struct {
	Established int64 // TCP handshake complete and socket not closed; includes the accept queue
	// connections whose first payload bytes are a TLS ClientHello, regardless of the listener's protocol
	TLS       int64
	Plaintext int64  // connections whose first payload bytes are not a TLS ClientHello
	Undecided int64  // connections that have not yet sent enough payload to detect the protocol
	Unknown   int64  // connections whose first bytes were missed, or sent before counting began
	Opened    uint64 // established since counting began
	Closed    uint64 // closed since counting began

	// Served counts the connections on which the broker has sent data, until the broker begins to close them.
	Served       int64
	ServedMax    int64  // high-water mark of Served; a value above a limit proves that the limit was exceeded
	ServedTLS    int64  // served connections that use TLS
	ServedTLSMax int64  // high-water mark of ServedTLS
	ServedTotal  uint64 // connections that were ever served

	UnknownTags kmsg.Tags
}

// DescribeKernelResponsePort holds the counts of one listener.
type DescribeKernelResponsePort struct {
	Port         int32  // listening port
	ListenerName string // listener name; "" for a port of another program
	Gauge        DescribeKernelResponseGauge
	Seeded       uint64 // connections that existed before counting began; not included in Opened
	// bytes received from clients, as ss(8) shows them: encrypted bytes with TLS, and a FIN counts as one byte
	BytesIn     uint64
	BytesOut    uint64 // bytes that clients acknowledged, counted like BytesIn
	AcceptQueue int64  // established connections that the server has not yet accepted
	Closing     int64  // established connections that the server has closed but TCP has not yet ended
	Backlog     int64  // capacity of the accept queue
	Overflows   int64  // upper bound on the connection attempts that found the accept queue full
	Sources     []DescribeKernelResponseSource
	Broker      *DescribeKernelResponseBroker // the broker's own counts; nil for a port of another program
	// the listener's bound address in Java's notation; "" if only the port is known
	Address string

	UnknownTags kmsg.Tags
}

// DescribeKernelResponseSource is the number of established connections from one client address.
type DescribeKernelResponseSource struct {
	Address string // IP address in Java's notation
	Count   int64  // established connections

	UnknownTags kmsg.Tags
}

// DescribeKernelResponseLost is the number of events that could not be counted for one cause.
type DescribeKernelResponseLost struct {
	Cause string // what was lost: "connections", "sources", "verdicts" (TLS detection), "marks" or "drift"
	Count uint64 // number of events

	UnknownTags kmsg.Tags
}

// DescribeKernelResponseBroker holds the broker's own counts for a listener, including established sockets that a
// connection listing omits.
type DescribeKernelResponseBroker struct {
	Listed      int64  // connections in the connection table, including those in a TLS handshake or SASL exchange
	Handshaking int64  // listed connections still in the TLS handshake
	Held        int64  // accepted but not admitted: held by the acceptor or by a rate limit
	Queued      int64  // admitted connections that wait for their network thread
	Accepted    uint64 // sockets accepted since the broker started
	Closed      uint64 // sockets closed since the broker started

	UnknownTags kmsg.Tags
}

// The encoded sizes of structs whose fields are all empty.
const (
	minKernelGaugeSize  = 12*8 + 1
	minKernelPortSize   = 4 + 1 + minKernelGaugeSize + 7*8 + 1 + 1 + 1
	minKernelSourceSize = 1 + 8 + 1
	minKernelLostSize   = 1 + 8 + 1
)

func (v *DescribeKernelRequest) fields(c *codec) {
	c.nullableString(&v.ListenerFilter)
	c.bool(&v.Sources)
	c.tags(&v.UnknownTags)
}

func (v *DescribeKernelResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	c.nullableString(&v.ErrorMessage)
	c.int32(&v.NodeID)
	c.string(&v.Mode)
	c.string(&v.Exactness)
	c.string(&v.Why)
	array(c, &v.Ports, minKernelPortSize, (*DescribeKernelResponsePort).fields)
	v.Group.fields(c)
	array(c, &v.Lost, minKernelLostSize, (*DescribeKernelResponseLost).fields)
	c.tags(&v.UnknownTags)
}

func (v *DescribeKernelResponseGauge) fields(c *codec) {
	c.int64(&v.Established)
	c.int64(&v.TLS)
	c.int64(&v.Plaintext)
	c.int64(&v.Undecided)
	c.int64(&v.Unknown)
	c.uint64(&v.Opened)
	c.uint64(&v.Closed)
	c.int64(&v.Served)
	c.int64(&v.ServedMax)
	c.int64(&v.ServedTLS)
	c.int64(&v.ServedTLSMax)
	c.uint64(&v.ServedTotal)
	c.tags(&v.UnknownTags)
}

func (v *DescribeKernelResponsePort) fields(c *codec) {
	c.int32(&v.Port)
	c.string(&v.ListenerName)
	v.Gauge.fields(c)
	c.uint64(&v.Seeded)
	c.uint64(&v.BytesIn)
	c.uint64(&v.BytesOut)
	c.int64(&v.AcceptQueue)
	c.int64(&v.Closing)
	c.int64(&v.Backlog)
	c.int64(&v.Overflows)
	array(c, &v.Sources, minKernelSourceSize, (*DescribeKernelResponseSource).fields)
	nullable(c, &v.Broker, (*DescribeKernelResponseBroker).fields)
	c.tagsWithString(&v.UnknownTags, &v.Address)
}

func (v *DescribeKernelResponseSource) fields(c *codec) {
	c.string(&v.Address)
	c.int64(&v.Count)
	c.tags(&v.UnknownTags)
}

func (v *DescribeKernelResponseLost) fields(c *codec) {
	c.string(&v.Cause)
	c.uint64(&v.Count)
	c.tags(&v.UnknownTags)
}

func (v *DescribeKernelResponseBroker) fields(c *codec) {
	c.int64(&v.Listed)
	c.int64(&v.Handshaking)
	c.int64(&v.Held)
	c.int64(&v.Queued)
	c.uint64(&v.Accepted)
	c.uint64(&v.Closed)
	c.tags(&v.UnknownTags)
}

// NewPtrDescribeKernelRequest returns a request for all listeners, with the default API key.
func NewPtrDescribeKernelRequest() *DescribeKernelRequest { return new(DescribeKernelRequest) }
