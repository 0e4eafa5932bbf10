package broker_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// connectionAttempt is a client that connects, runs a TLS handshake if needed, and sends one request. The done channel
// receives nil when the response has arrived, or else the error.
type connectionAttempt struct {
	*rawConn

	done chan error
}

// connect starts a connectionAttempt from the given loopback address. config is nil for plaintext. The kernel
// establishes the connection even if the broker does not accept it, unless the accept queue is full.
func connect(t *testing.T, source string, to netip.AddrPort, config *tls.Config) *connectionAttempt {
	t.Helper()
	a := &connectionAttempt{dialFrom(t, source, to), make(chan error, 1)}
	if config != nil {
		a.conn = tls.Client(a.conn, config)
	}
	go func() { a.done <- a.exchange() }()
	return a
}

// exchange sends an ApiVersions request and reads the whole response.
func (a *connectionAttempt) exchange() error {
	req := versionsRequest(3)
	a.renewDeadline()
	if _, err := a.conn.Write(encodeFrame(req.Key(), req.Version, true, req.AppendTo(nil))); err != nil {
		return err
	}
	var size [4]byte
	if _, err := io.ReadFull(a.conn, size[:]); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, a.conn, int64(binary.BigEndian.Uint32(size[:])))
	return err
}

// wantServed fails the test unless the broker responds.
func (a *connectionAttempt) wantServed(description string) {
	a.t.Helper()
	select {
	case err := <-a.done:
		if err != nil {
			a.t.Fatalf("%s: %v, want it served", description, err)
		}
	case <-time.After(30 * time.Second):
		a.t.Fatalf("%s waits, want it served", description)
	}
}

// waitingThreshold is how long a client must go without a response to count as waiting. A broker that serves a client
// responds much sooner. A longer time would only slow the tests down.
const waitingThreshold = 250 * time.Millisecond

// wantWaiting fails the test unless the connection stays open without a response for waitingThreshold. Its later
// outcome can still be checked.
func (a *connectionAttempt) wantWaiting(description string) {
	a.t.Helper()
	select {
	case err := <-a.done:
		a.t.Fatalf("%s: done with %v, want it to wait", description, err)
	case <-time.After(waitingThreshold):
	}
}

// wantRefused fails the test unless the broker closes the connection without a response.
func (a *connectionAttempt) wantRefused(description string) {
	a.t.Helper()
	select {
	case err := <-a.done:
		if !errors.Is(err, io.EOF) && !isReset(err) {
			a.t.Fatalf("%s: %v, want it closed", description, err)
		}
	case <-time.After(30 * time.Second):
		a.t.Fatalf("%s waits, want it closed", description)
	}
}

// wantClosed fails the test unless the broker closes a connection that it has served.
func (a *connectionAttempt) wantClosed(description string) {
	a.t.Helper()
	if err := a.conn.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
		a.t.Fatal(err)
	}
	if n, err := io.Copy(io.Discard, a.conn); errors.Is(err, os.ErrDeadlineExceeded) {
		a.t.Errorf("%s: open after %d bytes, want it closed", description, n)
	}
}

// wantStillServed fails the test unless another request on the connection gets a response.
func (a *connectionAttempt) wantStillServed(description string) {
	a.t.Helper()
	if err := a.exchange(); err != nil {
		a.t.Fatalf("%s: %v, want it served still", description, err)
	}
}

// insecureTLS returns a client configuration that does not verify the server's certificate.
func insecureTLS() *tls.Config { return &tls.Config{InsecureSkipVerify: true} }

// startLimitsBroker starts a broker with the listeners CLIENT (PLAINTEXT), SECURE (SSL), LOGIN (SASL_SSL) and INSIDE,
// which is the inter-broker listener. Each has one network thread. extraProperties is appended to the properties file,
// and so takes precedence.
func startLimitsBroker(t *testing.T, extraProperties string) *broker.Broker {
	t.Helper()
	return start(t, loadConfig(t, limitsBrokerProperties(t)+extraProperties))
}

// limitsBrokerProperties writes a key store and returns the properties of the broker that [startLimitsBroker]
// describes.
func limitsBrokerProperties(t *testing.T) string {
	t.Helper()
	store := filepath.Join(t.TempDir(), "one.pem")
	writePEMStores(t, store, "one", []string{"localhost"})
	return fmt.Sprintf(`listeners=CLIENT://127.0.0.1:0,SECURE://127.0.0.1:0,LOGIN://127.0.0.1:0,INSIDE://127.0.0.1:0
listener.security.protocol.map=CLIENT:PLAINTEXT,SECURE:SSL,LOGIN:SASL_SSL,INSIDE:PLAINTEXT
inter.broker.listener.name=INSIDE
sasl.enabled.mechanisms=SCRAM-SHA-256
num.network.threads=1
ssl.keystore.type=PEM
ssl.keystore.location=%s
`, store)
}

// limitCase describes one connection limit and the exact number of clients that it admits.
type limitCase struct {
	name            string
	static          string             // the limit as static properties
	dynamic         map[string]*string // the same limit as dynamic configs
	listener        string
	admittedClients int    // number of clients admitted, besides the admin connection on INSIDE from 127.0.0.1
	outcome         string // outcome of the next connection: "waits", "delayed" or "refused"
}

// limitCases returns a case for every connection limit, in which only that limit is reached. A rate of one per second
// over two windows of ten seconds admits ten connections and delays the next.
func limitCases() []limitCase {
	const slow = "quota.window.num=2\nquota.window.size.seconds=10\n"
	one := new("1")
	return []limitCase{
		{
			"max.connections", "max.connections=3\n",
			map[string]*string{"max.connections": new("3")},
			"CLIENT", 2, "waits",
		},
		{
			"max.connections of a TLS listener's clients", "max.connections=3\n",
			map[string]*string{"max.connections": new("3")},
			"SECURE", 2, "waits",
		},
		{
			"max.connections as the limit of a listener that has none", "max.connections=2\nlistener.name.inside.max.connections=9\n",
			map[string]*string{"max.connections": new("2"), "listener.name.inside.max.connections": new("9")},
			"CLIENT", 1, "waits",
		},
		{
			"max.connections as the limit of the inter-broker listener", "max.connections=3\n",
			map[string]*string{"max.connections": new("3")},
			"INSIDE", 2, "waits",
		},
		{
			"listener.name.client.max.connections", "listener.name.client.max.connections=3\n",
			map[string]*string{"listener.name.client.max.connections": new("3")},
			"CLIENT", 3, "waits",
		},
		{
			"listener.name.inside.max.connections", "listener.name.inside.max.connections=3\n",
			map[string]*string{"listener.name.inside.max.connections": new("3")},
			"INSIDE", 2, "waits",
		},
		{
			"max.ssl.connections", "max.ssl.connections=3\n",
			map[string]*string{"max.ssl.connections": new("3")},
			"SECURE", 3, "waits",
		},
		{
			"max.ssl.connections on SASL_SSL", "max.ssl.connections=3\n",
			map[string]*string{"max.ssl.connections": new("3")},
			"LOGIN", 3, "waits",
		},
		{
			"max.connections.per.ip", "max.connections.per.ip=3\n",
			map[string]*string{"max.connections.per.ip": new("3")},
			"CLIENT", 3, "refused",
		},
		{
			"max.connections.per.ip on TLS", "max.connections.per.ip=3\n",
			map[string]*string{"max.connections.per.ip": new("3")},
			"SECURE", 3, "refused",
		},
		{
			"max.connections.per.ip.overrides", "max.connections.per.ip.overrides=127.0.0.1:9,127.0.0.2:3\n",
			map[string]*string{"max.connections.per.ip.overrides": new("127.0.0.1:9,127.0.0.2:3")},
			"CLIENT", 3, "refused",
		},
		{
			"max.connection.creation.rate", slow + "max.connection.creation.rate=1\nlistener.name.client.max.connection.creation.rate=100\n",
			map[string]*string{"max.connection.creation.rate": one, "listener.name.client.max.connection.creation.rate": new("100")},
			"CLIENT", 10, "delayed",
		},
		{
			"listener.name.client.max.connection.creation.rate", slow + "listener.name.client.max.connection.creation.rate=1\n",
			map[string]*string{"listener.name.client.max.connection.creation.rate": one},
			"CLIENT", 10, "delayed",
		},
		{
			"listener.name.inside.max.connection.creation.rate", slow + "listener.name.inside.max.connection.creation.rate=1\n",
			map[string]*string{"listener.name.inside.max.connection.creation.rate": one},
			"INSIDE", 9, "delayed",
		},
	}
}

// The test catches a limit that is parsed and described but not enforced.
func TestEachLimitAdmitsExactlyItsValue(t *testing.T) {
	t.Parallel()
	for _, limit := range limitCases() {
		for _, level := range []string{"static", "dynamic", "dynamic default"} {
			t.Run(limit.name+" "+level, func(t *testing.T) {
				t.Parallel()
				extraProperties := limit.static
				if level != "static" {
					extraProperties = "quota.window.num=2\nquota.window.size.seconds=10\n"
				}
				b := startLimitsBroker(t, extraProperties)
				began := time.Now()
				admin := dial(t, b.Addr("INSIDE"))
				roundTrip[*kmsg.ApiVersionsResponse](admin, versionsRequest(3)) // it counts only once it is accepted
				switch level {
				case "dynamic":
					mustAlter(admin, "1", limit.dynamic)
				case "dynamic default":
					mustAlter(admin, "", limit.dynamic)
				}
				checkLimit(t, b, &limit, began)
			})
		}
	}
}

// wantOnePerSecond checks a rate of one per second whose burst is used up: the nth further client is served no sooner
// than n seconds after the burst began. A busy machine may have taken that long anyway, so it connects until a client
// has to wait.
func wantOnePerSecond(t *testing.T, addr netip.AddrPort, began time.Time) {
	t.Helper()
	const rounding = 10 * time.Millisecond // the broker counts whole milliseconds
	for due := time.Second; ; due += time.Second {
		asked := time.Since(began)
		connect(t, "127.0.0.2", addr, nil).wantServed("one more, after its delay")
		served := time.Since(began)
		if served < due-rounding {
			t.Fatalf("one more was served %v after the burst began, want it delayed until %v", served, due)
		}
		if served-asked >= waitingThreshold {
			return
		}
	}
}

// checkLimit opens as many connections as a limit admits, and checks the outcome of one more. For a limit on the count,
// it also checks that closing a connection frees a slot. The broker had no connection before began.
func checkLimit(t *testing.T, b *broker.Broker, c *limitCase, began time.Time) {
	t.Helper()
	addr := b.Addr(c.listener)
	var config *tls.Config
	if c.listener == "SECURE" || c.listener == "LOGIN" {
		config = insecureTLS()
	}
	var admitted []*connectionAttempt
	for i := range c.admittedClients {
		a := connect(t, "127.0.0.2", addr, config)
		a.wantServed(fmt.Sprintf("client %d of %d", i+1, c.admittedClients))
		admitted = append(admitted, a)
	}
	if c.outcome == "delayed" {
		wantOnePerSecond(t, addr, began)
		return
	}
	extra := connect(t, "127.0.0.2", addr, config)
	if c.outcome == "refused" {
		extra.wantRefused("one more")
		admitted[0].close()
		testenv.Eventually(t, "a place is free again", func() bool {
			again := connect(t, "127.0.0.2", addr, config)
			return <-again.done == nil
		})
		return
	}
	extra.wantWaiting("one more")
	admitted[0].close()
	extra.wantServed("one more, once one has gone")
}

func TestIPRateDelaysAndThenClosesExcessConnection(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "quota.window.num=2\nquota.window.size.seconds=1\n")
	admin := dial(t, b.Addr("INSIDE"))
	setIPRate(admin, new("127.0.0.2"), 2)
	for range 2 {
		connect(t, "127.0.0.2", b.Addr("CLIENT"), nil).wantServed("a connection within the rate")
	}
	held := connect(t, "127.0.0.2", b.Addr("CLIENT"), nil)
	elsewhere := connect(t, "127.0.0.2", b.Addr("SECURE"), insecureTLS())
	connect(t, "127.0.0.3", b.Addr("CLIENT"), nil).wantServed("another address")
	held.wantRefused("a connection too many, when its time is up")
	elsewhere.wantRefused("one too many over all listeners")
	removeIPRate(admin, new("127.0.0.2"))
	connect(t, "127.0.0.2", b.Addr("CLIENT"), nil).wantServed("a connection without a rate")

	// The default applies to addresses without their own rate. A rate close to zero admits no connection.
	setIPRate(admin, nil, 1e-7)
	setIPRate(admin, new("127.0.0.1"), 1000)
	connect(t, "127.0.0.4", b.Addr("CLIENT"), nil).wantRefused("an address with the default")
	connect(t, "127.0.0.1", b.Addr("CLIENT"), nil).wantServed("an address with its own")
	removeIPRate(admin, nil)
	connect(t, "127.0.0.4", b.Addr("CLIENT"), nil).wantServed("an address once there is no default")
}

func TestStaticPerIPOverridesAcceptHostNames(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "max.connections.per.ip=0\nmax.connections.per.ip.overrides=127.0.0.2:1, localhost:9 ,127.2:3\n")
	dial(t, b.Addr("INSIDE")) // comes from 127.0.0.1, which the override for localhost admits
	var admitted []*connectionAttempt
	for range 3 { // 127.2 is short for 127.0.0.2, and the last entry for an address wins, so its limit is 3
		a := connect(t, "127.0.0.2", b.Addr("CLIENT"), nil)
		a.wantServed("an address with an override")
		admitted = append(admitted, a)
	}
	connect(t, "127.0.0.2", b.Addr("CLIENT"), nil).wantRefused("one more than the override")
	connect(t, "127.0.0.3", b.Addr("CLIENT"), nil).wantRefused("an address without one")
	connect(t, "127.0.0.1", b.Addr("CLIENT"), nil).wantServed("an address by its name")
	for _, a := range admitted {
		a.wantStillServed("an address with an override")
	}
}

func TestStaticLimitOfZeroAdmitsNoConnection(t *testing.T) {
	t.Parallel()
	for limit, listener := range map[string]string{"max.ssl.connections": "SECURE", "listener.name.client.max.connections": "CLIENT"} {
		b := startLimitsBroker(t, limit+"=0\n")
		connect(t, "127.0.0.1", b.Addr("INSIDE"), nil).wantServed("another listener")
		config := insecureTLS()
		if listener == "CLIENT" {
			config = nil
		}
		connect(t, "127.0.0.1", b.Addr(listener), config).wantWaiting(limit)
	}
}

// wantShutdownWithin shuts a broker down, and fails the test if that takes longer than timeout.
func wantShutdownWithin(t *testing.T, b *broker.Broker, timeout time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := b.Shutdown(ctx); err != nil {
		t.Errorf("Shutdown = %v, want nil", err)
	}
}

// Kafka's shutdown hangs in this case, because its acceptor waits for a slot forever.
func TestShutdownSucceedsWhileAClientWaitsForASlot(t *testing.T) {
	t.Parallel()
	b, err := broker.New(loadConfig(t, limitsBrokerProperties(t)+"listener.name.client.max.connections=0\n"), broker.WithLog(testLog(t)))
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- b.Serve(context.WithoutCancel(t.Context())) }()
	<-b.Ready()
	waiting := connect(t, "127.0.0.1", b.Addr("CLIENT"), nil)
	waiting.wantWaiting("a client of a listener for nobody")
	wantShutdownWithin(t, b, 20*time.Second)
	if err := <-served; err != nil {
		t.Errorf("Serve = %v, want nil", err)
	}
	waiting.wantRefused("a client that waited")
}
