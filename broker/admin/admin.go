package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Client sends admin requests through a kgo client, which the caller owns and must close. It is safe for concurrent
// use.
type Client struct {
	cl   *kgo.Client
	keys protocol.Keys
	// listKeyExplicit is true if [WithListKey] set the key of ListClientConnections, even to its default value.
	listKeyExplicit bool

	reuseSeed bool        // see [WithSeedReuse]
	pinned    atomic.Bool // see [Client.PinSeed]
	// responded maps the address of a [route] to whether its latest request got a response.
	responded sync.Map
	// kgoMetadata is the latest Metadata response from which kgo has learned the brokers for this client.
	kgoMetadata atomic.Pointer[kmsg.MetadataResponse]
	// lastMetadata is the latest Metadata response that fetchBrokers received. [Client.LastCluster] reads it.
	lastMetadata atomic.Pointer[kmsg.MetadataResponse]
}

// Option configures a [Client].
type Option func(*Client)

// WithKeys sets the API keys, for brokers that are configured with other keys than the defaults. Pass the same keys to
// [Versions]. A request with a non-default key is also sent to brokers that list the key but are not brokerlab's,
// unless the broker is recognized as Apache Kafka using that key for one of its own APIs.
func WithKeys(keys protocol.Keys) Option { return func(c *Client) { c.keys = keys } }

// WithListKey sets the API key of ListClientConnections. The request is then also sent to other vendors' brokers that
// list the key, even if key is the default. ([WithKeys] has that effect only for a non-default key.) The exception is a
// broker that is recognized as Apache Kafka using the key for one of its own APIs. Pass the same key to [Versions].
func WithListKey(key int16) Option {
	return func(c *Client) {
		c.keys.ListClientConnections = key
		c.listKeyExplicit = true
	}
}

// New returns a client that sends its requests through cl, which must have been created with the option [Versions].
func New(cl *kgo.Client, opts ...Option) *Client {
	c := &Client{cl: cl, keys: protocol.DefaultKeys()}
	for _, o := range opts {
		o(c)
	}
	return c
}

// ErrNotOffered is wrapped by the [BrokerError] of a broker that does not support the requested API. That includes a
// broker that lists the API's key but may use it for another API: see the package comment.
var ErrNotOffered = errors.New("not offered by the broker")

// ErrFenced is wrapped by the [BrokerError] of a fenced broker. The cluster does not advertise such a broker to
// clients, because it has stopped or lost contact with the cluster, or because the Kafka broker behind it has.
var ErrFenced = errors.New("is fenced: it has stopped, is partitioned from its cluster, or is a proxy whose Kafka broker is down")

// BrokerError is the error of one broker that returned no result, or only part of one.
type BrokerError struct {
	NodeID int32
	Addr   string // host:port from the cluster's metadata; "" if the cluster has no such node
	Err    error
}

func (e *BrokerError) Error() string {
	if e.Addr == "" {
		return fmt.Sprintf("broker %d: %v", e.NodeID, e.Err)
	}
	return fmt.Sprintf("broker %d (%s): %v", e.NodeID, e.Addr, e.Err)
}

func (e *BrokerError) Unwrap() error { return e.Err }

// ClientConnection is one connection from ListClientConnections, with the ID of its broker.
type ClientConnection struct {
	NodeID int32
	protocol.ListClientConnectionsResponseConnection
}

// ClientAddr returns ClientAddress, which is in Java's notation, as a value that can be compared with other addresses.
// It is the zero value if the broker sent no valid address.
func (c ClientConnection) ClientAddr() netip.Addr { return parseClientAddress(c.ClientAddress) }

// parseClientAddress returns the zero value for invalid text.
func parseClientAddress(text string) netip.Addr {
	address, _ := netip.ParseAddr(text)
	return address.Unmap().WithZone("")
}

// ListFilter selects connections. A nil field matches every connection.
type ListFilter struct {
	Principal     *string // Type:name
	ClientAddress *string // an IP address in any notation
	Listener      *string
	Nodes         []int32 // the brokers to query; empty means all
}

// ListClientConnections returns the open connections of every broker (KIP-1329), sorted by node ID and connection ID.
// The error joins one [BrokerError] for each broker that failed, and the rows of the other brokers are still returned.
// Any other error means that the cluster's brokers could not be discovered.
func (c *Client) ListClientConnections(ctx context.Context, f ListFilter) ([]ClientConnection, error) {
	return fanOut(ctx, c, f.Nodes, func(ctx context.Context, b *kgo.Broker, node int32) ([]ClientConnection, error) {
		req := protocol.NewPtrListClientConnectionsRequest()
		req.SetKey(c.keys.ListClientConnections)
		req.PrincipalFilter, req.ClientAddressFilter, req.ListenerFilter = f.Principal, f.ClientAddress, f.Listener
		resp, err := sendIfOffered[*listResponse](ctx, c, b, listRequest{req, node})
		if err != nil {
			return nil, err
		}
		if err := responseError(resp.ErrorCode, nil); err != nil {
			return nil, err
		}
		sortByID(resp.rows, func(r *ClientConnection) string { return r.ConnectionID })
		return resp.rows, nil
	})
}

// Connection is one connection from DescribeConnections, with the ID of its broker.
type Connection struct {
	NodeID       int32
	KernelSource string // the source of the Kernel field: "full" (eBPF), "sock_diag" or "off"
	KernelWhy    string // why kernel data is missing or inexact; otherwise ""
	protocol.DescribeConnectionsResponseConnection
}

// ClientAddr is like [ClientConnection.ClientAddr].
func (c Connection) ClientAddr() netip.Addr { return parseClientAddress(c.ClientAddress) }

// DescribeFilter selects connections. A nil field matches every connection.
type DescribeFilter struct {
	Principal *string // Type:name
	Address   *string // an IP address or a CIDR range
	Listener  *string
	Protocol  *string
	Software  *string // client software name
	Kernel    bool    // include the kernel's data on each socket
	PageSize  int32   // connections per response; 0: the broker's default
	Nodes     []int32 // the brokers to query; empty means all
}

// DescribeConnections returns the open connections of every broker with all details, reading all pages. A connection
// appears at most once, even if others open and close in the meantime. Sorting and errors are as for
// [Client.ListClientConnections]. If a broker fails between two pages, the rows read so far are returned with its
// error.
func (c *Client) DescribeConnections(ctx context.Context, f DescribeFilter) ([]Connection, error) {
	return fanOut(ctx, c, f.Nodes, func(ctx context.Context, b *kgo.Broker, node int32) ([]Connection, error) {
		pages, err := c.describeConnectionPages(ctx, b, f)
		total := 0
		for _, page := range pages {
			total += len(page.Connections)
		}
		rows := make([]Connection, 0, total)
		for _, page := range pages {
			for i := range page.Connections {
				rows = append(rows, Connection{
					NodeID: node, KernelSource: page.KernelSource, KernelWhy: page.KernelWhy,
					DescribeConnectionsResponseConnection: page.Connections[i],
				})
			}
		}
		sortByID(rows, func(r *Connection) string { return r.ConnectionID })
		return rows, err
	})
}

// describeConnectionPages reads all pages from one broker. After an error, it also returns the pages read so far.
func (c *Client) describeConnectionPages(
	ctx context.Context, b *kgo.Broker, f DescribeFilter,
) ([]*protocol.DescribeConnectionsResponse, error) {
	req := protocol.NewPtrDescribeConnectionsRequest()
	req.SetKey(c.keys.DescribeConnections)
	req.PrincipalFilter, req.AddressFilter, req.ListenerFilter = f.Principal, f.Address, f.Listener
	req.ProtocolFilter, req.SoftwareFilter = f.Protocol, f.Software
	req.Kernel = f.Kernel
	req.PageSize = f.PageSize
	var pages []*protocol.DescribeConnectionsResponse
	for {
		resp, err := sendIfOffered[*protocol.DescribeConnectionsResponse](ctx, c, b, req)
		if err != nil {
			return pages, err
		}
		if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return pages, err
		}
		pages = append(pages, resp)
		if resp.NextCursor == nil {
			return pages, nil
		}
		if slices.Equal(resp.NextCursor, req.Cursor) {
			return pages, errors.New("invalid DescribeConnections response: the next cursor equals the current one")
		}
		req.Cursor = resp.NextCursor
	}
}

// KernelFilter selects the counts that [Client.DescribeKernel] returns.
type KernelFilter struct {
	Listener *string // nil means all listeners
	Sources  bool    // include a count per client address
	Nodes    []int32 // the brokers to query; empty means all
}

// DescribeKernel returns, for each broker, the kernel's connection counts and the broker's own. The responses are
// sorted by node ID, and errors are as for [Client.ListClientConnections].
func (c *Client) DescribeKernel(ctx context.Context, f KernelFilter) ([]*protocol.DescribeKernelResponse, error) {
	call := func(ctx context.Context, b *kgo.Broker, _ int32) ([]*protocol.DescribeKernelResponse, error) {
		req := protocol.NewPtrDescribeKernelRequest()
		req.SetKey(c.keys.DescribeKernel)
		req.ListenerFilter = f.Listener
		req.Sources = f.Sources
		resp, err := sendIfOffered[*protocol.DescribeKernelResponse](ctx, c, b, req)
		if err != nil {
			return nil, err
		}
		if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		return []*protocol.DescribeKernelResponse{resp}, nil
	}
	return fanOut(ctx, c, f.Nodes, call)
}

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }
