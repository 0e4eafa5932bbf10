package connbench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
	"github.com/brokerlab/brokerlab/internal/serverconfig/identity"
)

// Control is what a run asks of a target beside connecting to it. Connections that it keeps open count towards the target's limits.
type Control interface {
	// Limits reads the limits on connections and what they apply to.
	Limits(ctx context.Context) (*Limits, error)
	// List lists all connections and returns how many there are; [ErrNoList] where the target has no such request.
	List(ctx context.Context) (int, error)
	// Holds is the limit that the next connection waits for, as the target itself tells; "" where it does not tell, or none waits.
	// listener is set for a limit of the listener's own.
	Holds(ctx context.Context) (name, listener string)
	// Connections is how many connections the control itself has open.
	Connections() int
}

// The limits by Kafka's names.
const (
	MaxConnections    = kafkalimits.MaxConnections
	MaxSSLConnections = kafkalimits.MaxSSLConnections
	MaxPerIP          = kafkalimits.MaxPerIP
	CreationRate      = kafkalimits.CreationRate
	IPCreationRate    = kafkalimits.IPCreationRate

	perIPOverrides = kafkalimits.PerIPOverrides
)

// LimitValue is one limit that is set.
type LimitValue struct {
	Name     string  `json:"name"`               // one of the names above
	Key      string  `json:"key"`                // the config or quota that gives the value
	Listener string  `json:"listener,omitempty"` // whose connections it counts; "": those of the whole broker
	Value    float64 `json:"value"`
	Source   string  `json:"source,omitempty"` // where it was set, in DescribeConfigs' words
	Target   string  `json:"target,omitempty"` // of several
}

// rate tells whether l limits how many come a second.
func (l *LimitValue) rate() bool { return l.Name == CreationRate || l.Name == IPCreationRate }

// perAddress tells whether l counts each client address separately.
func (l *LimitValue) perAddress() bool { return l.Name == MaxPerIP || l.Name == IPCreationRate }

// owner is the address or host name that a per-address limit is set for; "" for the default of all addresses.
func (l *LimitValue) owner() string {
	i := strings.LastIndex(l.Key, " ")
	if i < 0 || l.Key == IPCreationRate+" of ip default" {
		return ""
	}
	return l.Key[i+1:]
}

// ownerAddr is owner as an address. It is invalid for a host name and for the default.
func (l *LimitValue) ownerAddr() netip.Addr {
	addr, _ := netip.ParseAddr(strings.Trim(l.owner(), "[]")) // an error leaves it invalid
	return addr.Unmap()
}

// setting is l as key=value.
func (l *LimitValue) setting() string { return l.Key + "=" + strconv.FormatFloat(l.Value, 'f', -1, 64) }

// String is how a verdict names l.
func (l *LimitValue) String() string {
	text := l.setting()
	switch {
	case l.owner() != "":
	case l.perAddress():
		text += " per client address"
	case l.Listener != "":
		text += " of listener " + l.Listener
	default:
		text += " of the broker"
	}
	return text
}

// Limits is what a target says of its limits.
type Limits struct {
	Listener  string       // that the connections go to; "": not found
	Protected bool         // the inter-broker listener beside others: the broker's own limits do not hold it
	Apply     []LimitValue // to that listener, those that are set
	Windows   Windows

	broker    brokerID
	brokerMax float64                 // the broker-wide max.connections, whether it applies or not; 0: not set
	endpoints []serverconfig.Endpoint // the broker's listeners
	maxIdle   time.Duration           // see [brokerConfigs.maxIdle]
}

// brokerID tells brokers apart. Separate test clusters often have the same cluster ID and node ID.
type brokerID struct {
	cluster, listeners, advertised string
	node                           int32
}

// Windows are in what Kafka measures rates.
type Windows struct {
	Samples int           `json:"samples"`
	Size    time.Duration `json:"sizeNanos"`
}

// burst is how many connections a rate admits at once after a quiet time: Kafka measures over at least all windows but one.
func (w Windows) burst(rate float64) float64 { return rate * float64(w.Samples-1) * w.Size.Seconds() }

// Cluster is a [Control] over a kgo client with the option [admin.Versions], whose first seed is the target. It uses one connection.
type Cluster struct {
	Client *kgo.Client
	// CloseClient lets a run close Client once the limits are read. Later requests go over one of the measured connections, so that
	// the control takes no slot of the limit under test.
	CloseClient bool
	Admin       *admin.Client  // not used
	Name        string         // host:port of the target
	Addr        netip.AddrPort // what it stands for
	TLS         bool           // the clients speak TLS
	// Timeout bounds each question.
	Timeout time.Duration

	borrowed kmsg.Requestor            // a measured connection; nil while Client is open
	listener string                    // its name; "": not known
	cluster  string                    // the cluster ID, once node has read it
	offered  *kmsg.ApiVersionsResponse // nil: not read yet
}

var _ Control = (*Cluster)(nil)

// Connections is 1, or 0 once a run has closed the client.
func (c *Cluster) Connections() int {
	if c.borrowed != nil {
		return 0
	}
	return 1
}

// borrow closes the client, if that is allowed, and sends all later requests through measured.
func (c *Cluster) borrow(ctx context.Context, measured kmsg.Requestor) {
	if c.CloseClient {
		bounded, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		c.readAPIs(bounded) // while there is certainly a connection
		c.Client.Close()
		c.borrowed = measured
	}
}

func (c *Cluster) requestor() kmsg.Requestor {
	if c.borrowed != nil {
		return c.borrowed
	}
	return c.Client.SeedBrokers()[0]
}

// List requests KIP-1329's list. Only brokerlab's brokers are asked: others use the key for another API.
func (c *Cluster) List(ctx context.Context) (int, error) {
	rows, err := c.list(ctx)
	return len(rows), err
}

func (c *Cluster) list(ctx context.Context) ([]protocol.ListClientConnectionsResponseConnection, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if !c.offers(ctx, protocol.DefaultListClientConnectionsKey) {
		return nil, ErrNoList
	}
	resp, err := protocol.NewPtrListClientConnectionsRequest().RequestWith(ctx, c.requestor())
	if err != nil {
		return nil, err
	}
	return resp.Connections, kerr.ErrorForCode(resp.ErrorCode)
}

// Holds asks brokers that have brokerlab's own request for limits.
func (c *Cluster) Holds(ctx context.Context) (name, listener string) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if l := c.described(ctx); l != nil && l.Held != nil {
		if l.Held.Scope == protocol.ScopeListener {
			return l.Held.WaitsFor, l.ListenerName
		}
		return l.Held.WaitsFor, ""
	}
	return "", ""
}

// described is what a broker with brokerlab's own request tells of the target; nil: nothing.
func (c *Cluster) described(ctx context.Context) *protocol.DescribeLimitsResponseListener {
	listeners := c.describedListeners(ctx)
	for i := range listeners {
		if l := &listeners[i]; strings.EqualFold(l.ListenerName, c.listener) || c.listener == "" && uint16(l.Port) == c.Addr.Port() {
			return l
		}
	}
	return nil
}

func (c *Cluster) describedListeners(ctx context.Context) []protocol.DescribeLimitsResponseListener {
	if !c.offers(ctx, protocol.DefaultDescribeLimitsKey) {
		return nil
	}
	resp, err := protocol.NewPtrDescribeLimitsRequest().RequestWith(ctx, c.requestor())
	if err != nil {
		return nil
	}
	return resp.Listeners
}

// ErrNoList is of a target that does not have the request.
var ErrNoList = errors.New("the target has no request that lists its connections")

// offers reports whether the target is a brokerlab broker with the API of a key. It is false if the target does not respond.
func (c *Cluster) offers(ctx context.Context, key int16) bool {
	return c.isBrokerlab(ctx) && identity.Lists(c.offered, key)
}

func (c *Cluster) isBrokerlab(ctx context.Context) bool {
	c.readAPIs(ctx)
	return c.offered != nil && identity.IsBrokerlab(c.offered)
}

// readAPIs requests the target's ApiVersions, unless they are known. After an error they stay unknown.
func (c *Cluster) readAPIs(ctx context.Context) {
	if c.offered != nil {
		return
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = identity.MinVersion
	req.ClientSoftwareName, req.ClientSoftwareVersion = "brokerlab", "1" // names that a broker takes
	if resp, err := req.RequestWith(ctx, c.requestor()); err == nil {
		c.offered = resp
	}
}

// brokersRequest is a Metadata request for the brokers and no topic.
func brokersRequest() *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 9, []kmsg.MetadataRequestTopic{} // null would be all topics
	return req
}

// node is the id of the broker that the target is: the one that is advertised so, or the only one.
func (c *Cluster) node(ctx context.Context) (int32, error) {
	resp, err := brokersRequest().RequestWith(ctx, c.requestor())
	if err != nil {
		return 0, fmt.Errorf("identify the broker at %s: %w", c.Name, err)
	}
	if resp.ClusterID != nil {
		c.cluster = *resp.ClusterID
	}
	for _, b := range resp.Brokers {
		if c.isAt(net.JoinHostPort(strings.Trim(b.Host, "[]"), strconv.Itoa(int(b.Port)))) {
			return b.NodeID, nil
		}
	}
	if len(resp.Brokers) == 1 {
		return resp.Brokers[0].NodeID, nil
	}
	return 0, &unadvertisedError{c.Name, resp.Brokers}
}

// unadvertisedError is the error of a target at an address that none of several brokers advertises.
type unadvertisedError struct {
	target  string
	brokers []kmsg.MetadataResponseBroker
}

func (e *unadvertisedError) Error() string {
	return fmt.Sprintf("identify the broker at %s: none of the cluster's %d brokers advertises that address", e.target, len(e.brokers))
}

// isAt reports whether host:port is the target. An IPv6 address has many spellings.
func (c *Cluster) isAt(address string) bool {
	addr, err := netip.ParseAddrPort(address)
	return strings.EqualFold(address, c.Name) || err == nil && addr == c.Addr
}

// Limits reads the broker's configs, and the quotas of addresses.
func (c *Cluster) Limits(ctx context.Context) (*Limits, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	node, err := c.node(ctx)
	if err != nil {
		return nil, err
	}
	return c.limitsOf(ctx, node)
}

// limitsOfAny asks the target for the limits of each broker until it gets some: a broker describes only itself. nil: it got none.
func (c *Cluster) limitsOfAny(ctx context.Context, brokers []kmsg.MetadataResponseBroker) *Limits {
	for i := 0; i < len(brokers) && ctx.Err() == nil; i++ {
		bounded, cancel := context.WithTimeout(ctx, c.Timeout)
		l, _ := c.limitsOf(bounded, brokers[i].NodeID) // nil for another broker
		late := bounded.Err() != nil
		cancel()
		if l != nil || late {
			return l
		}
	}
	return nil
}

func (c *Cluster) limitsOf(ctx context.Context, node int32) (*Limits, error) {
	read, err := kafkalimits.ReadConfigs(ctx, c.requestor(), node)
	if err != nil {
		return nil, fmt.Errorf("read the configs of %s: %w", c.Name, err)
	}
	configs := brokerConfigs{read}
	// A proxy's port says nothing about the listener behind it, so the advertised address comes first.
	c.listener = cmp.Or(configs.advertisedAs(c.isAt), configs.listenerOf(c.Addr.Port()))
	if described := c.described(ctx); c.listener == "" && described != nil { // bound to a port of the kernel's choice
		c.listener = described.ListenerName
	}
	l := configs.limits(c.listener, c.TLS)
	l.broker = brokerID{c.cluster, configs.Text("listeners"), configs.Text("advertised.listeners"), node}
	rates, err := kafkalimits.ReadIPRates(ctx, c.requestor())
	if err != nil {
		return l, fmt.Errorf("read the IP quotas of %s: %w", c.Name, err)
	}
	for _, r := range rates {
		key := IPCreationRate + " of ip " + cmp.Or(r.Host, "default")
		l.Apply = append(l.Apply, LimitValue{Name: IPCreationRate, Key: key, Value: r.Value, Source: protocol.SourceClientQuota})
	}
	return l, nil
}

// brokerConfigs are a broker's configs by name.
type brokerConfigs struct{ kafkalimits.Configs }

// limits are those that are set for a listener.
func (b brokerConfigs) limits(listener string, tls bool) *Limits {
	l := &Limits{Listener: listener, Protected: b.Protects(listener), Windows: b.windows(), endpoints: b.Endpoints("listeners")}
	l.maxIdle = b.maxIdle()
	if n, ok := b.Number(MaxConnections); ok && n < math.MaxInt32 {
		l.brokerMax = max(n, 1)
	}
	add := func(name, key, listener string) {
		if n, ok := b.Number(key); ok && n < math.MaxInt32 {
			l.Apply = append(l.Apply, LimitValue{Name: name, Key: key, Listener: listener, Value: n, Source: b.Source(key)})
		}
	}
	for _, name := range []string{MaxConnections, CreationRate} {
		if key := b.Key(name, listener); key != name || l.Protected { // an inherited limit holds the protected listener too
			add(name, key, listener)
		}
		if !l.Protected {
			add(name, name, "")
		}
	}
	if tls && !l.Protected {
		add(MaxSSLConnections, MaxSSLConnections, "")
	}
	add(MaxPerIP, MaxPerIP, "")
	for _, o := range b.Overrides() {
		l.Apply = append(l.Apply, LimitValue{Name: MaxPerIP, Key: perIPOverrides + " " + o.Host, Value: o.Value, Source: b.Source(perIPOverrides)})
	}
	return l
}

// advertisedAs is the name of the listener that is advertised at an address that matches; "": none.
func (b brokerConfigs) advertisedAs(matches func(string) bool) string {
	for entry := range strings.SplitSeq(b.Text("advertised.listeners"), ",") {
		if name, at, _ := strings.Cut(strings.TrimSpace(entry), "://"); at != "" && matches(at) {
			return name
		}
	}
	return ""
}

// listenerOf is the name of the listener at port, or "" where there is none.
func (b brokerConfigs) listenerOf(port uint16) (name string) {
	for _, e := range slices.Concat(b.Endpoints("advertised.listeners"), b.Endpoints("listeners")) { // a listener's own port is the surer one
		if e.Port == int(port) {
			name = e.Name
		}
	}
	return name
}

func (b brokerConfigs) windows() Windows {
	w := defaultWindows()
	if n, ok := b.Number("quota.window.num"); ok {
		w.Samples = int(n)
	}
	if n, ok := b.Number("quota.window.size.seconds"); ok {
		w.Size = time.Duration(n * float64(time.Second))
	}
	return w
}
