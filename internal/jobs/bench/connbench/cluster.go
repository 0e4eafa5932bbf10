package connbench

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/brokerlab/brokerlab/internal/kafka/identity"
)

// Control sends a run's admin requests to a target. Its open connections count toward the target's limits.
type Control interface {
	// Limits reads the target's connection limits.
	Limits(ctx context.Context) (*Limits, error)
	// List lists the target's connections and returns their number, or [ErrNoList] if the target has no such request.
	List(ctx context.Context) (int, error)
	// Holds returns the name of the limit for which the target says that a connection is waiting. The name is "" if
	// none is waiting, or if the target does not say. listener is set if the limit is the listener's own.
	Holds(ctx context.Context) (name, listener string)
	// Connections returns how many connections the control itself has open.
	Connections() int
}

// ErrNoList is the error of [Control.List] for a target without KIP-1329's request.
var ErrNoList = errors.New("the target has no request that lists its connections")

// ErrNoAccess is wrapped by the error of a control that gets no response to a request that needs no permission.
var ErrNoAccess = errors.New("cannot query the broker")

// Cluster is a [Control] that uses one connection of a kgo client. The client must have the option [admin.Versions],
// and the target as its first seed broker.
type Cluster struct {
	Client *kgo.Client
	// CloseClient lets a run close Client once the limits are read. Later requests use one of the measured connections,
	// so that the control takes no slot of the limit under test.
	CloseClient bool
	Admin       *admin.Client  // not used
	Name        string         // host:port of the target
	Addr        netip.AddrPort // the address that Name resolves to
	TLS         bool           // the clients use TLS
	// Timeout limits each request.
	Timeout time.Duration

	measured    kmsg.Requestor            // the measured connection that replaces Client; nil while Client is open
	listener    string                    // the name of the target's listener; "" if unknown
	clusterID   string                    // set by nodeID
	apiVersions *kmsg.ApiVersionsResponse // nil until they are read
}

var _ Control = (*Cluster)(nil)

// Connections returns 1, or 0 after a run has closed the client.
func (c *Cluster) Connections() int {
	if c.measured != nil {
		return 0
	}
	return 1
}

// switchTo closes the client and sends all later requests over a measured connection, if CloseClient allows that.
func (c *Cluster) switchTo(ctx context.Context, measured kmsg.Requestor) {
	if !c.CloseClient {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	c.readAPIVersions(ctx) // later there may be no connection
	c.Client.Close()
	c.measured = measured
}

func (c *Cluster) requestor() kmsg.Requestor {
	if c.measured != nil {
		return c.measured
	}
	return c.Client.SeedBrokers()[0]
}

// List requests KIP-1329's list. It asks only brokerlab's brokers, because others use that key for another API.
func (c *Cluster) List(ctx context.Context) (int, error) {
	rows, err := c.list(ctx)
	return len(rows), err
}

func (c *Cluster) list(ctx context.Context) ([]protocol.ListClientConnectionsResponseConnection, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if !c.hasBrokerlabAPI(ctx, protocol.DefaultListClientConnectionsKey) {
		return nil, ErrNoList
	}
	resp, err := protocol.NewPtrListClientConnectionsRequest().RequestWith(ctx, c.requestor())
	if err != nil {
		return nil, err
	}
	return resp.Connections, kerr.ErrorForCode(resp.ErrorCode)
}

// countClients returns the broker's ID, and the connections in its list whose client software differs from c's.
func (c *Cluster) countClients(ctx context.Context) (node int32, clients int, _ error) {
	rows, err := c.list(ctx)
	if err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	node, err = c.nodeID(ctx)
	ownSoftware, _ := c.Client.OptValue(kgo.SoftwareNameAndVersion).(string)
	rows = slices.DeleteFunc(rows, func(row protocol.ListClientConnectionsResponseConnection) bool {
		return row.SoftwareName == ownSoftware
	})
	return node, len(rows), err
}

// countConnections returns the connections of each listener of a brokerlab broker, or nil for any other broker.
func (c *Cluster) countConnections(ctx context.Context) *otherConnections {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	listeners := c.describeListeners(ctx)
	if len(listeners) == 0 {
		return nil
	}
	counts := &otherConnections{byListener: map[string]int{}}
	for i := range listeners {
		counts.byListener[listeners[i].ListenerName] = int(listeners[i].Connections)
	}
	return counts
}

// Holds implements [Control] with brokerlab's DescribeLimits request. It returns "" for any other broker.
func (c *Cluster) Holds(ctx context.Context) (name, listener string) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	l := c.describeListener(ctx)
	switch {
	case l == nil || l.Held == nil:
		return "", ""
	case l.Held.Scope == protocol.ScopeListener:
		return l.Held.WaitsFor, l.ListenerName
	}
	return l.Held.WaitsFor, ""
}

// describeListener returns the target's listener in [Cluster.describeListeners], or nil.
func (c *Cluster) describeListener(ctx context.Context) *protocol.DescribeLimitsResponseListener {
	listeners := c.describeListeners(ctx)
	for i := range listeners {
		l := &listeners[i]
		matchesByPort := c.listener == "" && uint16(l.Port) == c.Addr.Port()
		if strings.EqualFold(l.ListenerName, c.listener) || matchesByPort {
			return l
		}
	}
	return nil
}

// describeListeners sends DescribeLimits. It returns nil if the broker lacks that request, or after an error.
func (c *Cluster) describeListeners(ctx context.Context) []protocol.DescribeLimitsResponseListener {
	if !c.hasBrokerlabAPI(ctx, protocol.DefaultDescribeLimitsKey) {
		return nil
	}
	resp, err := protocol.NewPtrDescribeLimitsRequest().RequestWith(ctx, c.requestor())
	if err != nil {
		return nil
	}
	return resp.Listeners
}

// hasBrokerlabAPI reports whether the target is a brokerlab broker with an API key. It is false if the target does not
// respond.
func (c *Cluster) hasBrokerlabAPI(ctx context.Context, key int16) bool {
	return c.isBrokerlab(ctx) && identity.Lists(c.apiVersions, key)
}

func (c *Cluster) isBrokerlab(ctx context.Context) bool {
	c.readAPIVersions(ctx)
	return c.apiVersions != nil && identity.IsBrokerlab(c.apiVersions)
}

// readAPIVersions requests the target's ApiVersions, unless they are known. After an error they stay unknown.
func (c *Cluster) readAPIVersions(ctx context.Context) {
	if c.apiVersions != nil {
		return
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = identity.MinVersion
	req.ClientSoftwareName = "brokerlab" // a broker rejects an empty name or version
	req.ClientSoftwareVersion = "1"
	if resp, err := req.RequestWith(ctx, c.requestor()); err == nil {
		c.apiVersions = resp
	}
}

// brokersRequest returns a Metadata request for the brokers and no topic.
func brokersRequest() *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 9
	req.Topics = []kmsg.MetadataRequestTopic{} // null would mean all topics
	return req
}

// nodeID returns the ID of the broker that advertises the target's address, or else of the cluster's only broker.
func (c *Cluster) nodeID(ctx context.Context) (int32, error) {
	resp, err := brokersRequest().RequestWith(ctx, c.requestor())
	if err != nil {
		return 0, fmt.Errorf("%w at %s: %w", ErrNoAccess, c.Name, err)
	}
	if resp.ClusterID != nil {
		c.clusterID = *resp.ClusterID
	}
	for _, b := range resp.Brokers {
		advertised := net.JoinHostPort(strings.Trim(b.Host, "[]"), strconv.Itoa(int(b.Port)))
		if c.isTarget(advertised) {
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
	return fmt.Sprintf("identify the broker at %s: none of the cluster's %d brokers advertises that address",
		e.target, len(e.brokers))
}

// isTarget reports whether host:port is the target. It parses an address, because IPv6 has many spellings.
func (c *Cluster) isTarget(hostPort string) bool {
	addr, err := netip.ParseAddrPort(hostPort)
	return strings.EqualFold(hostPort, c.Name) || (err == nil && addr == c.Addr)
}
