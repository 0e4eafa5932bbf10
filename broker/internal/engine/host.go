package engine

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/engine/upstream"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// maxRequestSize is the size of the largest request that a [Host] reads. It is Kafka's default for
// socket.request.max.bytes.
const maxRequestSize = 100 << 20

// HostOptions configures a [Host].
type HostOptions struct {
	// Options configures the engine. NodeID is ignored, and Remote must be nil.
	Options
	// Nodes is the number of nodes. Their IDs are 1, 2 …
	Nodes int
	// Listen is the bootstrap address, as host:port. The nodes listen on the ports that follow it, or on any free ports
	// if the port is 0. With [HostOptions.MetadataLogOnly], there is a single node, which listens on this address
	// itself and announces that it serves only the brokers' metadata log.
	Listen          string
	MetadataLogOnly bool
	// Advertised is the host name in the nodes' advertised addresses. It defaults to the host of Listen.
	Advertised string
	// Refuse builds the error response for a request that was rejected as a whole. If it is nil, the connection is
	// closed instead.
	Refuse func(req kmsg.Request, code int16, message string) kmsg.Response
}

// Host serves an engine with one or more nodes over TCP, for `brokerlab engine`. Each broker forwards its requests to
// the node that has the broker's node ID. The Host, not the brokers, validates the requests and rewrites kfake's
// responses to match Kafka's, because that needs data that all brokers must share, such as the topic index and the
// producers' last batches. A Host has no authentication: anyone who can reach its ports can do anything.
type Host struct {
	engine    *Engine
	log       *slog.Logger
	refuse    func(kmsg.Request, int16, string) kmsg.Response
	listeners []net.Listener
	// the ID of the node that each element of listeners serves; the bootstrap listener serves node 1
	listenerNodes   []int32
	metadataLogOnly bool
	versions        kmsg.ApiVersionsResponse

	// placementMu is locked while partitions are created and their leaders are moved to the intended nodes. Requests
	// that report leaders take the read lock, so that no client sees the random leader that kfake picks first.
	placementMu sync.RWMutex

	mu       sync.Mutex
	conns    map[net.Conn]struct{}
	closed   bool
	handlers sync.WaitGroup
}

// Listen binds the ports, and opens the engine, which recovers the data in Dir. Connections are served only after
// [Host.Serve].
func Listen(ctx context.Context, o HostOptions) (*Host, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	h := &Host{log: o.Log, refuse: o.Refuse, metadataLogOnly: o.MetadataLogOnly, conns: map[net.Conn]struct{}{}}
	err := h.bind(ctx, &o)
	if err == nil {
		o.NodeID = int32(o.Nodes) // the last node is kfake's controller
		h.engine, err = Open(ctx, o.Options)
	}
	if err != nil {
		return nil, errors.Join(err, h.Close())
	}
	versions := h.engine.Versions()
	for _, key := range slices.Sorted(maps.Keys(versions)) {
		v := versions[key]
		h.versions.ApiKeys = append(h.versions.ApiKeys, kmsg.ApiVersionsResponseApiKey{
			ApiKey: key, MinVersion: v.Min, MaxVersion: v.Max,
		})
	}
	return h, nil
}

// bind opens the bootstrap listener and one listener per node, and records the nodes' advertised addresses in o. With
// MetadataLogOnly, it opens only the bootstrap listener, which then also serves the single node.
func (h *Host) bind(ctx context.Context, o *HostOptions) error {
	host, portText, err := net.SplitHostPort(o.Listen)
	if err != nil {
		return fmt.Errorf("address %q: %w", o.Listen, err)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	const maxNodes = 1000
	switch {
	case err != nil:
		return fmt.Errorf("address %q: %w", o.Listen, err)
	case o.Nodes < 1 || o.Nodes > maxNodes || o.MetadataLogOnly && o.Nodes != 1:
		return fmt.Errorf("invalid node count %d (allowed: 1 to %d)", o.Nodes, maxNodes)
	case port != 0 && int(port)+o.Nodes > math.MaxUint16:
		return fmt.Errorf("address %q: the nodes need the next %d ports, which would exceed 65535", o.Listen, o.Nodes)
	}
	advertised := o.Advertised
	if advertised == "" {
		advertised = host
	}
	ip, parseErr := netip.ParseAddr(advertised)
	isWildcard := advertised == "" || parseErr == nil && ip.IsUnspecified()
	if isWildcard {
		return fmt.Errorf("address %q: cannot advertise a wildcard address: set a host to advertise", o.Listen)
	}
	listenerCount := 1 + o.Nodes
	if o.MetadataLogOnly {
		listenerCount = 1
	}
	for i := range listenerCount {
		listenPort := uint64(0)
		if port != 0 {
			listenPort = port + uint64(i)
		}
		address := net.JoinHostPort(host, strconv.FormatUint(listenPort, 10))
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if err != nil {
			return err
		}
		h.listeners = append(h.listeners, l)
		h.listenerNodes = append(h.listenerNodes, int32(max(i, 1))) // the bootstrap listener, i = 0, serves node 1
		if i > 0 || o.MetadataLogOnly {
			bound, _ := l.Addr().(*net.TCPAddr)
			hostPort := net.JoinHostPort(advertised, strconv.Itoa(bound.Port))
			o.nodeAddrs = append(o.nodeAddrs, nodeAddr(hostPort))
		}
	}
	return nil
}

// nodeAddr is the advertised host:port of a node, as a [net.Addr].
type nodeAddr string

// Network returns "tcp".
func (nodeAddr) Network() string { return "tcp" }

func (a nodeAddr) String() string { return string(a) }

// openNodePools sets the node IDs of a [Host]'s engine and creates a connection pool for each node.
func (e *Engine) openNodePools(backend *kfakeBackend) {
	e.nodePools = make(map[int32]*connPool, len(backend.nodeListeners))
	e.nodes = nil
	for i, l := range backend.nodeListeners {
		id := int32(i + 1)
		e.nodes = append(e.nodes, id)
		e.nodePools[id] = &connPool{
			open: func(bool) (link.Conn, error) { return backend.openTo(l) }, linger: lingerTime, maxIdle: maxIdleConns,
		}
	}
}

// coordinatorOpener returns a function that opens a connection to the coordinator of a group or transactional ID.
func (e *Engine) coordinatorOpener(id string) func() (link.Conn, error) {
	const toController = false
	if len(e.nodePools) == 0 {
		return func() (link.Conn, error) { return e.backend.Open(toController) }
	}
	backend, _ := e.backend.(*kfakeBackend)
	return func() (link.Conn, error) {
		var coordinator int32
		err := backend.call(func(c *kfake.Cluster) error {
			coordinator = c.CoordinatorFor(id)
			return nil
		})
		if err != nil {
			return nil, err
		}
		return e.nodePools[coordinator].open(toController)
	}
}

// Addr returns the bootstrap address.
func (h *Host) Addr() string { return h.listeners[0].Addr().String() }

// Serve accepts and serves connections until [Host.Close].
func (h *Host) Serve() error {
	var accepting sync.WaitGroup
	errs := make([]error, len(h.listeners))
	for i, l := range h.listeners {
		accepting.Go(func() { errs[i] = h.accept(l, h.listenerNodes[i]) })
	}
	accepting.Wait()
	return errors.Join(errs...)
}

// accept serves each connection of a listener on its own goroutine. It returns nil when the listener is closed, or the
// first other error of Accept.
func (h *Host) accept(l net.Listener, node int32) error {
	for {
		conn, err := l.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return nil
			}
			return err
		}
		h.mu.Lock()
		if h.closed {
			h.mu.Unlock()
			return conn.Close()
		}
		h.conns[conn] = struct{}{}
		h.handlers.Add(1)
		h.mu.Unlock()
		go func() {
			defer h.handlers.Done()
			h.serve(conn, node)
			_ = conn.Close()
			h.mu.Lock()
			delete(h.conns, conn)
			h.mu.Unlock()
		}()
	}
}

// Close closes all listeners and connections, and then the engine, which saves its state.
func (h *Host) Close() error {
	var errs []error
	h.mu.Lock()
	wasClosed := h.closed
	h.closed = true
	for conn := range h.conns {
		_ = conn.Close()
	}
	h.mu.Unlock()
	if wasClosed {
		return nil
	}
	for _, l := range h.listeners {
		errs = append(errs, l.Close())
	}
	h.handlers.Wait()
	if h.engine != nil {
		errs = append(errs, h.engine.Close())
	}
	return errors.Join(errs...)
}

// serve handles the requests of one connection in order. A second goroutine reads ahead, so that a disconnect is
// noticed while a request is waiting. The response buffer is reused unless it has grown large.
func (h *Host) serve(conn net.Conn, node int32) {
	upstream.EnableDeadPeerDetection(conn)
	remote, _ := netip.ParseAddrPort(conn.RemoteAddr().String())
	client := &Client{engine: h.engine, node: node, pool: h.engine.nodePools[node], caller: link.Caller{Addr: remote}}
	frames := make(chan []byte)
	disconnected := make(chan struct{}) // closed when the reading goroutine has stopped
	quit := make(chan struct{})         // closed to stop the reading goroutine
	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(disconnected)
		readFrames(conn, frames, quit)
	})
	defer func() {
		_ = conn.Close()
		close(quit)
		client.Close()
		reading.Wait()
	}()
	var responseBuf []byte
	for {
		select {
		case frame := <-frames:
			response, err := h.handleRequest(client, frame, responseBuf[:0], disconnected)
			if err != nil {
				h.log.Debug("closing a connection",
					slog.String("remote", conn.RemoteAddr().String()), slog.Any("error", err))
				return
			}
			if len(response) == 0 { // a Produce with acks=0 has no response
				continue
			}
			if _, err := conn.Write(response); err != nil {
				return
			}
			responseBuf = response
			if cap(responseBuf) > largeResponseSize {
				responseBuf = nil
			}
		case <-disconnected:
			return
		}
	}
}

// readFrames sends each request frame of conn to frames, until a read fails or quit is closed.
func readFrames(conn net.Conn, frames chan<- []byte, quit <-chan struct{}) {
	reader := bufio.NewReaderSize(conn, upstream.ReadBufferSize)
	for {
		frame, err := readFrame(reader)
		if err != nil {
			return
		}
		select {
		case frames <- frame:
		case <-quit:
			return
		}
	}
}

// readFrame reads one request and returns it without its length prefix. For a large request, the buffer grows as the
// bytes arrive, so that a false length prefix cannot cause a large allocation.
func readFrame(reader *bufio.Reader) ([]byte, error) {
	var prefix [4]byte
	if _, err := io.ReadFull(reader, prefix[:]); err != nil {
		return nil, err
	}
	size := int64(int32(binary.BigEndian.Uint32(prefix[:])))
	if size < 0 || size > maxRequestSize {
		return nil, fmt.Errorf("invalid request size: %d bytes", size)
	}
	frame := make([]byte, min(size, upstream.MaxPreallocation))
	received := 0
	for {
		n, err := io.ReadFull(reader, frame[received:])
		if err != nil {
			return nil, err
		}
		received += n
		if int64(received) == size {
			return frame, nil
		}
		grown := make([]byte, min(size, 2*int64(received)))
		copy(grown, frame)
		frame = grown
	}
}

// handleRequest decodes a request, runs it on the engine, and appends the encoded response to out. It responds to
// ApiVersions itself, and places the leaders of newly created partitions. It returns nil for a Produce with acks=0, and
// [io.EOF] if the client disconnects first. After an error, the connection must be closed.
func (h *Host) handleRequest(client *Client, frame, out []byte, disconnected <-chan struct{}) (_ []byte, err error) {
	defer h.engine.panics.Catch(&err)
	header, body, err := wire.ParseHeader(frame, isFlexible)
	if err != nil {
		return nil, err
	}
	req := kmsg.RequestForKey(header.Key)
	if req == nil {
		return nil, fmt.Errorf("unknown key %d", header.Key)
	}
	req.SetVersion(header.Version)
	if header.Key == kmsg.ApiVersions.Int16() {
		const flexibleHeader = false // an ApiVersions response never has a flexible header
		return wire.AppendResponse(out, header.CorrelationID, flexibleHeader, h.apiVersions(header.Version))
	}
	supported, ok := (*h.engine.versions.Load())[header.Key]
	if !ok || header.Version < supported.Min || header.Version > supported.Max {
		return nil, fmt.Errorf("key %d version %d is not served", header.Key, header.Version)
	}
	if err = req.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("decode key %d version %d: %w", header.Key, header.Version, err)
	}
	client.SetClientID(link.Deref(header.ClientID))
	type result struct {
		resp kmsg.Response
		err  error
	}
	results := make(chan result, 1)
	// Clients must not see the leader of a new partition before placeNewLeaders has moved it.
	switch req.(type) {
	case *kmsg.CreateTopicsRequest, *kmsg.CreatePartitionsRequest:
		h.placementMu.Lock()
		defer h.placementMu.Unlock()
	case *kmsg.MetadataRequest, *kmsg.DescribeTopicPartitionsRequest:
		h.placementMu.RLock()
		defer h.placementMu.RUnlock()
	}
	client.Do(req, func(resp kmsg.Response, err error) { results <- result{resp, err} })
	select {
	case outcome := <-results:
		var refused *RefusedError
		if errors.As(outcome.err, &refused) && h.refuse != nil {
			outcome.resp, outcome.err = h.refuse(req, refused.Code, refused.Reason), nil
		}
		if outcome.err != nil {
			return nil, outcome.err
		}
		if produce, ok := req.(*kmsg.ProduceRequest); ok && produce.Acks == 0 {
			return nil, nil
		}
		err = errors.Join(h.engine.placeNewLeaders(outcome.resp),
			h.removeOtherNodesPartitions(client.node, outcome.resp))
		if err != nil {
			return nil, err
		}
		outcome.resp.SetVersion(header.Version)
		return wire.AppendResponse(out, header.CorrelationID, outcome.resp.IsFlexible(), outcome.resp)
	case <-disconnected:
		return nil, io.EOF
	}
}

// removeOtherNodesPartitions keeps only the partitions that the given node leads in a DescribeLogDirs response, because
// each kfake node lists all partitions. Topics without such a partition are removed. Other responses are not changed.
func (h *Host) removeOtherNodesPartitions(node int32, resp kmsg.Response) error {
	r, ok := resp.(*kmsg.DescribeLogDirsResponse)
	if !ok {
		return nil
	}
	backend, _ := h.engine.backend.(*kfakeBackend)
	return backend.call(func(c *kfake.Cluster) error {
		for i := range r.Dirs {
			for j := range r.Dirs[i].Topics {
				t := &r.Dirs[i].Topics[j]
				t.Partitions = slices.DeleteFunc(t.Partitions, func(p kmsg.DescribeLogDirsResponseDirTopicPartition) bool {
					return c.LeaderFor(t.Topic, p.Partition) != node
				})
			}
			r.Dirs[i].Topics = slices.DeleteFunc(r.Dirs[i].Topics, func(t kmsg.DescribeLogDirsResponseDirTopic) bool {
				return len(t.Partitions) == 0
			})
		}
		return nil
	})
}

// apiVersions builds the ApiVersions response, with the features that identify a brokerlab engine.
func (h *Host) apiVersions(version int16) *kmsg.ApiVersionsResponse {
	const maxVersion, firstVersionWithFeatures = 4, 3
	resp := h.versions
	resp.Version = version
	apiVersionsKey := []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: maxVersion}}
	if version > maxVersion { // tell the client which versions to retry with (KIP-511)
		resp.Version, resp.ErrorCode, resp.ApiKeys = 0, kerr.UnsupportedVersion.Code, apiVersionsKey
		return &resp
	}
	resp.ApiKeys = append(apiVersionsKey, resp.ApiKeys...)
	if version >= firstVersionWithFeatures {
		resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{
			{Name: upstream.EngineFeature, MinVersion: 1, MaxVersion: upstream.EngineVersion},
		}
		if h.metadataLogOnly {
			resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{
				Name: upstream.MetadataLogFeature, MinVersion: 1, MaxVersion: 1,
			})
		}
	}
	resp.FinalizedFeaturesEpoch = -1 // no finalized features are reported
	return &resp
}

// isFlexible reports whether a request uses the flexible header, v2.
func isFlexible(key, version int16) bool {
	req := kmsg.RequestForKey(key)
	if req == nil {
		return false
	}
	req.SetVersion(version)
	return req.IsFlexible()
}
