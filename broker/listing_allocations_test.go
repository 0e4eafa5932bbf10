package broker_test

import (
	"crypto/x509/pkix"
	"encoding/binary"
	"io"
	"log/slog"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Not parallel: allocations are counted for the whole process.
func TestTheListAllocatesNothingPerRow(t *testing.T) {
	const few, many = 6, 60 // connections on each listener
	p := newPKI(t)
	cfg := fourProtocols(t, p)
	b := start(t, cfg, broker.WithLog(slog.New(slog.DiscardHandler)))
	operator := dial(t, b.Addr("PLAINTEXT_V4"))
	name := strings.Repeat("b", 40) // the compiler joins up to 32 bytes on the stack
	certified := p.client(t, pkix.Name{CommonName: name, OrganizationalUnit: []string{"apps"}})
	connect := func(n int) {
		for i := range n * len(cfg.Listeners) {
			l := &cfg.Listeners[i/n]
			r := dial(t, b.Addr(l.Name))
			if l.Protocol.TLS() {
				r = overTLS(t, r, certified)
			}
			roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
			if l.Protocol.SASL() {
				roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
				roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest("\x00alice\x00alice-secret"))
			}
		}
	}
	cases := []struct {
		name      string
		req       protocol.ListClientConnectionsRequest
		listeners int // that it matches
		before    int
	}{
		{name: "no filter", listeners: 8},
		{name: "TLS principal", req: protocol.ListClientConnectionsRequest{PrincipalFilter: new("User:" + name)}, listeners: 2},
		{name: "SASL principal", req: protocol.ListClientConnectionsRequest{PrincipalFilter: new("User:alice")}, listeners: 4},
		{name: "IPv4 address", req: protocol.ListClientConnectionsRequest{ClientAddressFilter: new("127.0.0.1")}, listeners: 4},
		{name: "IPv6 address", req: protocol.ListClientConnectionsRequest{ClientAddressFilter: new("::1")}, listeners: 4},
		{name: "listener", req: protocol.ListClientConnectionsRequest{ListenerFilter: new("sasl_ssl_v6")}, listeners: 1},
	}
	connect(few)
	for i := range cases {
		cases[i].before = countAllocations(operator, &cases[i].req)
	}
	connect(many - few)
	// Slices double a few times more. One allocation per row on a single listener would add 54.
	const growth = 12
	for _, c := range cases {
		if rows := len(roundTrip[*protocol.ListClientConnectionsResponse](operator, &c.req).Connections); rows/many != c.listeners {
			t.Errorf("%s: %d rows, want %d of each of %d listeners", c.name, rows, many, c.listeners)
		}
		after := countAllocations(operator, &c.req)
		t.Logf("%s: %d allocations for %d rows, %d for %d", c.name, c.before, few*c.listeners, after, many*c.listeners)
		if after > c.before+growth {
			t.Errorf("%s: ten times the rows take %d more allocations, want at most %d", c.name, after-c.before, growth)
		}
	}
}

// countAllocations counts the allocations from sending req to the last byte of its response, which is not decoded. It returns the least of
// several runs: timers allocate too, and under the race detector a [sync.Pool] drops items at random.
func countAllocations(r *rawConn, req kmsg.Request) int {
	r.t.Helper()
	frame := encodeRequest(req)
	exchange := func() {
		r.sendBytes(frame)
		var size uint32
		if err := binary.Read(r.conn, binary.BigEndian, &size); err != nil {
			r.t.Fatal(err)
		}
		if _, err := io.CopyN(io.Discard, r.conn, int64(size)); err != nil {
			r.t.Fatal(err)
		}
	}
	const runs = 10
	least := math.MaxInt
	for range runs {
		least = min(least, int(testing.AllocsPerRun(1, exchange)))
	}
	return least
}
