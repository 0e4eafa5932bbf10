package broker_test

import (
	"bytes"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// startTwoListenerBroker starts a broker with the listeners CLIENT and INSIDE. INSIDE is the inter-broker listener,
// which is exempt from broker-wide limits.
func startTwoListenerBroker(t *testing.T, options []broker.Option, properties ...string) *broker.Broker {
	t.Helper()
	return admintest.Real(t, append([]string{
		"listeners=CLIENT://127.0.0.1:0,INSIDE://127.0.0.1:0", "advertised.listeners=CLIENT://127.0.0.1:0,INSIDE://127.0.0.1:0",
		"listener.security.protocol.map=CLIENT:PLAINTEXT,INSIDE:PLAINTEXT", "inter.broker.listener.name=INSIDE",
	}, properties...), options...)
}

// setConfig sets a dynamic config of the broker with the given node ID, or the cluster-wide default if the ID is "".
func setConfig(r *rawConn, node, name, value string) {
	r.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeBroker, node
	c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	c.Name, c.Value = name, &value
	resource.Configs = append(resource.Configs, c)
	req.Resources = append(req.Resources, resource)
	if got := roundTrip[*kmsg.IncrementalAlterConfigsResponse](r, req).Resources[0]; got.ErrorCode != 0 {
		r.t.Fatalf("set %s=%s: %d %s", name, value, got.ErrorCode, *got.ErrorMessage)
	}
}

// setIPRate sets the connection_creation_rate of an address, or the default for all addresses if addr is nil.
func setIPRate(r *rawConn, addr *string, perSecond float64) {
	r.t.Helper()
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Version = 1
	e := kmsg.NewAlterClientQuotasRequestEntry()
	part := kmsg.NewAlterClientQuotasRequestEntryEntity()
	part.Type, part.Name = "ip", addr
	e.Entity = append(e.Entity, part)
	op := kmsg.NewAlterClientQuotasRequestEntryOp()
	op.Key, op.Value = "connection_creation_rate", perSecond
	e.Ops = append(e.Ops, op)
	req.Entries = append(req.Entries, e)
	if got := roundTrip[*kmsg.AlterClientQuotasResponse](r, req).Entries[0]; got.ErrorCode != 0 {
		r.t.Fatalf("set the rate of %v: %d %v", addr, got.ErrorCode, got.ErrorMessage)
	}
}

// describeLimits sends a DescribeLimits request and returns the response. The set function, if not nil, modifies the
// request first.
func describeLimits(r *rawConn, set func(*protocol.DescribeLimitsRequest)) *protocol.DescribeLimitsResponse {
	r.t.Helper()
	req := protocol.NewPtrDescribeLimitsRequest()
	if set != nil {
		set(req)
	}
	return roundTrip[*protocol.DescribeLimitsResponse](r, req)
}

func limitRow(resp *protocol.DescribeLimitsResponse, name, listener string) protocol.DescribeLimitsResponseLimit {
	for i := range resp.Limits {
		if l := resp.Limits[i]; l.Name == name && l.ListenerName == listener {
			return l
		}
	}
	return protocol.DescribeLimitsResponseLimit{}
}

func limitListener(resp *protocol.DescribeLimitsResponse, name string) protocol.DescribeLimitsResponseListener {
	for i := range resp.Listeners {
		if l := resp.Listeners[i]; l.ListenerName == name {
			return l
		}
	}
	return protocol.DescribeLimitsResponseListener{}
}

// dialFrom connects from the given loopback address.
func dialFrom(t *testing.T, source string, to netip.AddrPort) *rawConn {
	t.Helper()
	sourceAddr := netip.AddrPortFrom(netip.MustParseAddr(source), 0)
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(sourceAddr)}
	conn, err := d.DialContext(t.Context(), "tcp", to.String())
	if err != nil {
		t.Fatal(err)
	}
	return newRawConn(t, conn)
}

// timelineOf asks for the timelines with the client port of r, and drops those of other connections from that port. It
// fails the test unless exactly one remains.
func timelineOf(operator, r *rawConn) *protocol.DescribeConnectionTimelineResponse {
	operator.t.Helper()
	req := protocol.NewPtrDescribeConnectionTimelineRequest()
	req.ClientPort = int32(localAddr(r).Port())
	resp := roundTrip[*protocol.DescribeConnectionTimelineResponse](operator, req)
	resp.Connections = slices.DeleteFunc(resp.Connections, func(c protocol.DescribeConnectionTimelineResponseConnection) bool {
		return c.ClientPort == req.ClientPort && !isIDOf(c.ConnectionID, r)
	})
	if len(resp.Connections) != 1 {
		operator.t.Fatalf("timelines of %s = %+v, want one", localAddr(r), resp.Connections)
	}
	return resp
}

func TestDescribeLimitsReportsValuesSourcesAndUsage(t *testing.T) {
	t.Parallel()
	b := startTwoListenerBroker(t, nil, "max.connections=50", "listener.name.client.max.connections=3", "max.connections.per.ip=40", "max.connections.per.ip.overrides=127.0.0.9:2")
	operator := dial(t, b.Addr("INSIDE"))
	setConfig(operator, "", "max.connection.creation.rate", "1000")
	setConfig(operator, "1", "max.ssl.connections", "7")
	setIPRate(operator, nil, 500)
	setIPRate(operator, new("127.0.0.8"), 100)
	roundTrip[*kmsg.ApiVersionsResponse](dial(t, b.Addr("CLIENT")), versionsRequest(3))
	for range 2 {
		roundTrip[*kmsg.ApiVersionsResponse](dialFrom(t, "127.0.0.9", b.Addr("CLIENT")), versionsRequest(3))
	}
	resp := describeLimits(operator, nil)
	if resp.ErrorCode != 0 || resp.NodeID != 1 || resp.Time == 0 {
		t.Fatalf("answer = %+v", resp)
	}
	for _, want := range []protocol.DescribeLimitsResponseLimit{
		{Name: "max.connections", Scope: "broker", Value: 50, Source: "static", SetBy: "max.connections", InUse: 4, Unit: "connections"},
		{Name: "max.ssl.connections", Scope: "broker", Value: 7, Source: "dynamic broker", SetBy: "max.ssl.connections", Unit: "connections"},
		{Name: "max.connection.creation.rate", Scope: "broker", Value: 1000, Source: "dynamic default", SetBy: "max.connection.creation.rate", Unit: "connections/s"},
		{Name: "max.connections", ListenerName: "CLIENT", Scope: "listener", Value: 3, Source: "static", SetBy: "listener.name.client.max.connections", InUse: 3, Unit: "connections"},
		// The broker's value is also the limit of each listener without its own, including the inter-broker listener.
		{Name: "max.connections", ListenerName: "INSIDE", Scope: "listener", Value: 50, Source: "static", SetBy: "max.connections", InUse: 1, Unit: "connections"},
		{Name: "max.connection.creation.rate", ListenerName: "INSIDE", Scope: "listener", Value: 1000, Source: "dynamic default", SetBy: "max.connection.creation.rate", Unit: "connections/s"},
		{Name: "max.connections.per.ip", Scope: "address", Value: 40, Source: "static", SetBy: "max.connections.per.ip", InUse: 2, Unit: "connections"},
		{Name: "connection_creation_rate", Scope: "address", Value: 500, Source: "client quota", SetBy: "connection_creation_rate", Unit: "connections/s"},
	} {
		got := limitRow(resp, want.Name, want.ListenerName)
		want.CountedBy, want.Exactness = "broker", "exact"
		if want.Unit == "connections/s" { // a measured rate depends on timing
			if got.InUse < 0 || got.InUse > 4 {
				t.Errorf("%s of %q has %v in use", want.Name, want.ListenerName, got.InUse)
			}
			want.InUse = got.InUse
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s of %q = %+v, want %+v", want.Name, want.ListenerName, got, want)
		}
	}
	inside, outside := limitListener(resp, "INSIDE"), limitListener(resp, "CLIENT")
	if !inside.Protected || inside.TLS || inside.SecurityProtocol != "PLAINTEXT" || inside.Port != int32(b.Addr("INSIDE").Port()) || inside.Next.Outcome != "admitted" {
		t.Errorf("INSIDE = %+v", inside)
	}
	if outside.Protected || outside.Connections != 3 || outside.Next.Outcome != "waits for a slot" || outside.Next.Limit != "max.connections" || outside.Next.Scope != "listener" {
		t.Errorf("CLIENT = %+v", outside)
	}
	if q := outside.AcceptQueue; q.Exactness != "exact" || q.CountedBy != "kernel" || q.Backlog != 50 || q.Length != 0 || q.Overflows != -1 {
		t.Errorf("accept queue = %+v", q)
	}
	if resp.AddressCount != 3 || len(resp.Addresses) != 3 {
		t.Fatalf("addresses = %+v, want three", resp.Addresses)
	}
	for i, want := range []string{"127.0.0.9 2 2 500 false closed at once", "127.0.0.1 2 40 500 false admitted", "127.0.0.8 0 40 100 true admitted"} {
		a := resp.Addresses[i]
		if got := fmt.Sprint(a.Address, " ", a.Connections, " ", a.Max, " ", a.Rate, " ", a.RateOwn, " ", a.Next.Outcome); got != want {
			t.Errorf("address %d = %s, want %s", i, got, want)
		}
	}
	if a := resp.Addresses[0]; a.MaxSetBy != "max.connections.per.ip.overrides" || a.MaxSource != "static" || a.RateSource != "client quota" || a.Next.Limit != "max.connections.per.ip" {
		t.Errorf("address with a limit of its own = %+v", a)
	}

	filtered := describeLimits(operator, func(req *protocol.DescribeLimitsRequest) {
		req.ListenerFilter = new("client")
		req.AddressFilter = new("127.0.0.8/31")
		req.AddressLimit = 1
	})
	if len(filtered.Listeners) != 1 || limitRow(filtered, "max.connections", "INSIDE").Name != "" || limitRow(filtered, "max.connections", "").Name == "" ||
		filtered.AddressCount != 2 || len(filtered.Addresses) != 1 || filtered.Addresses[0].Address != "127.0.0.9" {
		t.Errorf("filtered = %+v", filtered)
	}
	for name, set := range map[string]func(*protocol.DescribeLimitsRequest){
		"address": func(req *protocol.DescribeLimitsRequest) { req.AddressFilter = new("here\x1b[2J") },
		"number":  func(req *protocol.DescribeLimitsRequest) { req.AddressLimit = -1 },
	} {
		if got := describeLimits(operator, set); got.ErrorCode != kerr.InvalidRequest.Code || got.ErrorMessage == nil || len(got.Limits) != 0 {
			t.Errorf("wrong %s = %+v, want INVALID_REQUEST and why", name, got)
		}
	}
}

func TestDescribeLimitsReportsWaitingConnectionsAndNextOutcome(t *testing.T) {
	t.Parallel()
	b := startTwoListenerBroker(t, nil, "listener.name.client.max.connections=2")
	operator := dial(t, b.Addr("INSIDE"))
	var admitted []*rawConn
	for range 2 {
		r := dial(t, b.Addr("CLIENT"))
		roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
		admitted = append(admitted, r)
	}
	began := time.Now().UnixMilli()
	var waiting []*rawConn
	for range 3 {
		r := dialFrom(t, "127.0.0.5", b.Addr("CLIENT"))
		r.send(versionsRequest(3))
		waiting = append(waiting, r)
	}
	var l protocol.DescribeLimitsResponseListener
	testenv.Eventually(t, "the acceptor holds one", func() bool {
		l = limitListener(describeLimits(operator, nil), "CLIENT")
		return l.Held != nil
	})
	if h := l.Held; h.Address != "127.0.0.5" || h.WaitsFor != "max.connections" || h.Scope != "listener" || h.DelayMillis != 0 || h.Since < began-1000 || h.Since > time.Now().UnixMilli() {
		t.Errorf("held = %+v", h)
	}
	if l.AcceptQueue.Length != 2 || l.Connections != 2 || l.Next.Outcome != "waits for a slot" {
		t.Errorf("listener = %+v, want two that wait to be accepted", l)
	}

	closeRequest := protocol.NewPtrCloseConnectionsRequest()
	closeRequest.ListenerFilter = new("CLIENT")
	closeRequest.Most = 1 // close at most one connection
	// Use the first connection, so that the second becomes the least recently active.
	roundTrip[*kmsg.ApiVersionsResponse](admitted[0], versionsRequest(3))
	closed := roundTrip[*protocol.CloseConnectionsResponse](operator, closeRequest)
	if closed.ErrorCode != 0 || closed.Matched != 2 || len(closed.Connections) != 1 || closed.Connections[0].ClientPort != int32(localAddr(admitted[1]).Port()) || closed.Pending != 0 {
		t.Errorf("closed = %+v, want the least recently active one", closed)
	}
	admitted[1].wantClosedWithoutResponse("a connection that was closed on request")
	if _, err := waiting[0].readResponse(false); err != nil {
		t.Errorf("who waited first is not served: %v", err)
	}
	timeline := protocol.NewPtrDescribeConnectionTimelineRequest()
	timeline.AddressFilter, timeline.ClientPort = new("127.0.0.5"), int32(localAddr(waiting[0]).Port())
	got := roundTrip[*protocol.DescribeConnectionTimelineResponse](operator, timeline)
	if len(got.Connections) != 1 || got.Matched != 1 {
		t.Fatalf("timelines = %+v, want that of who waited", got)
	}
	slot := findEvent(got.Connections[0], protocol.EventWaitedSlot)
	if slot.Limit != "max.connections" || slot.Scope != "listener" || slot.Micros <= 0 || findEvent(got.Connections[0], protocol.EventWaitedRate).Name != "" {
		t.Errorf("events = %+v, want a wait for the listener's slot alone", got.Connections[0].Events)
	}
}

// findEvent returns the first event of a timeline that has the given name, or the zero value.
func findEvent(c protocol.DescribeConnectionTimelineResponseConnection, name string) protocol.DescribeConnectionTimelineResponseEvent {
	for _, e := range c.Events {
		if e.Name == name {
			return e
		}
	}
	return protocol.DescribeConnectionTimelineResponseEvent{}
}

// With a rate of one per second over two samples, DescribeLimits must predict a delay once the rate is used up, and the
// next connection's timeline must show it.
func TestDescribeLimitsPredictsRateDelayOfNextConnection(t *testing.T) {
	t.Parallel()
	b := startTwoListenerBroker(t, nil, "quota.window.num=2", "quota.window.size.seconds=5", "listener.name.client.max.connection.creation.rate=1")
	operator := dial(t, b.Addr("INSIDE"))
	var next protocol.DescribeLimitsResponseNext
	testenv.Eventually(t, "a rate is used up", func() bool {
		next = limitListener(describeLimits(operator, nil), "CLIENT").Next
		if next.Outcome == "admitted" {
			roundTrip[*kmsg.ApiVersionsResponse](dial(t, b.Addr("CLIENT")), versionsRequest(3))
		}
		return next.Outcome != "admitted"
	})
	if next.Outcome != "waits for a rate" || next.Limit != "max.connection.creation.rate" || next.Scope != "listener" || next.Millis <= 0 || next.Millis > 5000 {
		t.Errorf("next = %+v", next)
	}
	waiter := dial(t, b.Addr("CLIENT"))
	waiter.send(versionsRequest(3))
	if _, err := waiter.readResponse(false); err != nil {
		t.Fatal(err)
	}
	got := timelineOf(operator, waiter).Connections[0]
	rate := findEvent(got, protocol.EventWaitedRate)
	if rate.Limit != "max.connection.creation.rate" || rate.Scope != "listener" || rate.Micros <= 0 || findEvent(got, protocol.EventWaitedSlot).Name != "" {
		t.Errorf("events = %+v, want a wait for the listener's rate alone", got.Events)
	}
}

// KAFKA-10023: a connection may wait for a slot after its rate delay. Each part of the wait must be attributed to its
// own limit.
func TestRateWaitFollowedBySlotWaitIsReportedSeparately(t *testing.T) {
	t.Parallel()
	b := startTwoListenerBroker(t, nil, "quota.window.num=2", "listener.name.client.max.connections=1", "listener.name.client.max.connection.creation.rate=1")
	operator := dial(t, b.Addr("INSIDE"))
	first := dial(t, b.Addr("CLIENT"))
	roundTrip[*kmsg.ApiVersionsResponse](first, versionsRequest(3))
	waiter := dial(t, b.Addr("CLIENT"))
	waiter.send(versionsRequest(3))
	var heldForRate, heldForSlot *protocol.DescribeLimitsResponseHeld
	testenv.Eventually(t, "it waits for the rate, then for the slot", func() bool {
		h := limitListener(describeLimits(operator, nil), "CLIENT").Held
		switch {
		case h == nil:
		case h.WaitsFor == "max.connection.creation.rate":
			heldForRate = h
		default:
			heldForSlot = h
		}
		return heldForSlot != nil
	})
	if heldForRate == nil || heldForRate.DelayMillis <= 0 || heldForRate.DelayMillis > 1000 || heldForSlot.WaitsFor != "max.connections" || heldForSlot.Since != heldForRate.Since {
		t.Fatalf("held for %+v, then for %+v", heldForRate, heldForSlot)
	}
	first.close()
	if _, err := waiter.readResponse(false); err != nil {
		t.Fatal(err)
	}
	got := timelineOf(operator, waiter).Connections[0]
	rate, slot := findEvent(got, protocol.EventWaitedRate), findEvent(got, protocol.EventWaitedSlot)
	if rate.Limit != "max.connection.creation.rate" || rate.Micros != heldForRate.DelayMillis*1000 || slot.Limit != "max.connections" || slot.Scope != "listener" ||
		slot.Micros <= 0 || slot.At-slot.Micros != rate.At {
		t.Errorf("events = %+v, want %d ms for the rate, then the rest for the slot", got.Events, heldForRate.DelayMillis)
	}
}

func TestExceededIPRateIsReportedInLimitsAndTimeline(t *testing.T) {
	t.Parallel()
	b := startTwoListenerBroker(t, nil, "quota.window.num=2")
	operator := dial(t, b.Addr("INSIDE"))
	setIPRate(operator, new("127.0.0.6"), 1)
	for range 3 {
		_ = dialFrom(t, "127.0.0.6", b.Addr("CLIENT"))
	}
	testenv.Eventually(t, "one is held", func() bool { return limitListener(describeLimits(operator, nil), "CLIENT").Throttled > 0 })
	resp := describeLimits(operator, func(req *protocol.DescribeLimitsRequest) { req.AddressFilter = new("127.0.0.6") })
	if len(resp.Addresses) != 1 || resp.Addresses[0].Next.Outcome != "held, then closed" || resp.Addresses[0].Next.Limit != "connection_creation_rate" ||
		resp.Addresses[0].Next.Millis <= 0 || resp.Addresses[0].Rate != 1 || !resp.Addresses[0].RateOwn {
		t.Errorf("address = %+v", resp.Addresses)
	}
	timeline := protocol.NewPtrDescribeConnectionTimelineRequest()
	timeline.AddressFilter = new("127.0.0.6")
	var refused []protocol.DescribeConnectionTimelineResponseConnection
	testenv.Eventually(t, "it is closed", func() bool {
		refused = slices.DeleteFunc(roundTrip[*protocol.DescribeConnectionTimelineResponse](operator, timeline).Connections,
			func(c protocol.DescribeConnectionTimelineResponseConnection) bool { return c.State != "refused" })
		return len(refused) > 0
	})
	end := findEvent(refused[0], protocol.EventClosed)
	if refused[0].ConnectionID != "" || refused[0].Reason != "per_ip_rate" || refused[0].ClosedBy != "broker" || end.Limit != "connection_creation_rate" ||
		end.Scope != "address" || end.Micros <= 0 || findEvent(refused[0], protocol.EventAdmitted).Name != "" {
		t.Errorf("refused = %+v", refused[0])
	}
}

// lineLog collects log output, so that a test can search its lines.
type lineLog struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *lineLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

// lastLine returns the last line that contains text, or "" if there is none.
func (l *lineLog) lastLine(text string) (last string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.buf.String()) {
		if strings.Contains(line, text) {
			last = line
		}
	}
	return last
}

func TestCloseConnectionsClosesOnlySelectedConnections(t *testing.T) {
	t.Parallel()
	log := &lineLog{}
	b := startTwoListenerBroker(t, []broker.Option{broker.WithLog(slog.New(slog.NewTextHandler(log, nil)))})
	operator := dial(t, b.Addr("INSIDE"))
	var clients []*rawConn
	for i := range 6 {
		r := dialFrom(t, "127.0.0."+strconv.Itoa(10+i), b.Addr("CLIENT"))
		roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
		clients = append(clients, r)
	}
	closeRequest := func(set func(*protocol.CloseConnectionsRequest)) *protocol.CloseConnectionsResponse {
		req := protocol.NewPtrCloseConnectionsRequest()
		set(req)
		return roundTrip[*protocol.CloseConnectionsResponse](operator, req)
	}
	open := func() int { return len(listConnections(operator, nil, nil, nil).Connections) }

	for name, set := range map[string]func(*protocol.CloseConnectionsRequest){
		"nothing":           func(*protocol.CloseConnectionsRequest) {},
		"a mistaken filter": func(req *protocol.CloseConnectionsRequest) { req.AddressFilter, req.All = new("10.0.0"), true },
		"a negative number": func(req *protocol.CloseConnectionsRequest) { req.All, req.Most = true, -1 },
	} {
		if got := closeRequest(set); got.ErrorCode != kerr.InvalidRequest.Code || got.ErrorMessage == nil || len(got.Connections) != 0 {
			t.Errorf("%s = %+v, want INVALID_REQUEST and why", name, got)
		}
	}
	would := closeRequest(func(req *protocol.CloseConnectionsRequest) { req.All, req.ValidateOnly = true, true })
	if len(would.Connections) != 6 || !would.Spared || would.Matched != 6 || open() != 7 || log.lastLine("closed connections on request") != "" {
		t.Errorf("what would be closed = %+v, and %d are open; want six of seven, and all still open", would, open())
	}

	got := closeRequest(func(req *protocol.CloseConnectionsRequest) { req.AddressFilter = new("127.0.0.10/31") })
	if len(got.Connections) != 2 || got.Spared || got.Pending != 0 || open() != 5 {
		t.Errorf("closed by address = %+v, and %d are open; want two closed, five left", got, open())
	}
	clients[0].wantClosedWithoutResponse("the first")
	clients[1].wantClosedWithoutResponse("the second")
	line := log.lastLine("closed connections on request")
	for _, want := range []string{"principal=User:ANONYMOUS", "host=127.0.0.1", "closed=2", "address_filter=127.0.0.10/31", got.Connections[0].ConnectionID} {
		if !strings.Contains(line, want) {
			t.Errorf("log = %q, want %q in it", line, want)
		}
	}

	id := would.Connections[2].ConnectionID
	byID := closeRequest(func(req *protocol.CloseConnectionsRequest) {
		req.ConnectionIDs = []string{id, "gone\x1b[2J", id, got.Connections[0].ConnectionID, "gone\x1b[2J"}
	})
	if len(byID.Connections) != 1 || byID.Connections[0].ConnectionID != id || !slices.Equal(byID.NotFound, []string{"gone\x1b[2J", got.Connections[0].ConnectionID}) || open() != 4 {
		t.Errorf("closed by id = %+v", byID)
	}
	if other := closeRequest(func(req *protocol.CloseConnectionsRequest) {
		req.ConnectionIDs = []string{would.Connections[3].ConnectionID}
		req.PrincipalFilter = new("User:bob")
	}); len(other.Connections) != 0 || len(other.NotFound) != 1 || open() != 4 {
		t.Errorf("an id whose connection is another's = %+v, want it left", other)
	}

	if all := closeRequest(func(req *protocol.CloseConnectionsRequest) { req.All = true }); len(all.Connections) != 3 || !all.Spared || open() != 1 {
		t.Errorf("all = %+v, want three closed and the one that asks left", all)
	}
	own := listConnections(operator, nil, nil, nil).Connections[0].ConnectionID
	suicide := closeRequest(func(req *protocol.CloseConnectionsRequest) { req.ConnectionIDs = []string{own} })
	if len(suicide.Connections) != 1 || suicide.Pending != 1 {
		t.Errorf("the connection that asks, by its id = %+v, want it to be closed after the answer", suicide)
	}
	operator.wantClosedWithoutResponse("the connection that named itself")

	operator = dial(t, b.Addr("INSIDE"))
	timeline := protocol.NewPtrDescribeConnectionTimelineRequest()
	timeline.ConnectionID = &id
	killed := roundTrip[*protocol.DescribeConnectionTimelineResponse](operator, timeline).Connections[0]
	if killed.Reason != "killed" || killed.ClosedBy != "operator" || killed.ClosedFor != "User:ANONYMOUS from 127.0.0.1" || killed.State != "closed" {
		t.Errorf("timeline = %+v, want to know who closed it", killed)
	}
	names := []string{}
	for _, e := range killed.Events {
		names = append(names, e.Name)
		if e.CountedBy == "" || e.Exactness == "" || e.At == 0 {
			t.Errorf("event without a source: %+v", e)
		}
	}
	if want := []string{"established", "accepted", "admitted", "registered", "first request", "last active", "closed"}; !slices.Equal(names, want) {
		t.Errorf("events = %q, want %q", names, want)
	}
	if killed.Events[0].CountedBy != "kernel" || killed.Events[1].CountedBy != "broker" {
		t.Errorf("events = %+v, want the first one of the kernel", killed.Events)
	}
}

// If the kernel source has observed when a connection was established, the timeline starts at the observed time, which
// is rated as exact. Otherwise the start is rated as rounded, and the response gives the reason.
func TestTimelineUsesKernelTimeIfAvailable(t *testing.T) {
	t.Parallel()
	kernel := &fakeKernel{report: func(ports []uint16) broker.KernelReport {
		r := broker.KernelReport{Mode: broker.KernelModeSockDiag, Why: "polled"}
		for _, port := range ports {
			r.Ports = append(r.Ports, broker.KernelPort{Port: port, Overflows: 4})
		}
		return r
	}}
	b := startTwoListenerBroker(t, []broker.Option{broker.WithKernel(kernel)})
	operator := dial(t, b.Addr("INSIDE"))
	firstEvent := func() (protocol.DescribeConnectionTimelineResponseEvent, string) {
		resp := timelineOf(operator, operator)
		return resp.Connections[0].Events[0], resp.KernelWhy
	}
	if q := limitListener(describeLimits(operator, nil), "CLIENT").AcceptQueue; q.Overflows != 4 || q.Exactness != "exact" {
		t.Errorf("accept queue = %+v, want the overflows that the kernel counted", q)
	}
	if e, reason := firstEvent(); e.Name != "established" || e.CountedBy != "kernel" || e.Exactness != "rounded" || reason != "polled" {
		t.Errorf("unseen = %+v, %q, want it rounded and why", e, reason)
	}
	page := roundTrip[*protocol.DescribeConnectionsResponse](operator, protocol.NewPtrDescribeConnectionsRequest())
	establishedAt := time.Now().Add(-time.Hour)
	kernel.mu.Lock()
	kernel.sockets = []broker.KernelSocket{{Cookie: page.Connections[0].SocketCookie, Since: establishedAt}}
	kernel.mu.Unlock()
	if e, reason := firstEvent(); e.At != establishedAt.UnixMicro() || e.Exactness != "exact" || reason != "" {
		t.Errorf("seen = %+v, %q, want the kernel's time, exact", e, reason)
	}
}

func TestTimelineHasTheStagesOfItsListenersProtocol(t *testing.T) {
	t.Parallel()
	eventNames := func(r *rawConn) (all []string) {
		resp := timelineOf(r, r)
		for i := range resp.Connections[0].Events {
			all = append(all, resp.Connections[0].Events[i].Name)
		}
		return all
	}
	p := newPKI(t)
	b := start(t, fourProtocols(t, p))
	for what, test := range map[string]struct {
		of   *rawConn
		want []string
	}{
		"TLS": {
			overTLS(t, dial(t, b.Addr("SSL_V4")), p.client(t, pkix.Name{CommonName: "bob", OrganizationalUnit: []string{"apps"}})),
			[]string{"established", "accepted", "admitted", "registered", "tls done", "first request", "last active"},
		},
		"SASL": {
			login(t, authorizedBroker(t), "root"),
			[]string{"established", "accepted", "admitted", "registered", "authenticated", "first request", "last active"},
		},
	} {
		got := eventNames(test.of)
		// Ignore the order: bytes can arrive before the stage that they complete has ended.
		slices.Sort(got)
		slices.Sort(test.want)
		if !slices.Equal(got, test.want) {
			t.Errorf("events over %s = %q, want %q", what, got, test.want)
		}
	}
}

func TestTimelinesOfTheLatestConnectionsComeLastAndAreBounded(t *testing.T) {
	t.Parallel()
	b := startTwoListenerBroker(t, nil)
	operator := dial(t, b.Addr("INSIDE"))
	roundTrip[*kmsg.ApiVersionsResponse](operator, versionsRequest(3)) // so that it is accepted first: its listener has its own acceptor
	for range 12 {
		r := dial(t, b.Addr("CLIENT"))
		roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
		r.close()
	}
	last := dial(t, b.Addr("CLIENT"))
	roundTrip[*kmsg.ApiVersionsResponse](last, versionsRequest(3))
	lines := func(set func(*protocol.DescribeConnectionTimelineRequest)) *protocol.DescribeConnectionTimelineResponse {
		req := protocol.NewPtrDescribeConnectionTimelineRequest()
		if set != nil {
			set(req)
		}
		return roundTrip[*protocol.DescribeConnectionTimelineResponse](operator, req)
	}
	var all *protocol.DescribeConnectionTimelineResponse
	testenv.Eventually(t, "all are remembered, and the closes seen", func() bool {
		all = lines(nil)
		return all.Matched == 14 && len(all.Connections) == 10 && all.Connections[8].ClosedBy != ""
	})
	if all.Connections[9].ClientPort != int32(localAddr(last).Port()) || all.Connections[9].State != "open" || all.Connections[8].ClosedBy != "client" {
		t.Errorf("latest = %+v, want ten and the open one last", all)
	}
	if got := lines(func(req *protocol.DescribeConnectionTimelineRequest) {
		req.ListenerFilter, req.Most = new("client"), 1000
	}); got.Matched != 13 || len(got.Connections) != 13 {
		t.Errorf("of the listener = %d of %d, want 13", len(got.Connections), got.Matched)
	}
	for name, set := range map[string]func(*protocol.DescribeConnectionTimelineRequest){
		"address": func(req *protocol.DescribeConnectionTimelineRequest) { req.AddressFilter = new("") },
		"port":    func(req *protocol.DescribeConnectionTimelineRequest) { req.ClientPort = 65536 },
		"number":  func(req *protocol.DescribeConnectionTimelineRequest) { req.Most = -1 },
	} {
		if got := lines(set); got.ErrorCode != kerr.InvalidRequest.Code || got.ErrorMessage == nil || len(got.Connections) != 0 {
			t.Errorf("wrong %s = %+v, want INVALID_REQUEST and why", name, got)
		}
	}
	if got := lines(func(req *protocol.DescribeConnectionTimelineRequest) { req.ConnectionID = new("\x00nobody") }); got.ErrorCode != 0 || got.Matched != 0 {
		t.Errorf("an id that nobody has = %+v, want nothing", got)
	}
}

func TestLimitRequestsNeedClusterPermissionsAndRefusalsRevealNothing(t *testing.T) {
	t.Parallel()
	addr := authorizedBroker(t)
	root := &superUser{rawConn: login(t, addr, "root")}
	alice, victim := login(t, addr, "alice"), login(t, addr, "bob")
	id := findConnection(listConnections(root.rawConn, nil, nil, nil).Connections, victim).ConnectionID
	limits := protocol.NewPtrDescribeLimitsRequest()
	timeline := protocol.NewPtrDescribeConnectionTimelineRequest()
	closeRequest := protocol.NewPtrCloseConnectionsRequest()
	closeRequest.ConnectionIDs, closeRequest.ValidateOnly = []string{id}, true
	for _, test := range []struct {
		rules          string
		describe, kill bool
	}{
		{"", false, false},
		{"allow DESCRIBE_CONFIGS Cluster kafka-cluster; allow CLUSTER_ACTION Cluster kafka-cluster", false, false},
		{"allow DESCRIBE Cluster kafka-cluster", true, false},
		{"allow ALTER Cluster kafka-cluster", true, true},
		{"allow ALTER Cluster kafka-cluster; deny DESCRIBE Cluster kafka-cluster", false, true},
		{"allow ALL Cluster kafka-cluster; deny ALTER Cluster kafka-cluster", true, false},
		{"allow ALL Cluster kafka-cluster", true, true},
	} {
		root.replaceACLs(parseACLs(t, test.rules))
		l := roundTrip[*protocol.DescribeLimitsResponse](alice, limits)
		tl := roundTrip[*protocol.DescribeConnectionTimelineResponse](alice, timeline)
		c := roundTrip[*protocol.CloseConnectionsResponse](alice, closeRequest)
		if test.describe != (l.ErrorCode == 0 && len(l.Limits) > 0) || test.describe != (tl.ErrorCode == 0 && len(tl.Connections) > 0) || test.kill != (c.ErrorCode == 0 && len(c.Connections) == 1) {
			t.Errorf("with %q: limits %+v, timeline %+v, close %+v", test.rules, l, tl, c)
		}
		// A refusal contains only CLUSTER_AUTHORIZATION_FAILED (31). It reveals neither the broker's ID nor whether the
		// connection exists.
		if !test.describe && (!isBareClusterAuthorizationFailure(l) || !isBareClusterAuthorizationFailure(tl)) {
			t.Errorf("with %q: refused with %+v and %+v", test.rules, l, tl)
		}
		if !test.kill && !isBareClusterAuthorizationFailure(c) {
			t.Errorf("with %q: refused with %+v", test.rules, c)
		}
	}
	root.replaceACLs(parseACLs(t, "allow DESCRIBE Cluster kafka-cluster"))
	closeRequest.ValidateOnly = false
	roundTrip[*protocol.CloseConnectionsResponse](alice, closeRequest)
	if findConnection(listConnections(root.rawConn, nil, nil, nil).Connections, victim) == nil {
		t.Error("an unauthorized client closed a connection")
	}
}

// isBareClusterAuthorizationFailure reports whether resp contains CLUSTER_AUTHORIZATION_FAILED with its message, and
// nothing else.
func isBareClusterAuthorizationFailure(resp kmsg.Response) bool {
	code, text := kerr.ClusterAuthorizationFailed.Code, new("Cluster authorization failed.")
	want := resp.RequestKind().ResponseKind() // an empty response of the same type
	switch r := want.(type) {
	case *protocol.DescribeLimitsResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	case *protocol.DescribeConnectionTimelineResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	case *protocol.CloseConnectionsResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	}
	return bytes.Equal(resp.AppendTo(nil), want.AppendTo(nil))
}
