package broker_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// connectServed connects n clients from the source address, checks that each is served, and leaves them open.
func connectServed(t *testing.T, n int, source string, b *broker.Broker, listener string) []*connectionAttempt {
	t.Helper()
	config := insecureTLS()
	// CLIENT and INSIDE are plaintext listeners. Callers pass any other listener only if it uses TLS.
	if listener == "CLIENT" || listener == "INSIDE" {
		config = nil
	}
	var all []*connectionAttempt
	for i := range n {
		a := connect(t, source, b.Addr(listener), config)
		a.wantServed(fmt.Sprintf("client %d of %d on %s", i+1, n, listener))
		all = append(all, a)
	}
	return all
}

// inUse returns the number of connections that count towards the named limit of a listener, or of the whole broker if
// listener is "".
func inUse(admin *rawConn, name, listener string) int {
	admin.t.Helper()
	return int(limitRow(describeLimits(admin, nil), name, listener).InUse)
}

// An unresponsive DNS server delays the request that sets the overrides, but not the broker's shutdown. The test is not
// parallel, because it replaces the process's resolver.
func TestShutdownDoesNotWaitForOverrideLookups(t *testing.T) { // not parallel: the test replaces net.DefaultResolver
	lookupStarted := make(chan struct{}, 100)
	originalResolver := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		lookupStarted <- struct{}{}
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	defer func() { net.DefaultResolver = originalResolver }()
	b := startLimitsBroker(t, "")
	admin := dial(t, b.Addr("INSIDE"))
	admin.send(alterRequest("1", map[string]*string{"max.connections.per.ip.overrides": new("a.example:1,b.example:1,c.example:1,d.example:1")}))
	<-lookupStarted
	wantShutdownWithin(t, b, 4*time.Second) // shorter than the timeout of a single lookup
}

func TestAlteredPerIPLimitAppliesToTheNextConnection(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "")
	admin := dialFrom(t, "127.0.0.9", b.Addr("INSIDE"))
	admitted := connectServed(t, 2, "127.0.0.1", b, "CLIENT")
	mustAlter(admin, "1", map[string]*string{"max.connections.per.ip": new("5")})
	admitted = append(admitted, connectServed(t, 3, "127.0.0.1", b, "CLIENT")...)
	connect(t, "127.0.0.1", b.Addr("CLIENT"), nil).wantRefused("the sixth")
	mustAlter(admin, "1", map[string]*string{"max.connections.per.ip.overrides": new("localhost:7")})
	admitted = append(admitted, connectServed(t, 2, "127.0.0.1", b, "CLIENT")...)
	connect(t, "127.0.0.1", b.Addr("CLIENT"), nil).wantRefused("the eighth")

	// Lowering the limit closes no connection.
	mustAlter(admin, "1", map[string]*string{"max.connections.per.ip.overrides": new("localhost:1")})
	connect(t, "127.0.0.1", b.Addr("CLIENT"), nil).wantRefused("one more")
	for _, a := range admitted {
		a.wantStillServed("who was there before")
	}
	mustAlter(admin, "1", map[string]*string{"max.connections.per.ip.overrides": nil, "max.connections.per.ip": nil})
	connectServed(t, 2, "127.0.0.1", b, "CLIENT")
}

func TestWaitingClientIsServedWhenAnotherClosesOrTheLimitIsRaised(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		what string
		free func(admin *rawConn, inside []*connectionAttempt)
	}{
		{"a client goes", func(_ *rawConn, inside []*connectionAttempt) { inside[2].close() }},
		{"the limit is raised", func(admin *rawConn, _ []*connectionAttempt) {
			mustAlter(admin, "1", map[string]*string{"max.connections": new("7")})
		}},
		{"the limit of all brokers comes into force", func(admin *rawConn, _ []*connectionAttempt) {
			mustAlter(admin, "", map[string]*string{"max.connections": new("9")})
			mustAlter(admin, "1", map[string]*string{"max.connections": nil})
		}},
		{"there is no limit any more", func(admin *rawConn, _ []*connectionAttempt) {
			mustAlter(admin, "1", map[string]*string{"max.connections": nil})
		}},
	} {
		t.Run(c.what, func(t *testing.T) {
			t.Parallel()
			b := startLimitsBroker(t, "")
			admin := dial(t, b.Addr("INSIDE"))
			mustAlter(admin, "1", map[string]*string{"max.connections": new("6")})
			inside := connectServed(t, 5, "127.0.0.1", b, "CLIENT")
			sixth := connect(t, "127.0.0.1", b.Addr("CLIENT"), nil)
			sixth.wantWaiting("the sixth client")
			c.free(admin, inside)
			sixth.wantServed("the sixth client, when " + c.what)
		})
	}
}

func TestListenersHaveLimitsOfTheirOwn(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "")
	// this connection is closed right away, so it does not count towards the limits below
	shortLived := dial(t, b.Addr("LOGIN"))
	shortLived.close()
	inside := dial(t, b.Addr("INSIDE"))
	mustAlter(inside, "", map[string]*string{
		"max.connections": new("10"), "listener.name.inside.max.connections": new("5"), "listener.name.client.max.connections": new("5"),
	})
	first := connectServed(t, 5, "127.0.0.1", b, "CLIENT")
	connectServed(t, 4, "127.0.0.1", b, "INSIDE")
	connect(t, "127.0.0.1", b.Addr("CLIENT"), nil).wantWaiting("the sixth client")
	sixth := connect(t, "127.0.0.1", b.Addr("INSIDE"), nil)
	sixth.wantWaiting("the sixth of the inter-broker listener")
	mustAlter(inside, "1", map[string]*string{"listener.name.inside.max.connections": new("7")})
	sixth.wantServed("the sixth, once its listener has seven")
	last := connectServed(t, 1, "127.0.0.1", b, "INSIDE")
	eighth := connect(t, "127.0.0.1", b.Addr("INSIDE"), nil)
	eighth.wantWaiting("the eighth")
	last[0].close()
	eighth.wantServed("the eighth, when one of its listener has gone")

	// There are now twelve connections, and the broker-wide limit is ten, so the broker closes two connections on
	// CLIENT.
	testenv.Eventually(t, "the total is ten again", func() bool { return inUse(inside, "max.connections", "") == 10 })
	if left := inUse(inside, "max.connections", "CLIENT"); left != 3 {
		t.Errorf("CLIENT has %d connections, want 3", left)
	}
	first[0].wantClosed("the least recently active client")
}

func TestInterBrokerConnectionsEvictClientsAtTheLimit(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "max.connections=10\nlistener.name.inside.max.connections=20\n")
	admin := dial(t, b.Addr("INSIDE"))
	clients := connectServed(t, 5, "127.0.0.1", b, "CLIENT")
	brokers := connectServed(t, 4, "127.0.0.1", b, "INSIDE")
	for _, a := range clients[:3] {
		a.wantStillServed("a client that is active")
	}
	brokers = append(brokers, connectServed(t, 2, "127.0.0.1", b, "INSIDE")...)
	testenv.Eventually(t, "the total is ten again", func() bool { return inUse(admin, "max.connections", "") == 10 })
	for _, a := range clients[3:] {
		a.wantClosed("one of the two least recently active clients")
	}
	for _, a := range append(clients[:3], brokers...) {
		a.wantStillServed("everybody else")
	}
	waiting := connect(t, "127.0.0.1", b.Addr("CLIENT"), nil)
	waiting.wantWaiting("another client")
	brokers[0].close()
	waiting.wantServed("another client, when a broker has gone")
}

// A rate limit delays a connection by at most one quota window. The test checks a lower bound of the time with a rate
// limit. Without one, a busy machine may be slow too, so it checks the broker's own measure of delays.
func TestConnectionRatesCanBeAlteredAtRunTime(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "quota.window.num=2\nquota.window.size.seconds=1\n")
	admin := dial(t, b.Addr("INSIDE"))
	mustAlter(admin, "", map[string]*string{
		"max.connection.creation.rate": new("9"), "listener.name.client.max.connection.creation.rate": new("4"),
		"listener.name.secure.max.connection.creation.rate": new("4"), "listener.name.inside.max.connection.creation.rate": new("1000"),
	})
	timeConnections := func(listener string, n int) time.Duration {
		began := time.Now()
		for _, a := range connectServed(t, n, "127.0.0.1", b, listener) {
			a.close()
		}
		return time.Since(began)
	}
	if took := timeConnections("CLIENT", 16); took < 2*time.Second {
		t.Errorf("16 connections at 4 a second took %v, want 2 s at least", took)
	}
	// blockedShare returns the share of time for which the acceptor has been blocked. Only a delay makes it grow.
	blockedShare := func(listener string) float64 {
		listeners := describeLimits(admin, nil).Listeners
		hasName := func(l protocol.DescribeLimitsResponseListener) bool { return l.ListenerName == listener }
		return listeners[slices.IndexFunc(listeners, hasName)].Blocked
	}
	timeConnections("INSIDE", 100)
	if share := blockedShare("INSIDE"); share != 0 {
		t.Errorf("blocked share after 100 inter-broker connections above the broker's rate = %v, want 0", share)
	}
	mustAlter(admin, "", map[string]*string{"max.connection.creation.rate": nil, "listener.name.client.max.connection.creation.rate": nil})
	before := blockedShare("CLIENT")
	timeConnections("CLIENT", 100)
	if after := blockedShare("CLIENT"); after > before {
		t.Errorf("blocked share after 100 connections without a rate = %v, want at most the %v before", after, before)
	}
}

func TestAllTLSListenersShareOneLimitAndOthersDoNotWait(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "max.ssl.connections=2\nmetrics.listener=127.0.0.1:0\n")
	admin := dial(t, b.Addr("INSIDE"))
	secure, login := connectServed(t, 1, "127.0.0.1", b, "SECURE"), connectServed(t, 1, "127.0.0.1", b, "LOGIN")
	third, fourth := connect(t, "127.0.0.1", b.Addr("SECURE"), insecureTLS()), connect(t, "127.0.0.1", b.Addr("LOGIN"), insecureTLS())
	third.wantWaiting("a third over TLS")
	fourth.wantWaiting("a fourth over TLS")
	connectServed(t, 5, "127.0.0.1", b, "CLIENT")
	if n := inUse(admin, "max.ssl.connections", ""); n != 2 {
		t.Errorf("max.ssl.connections counts %d, want 2", n)
	}
	login[0].close()
	first, second := third, fourth // either listener may get the free slot
	select {
	case err := <-third.done:
		third.done <- err
	case err := <-fourth.done:
		fourth.done <- err
		first, second = fourth, third
	}
	first.wantServed("the one that got the place")
	second.wantWaiting("the one that did not")
	secure[0].close()
	second.wantServed("the other, for the next that goes")
	for _, l := range describeLimits(admin, nil).Listeners {
		blocked := l.Blocked > 0
		if want := l.ListenerName == "SECURE" || l.ListenerName == "LOGIN"; blocked != want {
			t.Errorf("the acceptor of %s was blocked: %v, want %v", l.ListenerName, blocked, want)
		}
	}
}

func TestLoweredTLSLimitClosesOnlyLeastRecentlyActiveTLSConnections(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "")
	admin := dial(t, b.Addr("INSIDE"))
	plain := connectServed(t, 3, "127.0.0.1", b, "CLIENT")
	secure := connectServed(t, 3, "127.0.0.1", b, "SECURE")
	secure[0].wantStillServed("the first over TLS, now the most recently active")
	mustAlter(admin, "1", map[string]*string{"max.ssl.connections": new("1")})
	secure[1].wantClosed("the least recently active over TLS")
	secure[2].wantClosed("the next")
	secure[0].wantStillServed("the most recently active over TLS")
	more := connect(t, "127.0.0.1", b.Addr("SECURE"), insecureTLS())
	more.wantWaiting("one more over TLS")
	mustAlter(admin, "1", map[string]*string{"max.ssl.connections": new("10")})
	more.wantServed("one more over TLS, when there is room")
	for _, a := range plain {
		a.wantStillServed("a client without TLS")
	}
}

func TestInterBrokerTLSListenerIsExemptButCounted(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "inter.broker.listener.name=SECURE\nmax.ssl.connections=1\n")
	admin := dial(t, b.Addr("INSIDE"))
	login := connectServed(t, 1, "127.0.0.1", b, "LOGIN")
	brokers := connectServed(t, 3, "127.0.0.1", b, "SECURE")
	login[0].wantClosed("a client over TLS that brokers have pushed out")
	if n := inUse(admin, "max.ssl.connections", ""); n != 3 {
		t.Errorf("max.ssl.connections counts %d, want 3", n)
	}
	waiting := connect(t, "127.0.0.1", b.Addr("LOGIN"), insecureTLS())
	waiting.wantWaiting("a client over TLS")
	for _, a := range brokers[:2] {
		a.close()
	}
	waiting.wantWaiting("a client over TLS, while a broker has the place")
	brokers[2].close()
	waiting.wantServed("a client over TLS, when the place is free")
}

func TestCountsStayCorrectHoweverAConnectionEnds(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "max.connections.per.ip.overrides=127.0.0.3:1\n")
	admin := dial(t, b.Addr("INSIDE"))
	setIPRate(admin, new("127.0.0.4"), 1e-7)
	wantCounts := func(what string, connections, ssl int) {
		t.Helper()
		testenv.Eventually(t, what, func() bool {
			return inUse(admin, "max.connections", "") == connections && inUse(admin, "max.ssl.connections", "") == ssl
		})
	}
	wantCounts("the admin alone", 1, 0)
	secure, plain := connectServed(t, 2, "127.0.0.1", b, "SECURE"), connectServed(t, 2, "127.0.0.1", b, "CLIENT")
	wantCounts("four more", 5, 2)
	secure[0].close()
	plain[0].close()
	wantCounts("two gone", 3, 1)
	resetConnection(t, connect(t, "127.0.0.1", b.Addr("SECURE"), insecureTLS()))
	// resets a connection before its TLS handshake
	resetConnection(t, &connectionAttempt{rawConn: dialFrom(t, "127.0.0.1", b.Addr("SECURE"))})
	wantCounts("two reset", 3, 1)
	failed := dialFrom(t, "127.0.0.1", b.Addr("SECURE"))
	failed.sendBytes([]byte("no hello at all, but long enough to be judged"))
	wantCounts("a handshake that failed", 3, 1)
	only := connectServed(t, 1, "127.0.0.3", b, "SECURE")
	connect(t, "127.0.0.3", b.Addr("SECURE"), insecureTLS()).wantRefused("one too many of an address")
	wantCounts("one refused", 4, 2)
	only[0].close()
	connect(t, "127.0.0.4", b.Addr("SECURE"), insecureTLS()).wantRefused("an address whose rate is nothing, held and never counted")
	wantCounts("one held", 3, 1)
}

func TestInvalidTLSLimitGetsKafkasErrorMessage(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "")
	admin := dial(t, b.Addr("INSIDE"))
	mixUp := func(key, value string) string {
		return "Invalid value org.apache.kafka.common.config.ConfigException: Invalid " + key + " " + value + " for configuration Invalid dynamic configuration"
	}
	for value, want := range map[string]string{
		"-1": "Invalid value -1 for configuration max.ssl.connections: Value must be at least 0", "0": mixUp("max.ssl.connections", "0"),
		"abc":        "Invalid value abc for configuration max.ssl.connections: Not a number of type INT",
		"2147483648": "Invalid value 2147483648 for configuration max.ssl.connections: Not a number of type INT",
		"":           "Invalid value  for configuration max.ssl.connections: Not a number of type INT",
	} {
		for _, resource := range []string{"", "1"} {
			if code, text := alterBrokerConfigs(admin, resource, map[string]*string{"max.ssl.connections": &value}); code != 42 || text != want {
				t.Errorf("max.ssl.connections=%q of %q = %d %s, want 42 %s", value, resource, code, text, want)
			}
		}
	}
	mustAlter(admin, "1", map[string]*string{"max.ssl.connections": new(" +1 ")})
	connectServed(t, 1, "127.0.0.1", b, "SECURE")
	waiting := connect(t, "127.0.0.1", b.Addr("SECURE"), insecureTLS())
	waiting.wantWaiting("a second over TLS")
	mustAlter(admin, "1", map[string]*string{"max.ssl.connections": nil})
	waiting.wantServed("a second over TLS, without a limit")
}

func TestFreeBrokerSlotDoesNotAdmitClientOverTLSLimit(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "max.ssl.connections=1\nmax.connections=3\nlistener.name.inside.max.connections=9\n")
	dial(t, b.Addr("INSIDE"))
	plain, secure := connectServed(t, 1, "127.0.0.1", b, "CLIENT"), connectServed(t, 1, "127.0.0.1", b, "SECURE")
	waiting := connect(t, "127.0.0.1", b.Addr("SECURE"), insecureTLS())
	waiting.wantWaiting("a client over TLS")
	plain[0].close()
	waiting.wantWaiting("a client over TLS, when another protocol's has gone")
	plain = connectServed(t, 1, "127.0.0.1", b, "CLIENT")
	secure[0].close()
	waiting.wantServed("a client over TLS, when one over TLS has gone")
	plain[0].wantStillServed("the other protocol's")
}

func TestLoweredBrokerLimitClosesConnectionsButListenerLimitDoesNot(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "listener.name.inside.max.connections=9\n")
	admin := dial(t, b.Addr("INSIDE"))
	all := connectServed(t, 40, "127.0.0.1", b, "CLIENT")
	mustAlter(admin, "1", map[string]*string{"listener.name.client.max.connections": new("20")})
	connect(t, "127.0.0.1", b.Addr("CLIENT"), nil).wantWaiting("one more than the listener has room for")
	for i, a := range slices.Backward(all) {
		a.wantStillServed(fmt.Sprintf("client %d of a listener whose limit was lowered", i))
	}
	// Make the first 20 clients the most recently active ones. The order of the loop above is not enough, because the
	// broker records activity after it has sent a response, which may be later than the next client's request.
	for _, a := range all[:20] {
		a.wantStillServed("a client that will have been active last")
	}
	mustAlter(admin, "1", map[string]*string{"max.connections": new("21"), "listener.name.client.max.connections": new("100")})
	testenv.Eventually(t, "there are as many as the broker's limit", func() bool { return inUse(admin, "max.connections", "") == 21 })
	for i, a := range all {
		if i < 20 {
			a.wantStillServed(fmt.Sprintf("client %d of a broker whose limit was lowered, one of the most recently active", i))
		} else {
			a.wantClosed(fmt.Sprintf("client %d, one of the least recently active", i))
		}
	}
}

func TestToggledPerIPLimitAlwaysEnforcesOneOfItsValues(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "max.connections.per.ip.overrides=127.0.0.1:1000\n")
	admin, watch := dial(t, b.Addr("INSIDE")), dial(t, b.Addr("INSIDE"))
	stop := time.Now().Add(2 * time.Second)
	toggled := make(chan int)
	go func() {
		n := 0
		for ; time.Now().Before(stop); n++ {
			mustAlter(admin, "1", map[string]*string{"max.connections.per.ip": &[]string{"1", "100"}[n%2]})
		}
		toggled <- n
	}()
	served, refused := 0, 0
	for time.Now().Before(stop) {
		first, second := connect(t, "127.0.0.5", b.Addr("CLIENT"), nil), connect(t, "127.0.0.5", b.Addr("CLIENT"), nil)
		outcomes := []error{<-first.done, <-second.done}
		for _, err := range outcomes {
			if err == nil {
				served++
			} else {
				refused++
			}
		}
		if outcomes[0] != nil && outcomes[1] != nil {
			t.Fatal("two of an address that may have one at least were both refused")
		}
		first.close()
		second.close()
		testenv.Eventually(t, "the address has none", func() bool { return inUse(watch, "max.connections", "CLIENT") == 0 })
	}
	if n := <-toggled; n < 2 || served == 0 || refused == 0 {
		t.Errorf("toggled %d times, %d served, %d refused: want all of them to have happened", n, served, refused)
	}
	testenv.Eventually(t, "the two that watch alone", func() bool { return inUse(admin, "max.connections", "") == 2 })
}

// The initial burst that a rate of ten per second admits depends on the number of quota windows.
func TestStaticRateAppliesFromTheFirstConnection(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		properties string
		atOnce     int // the minimum number of connections that are admitted without a delay
		delayed    bool
	}{
		{"quota.window.num=2\n", 10, true},
		{"", 50, false},
	} {
		b := startLimitsBroker(t, "listener.name.client.max.connection.creation.rate=10\n"+c.properties)
		admin := dial(t, b.Addr("INSIDE"))
		var all []*connectionAttempt
		for range 50 {
			all = append(all, connect(t, "127.0.0.1", b.Addr("CLIENT"), nil))
		}
		for i, a := range all[:c.atOnce] {
			a.wantServed(fmt.Sprintf("connection %d", i))
		}
		if !c.delayed {
			continue
		}
		var held *protocol.DescribeLimitsResponseHeld
		testenv.Eventually(t, "the acceptor holds one for the rate", func() bool {
			held = limitListener(describeLimits(admin, nil), "CLIENT").Held
			return held != nil && held.DelayMillis > 0 && held.WaitsFor != "" // empty between the delay and the admission
		})
		if held.WaitsFor != "max.connection.creation.rate" || held.Scope != "listener" || held.DelayMillis > 1000 {
			t.Errorf("held = %+v, want it for the listener's rate, for a window at most", held)
		}
	}
}

func TestTimelineDistinguishesSlotWaitFromRateWait(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "max.connection.creation.rate=5\nlistener.name.inside.max.connection.creation.rate=1000\nmax.connections=6\n")
	admin := dial(t, b.Addr("INSIDE"))
	describeLimits(admin, nil) // so it has its slot before the others connect
	inside := connectServed(t, 5, "127.0.0.1", b, "CLIENT")
	waiting := connect(t, "127.0.0.1", b.Addr("CLIENT"), nil)
	waiting.wantWaiting("one more")
	inside[0].close()
	waiting.wantServed("one more, when one has gone")
	got := timelineOf(admin, waiting.rawConn).Connections
	slot, rate := findEvent(got[0], protocol.EventWaitedSlot), findEvent(got[0], protocol.EventWaitedRate)
	if slot.Limit != "max.connections" || time.Duration(slot.Micros)*time.Microsecond < waitingThreshold/2 || rate.Name != "" {
		t.Errorf("events = %+v, want a wait for a slot and none for a rate, which is cold", got[0].Events)
	}
}

// Overrides with an unknown host are stored and described, but the previous overrides stay in effect.
func TestOverridesWithUnknownHostKeepThePreviousOverrides(t *testing.T) {
	t.Parallel()
	for resource, line := range map[string]string{
		"1": "Per-broker configs of 1 could not be applied: [max.connections.per.ip.overrides]",
		"":  "Cluster default configs could not be applied: [max.connections.per.ip.overrides]",
	} {
		text := &logText{}
		dir := t.TempDir()
		properties := limitsBrokerProperties(t) + "log.dirs=" + dir + "\n"
		b, stop := startLogged(t, properties, text)
		admin := dial(t, b.Addr("INSIDE"))
		mustAlter(admin, resource, map[string]*string{"max.connections.per.ip.overrides": new("127.0.0.2:1")})
		mustAlter(admin, resource, map[string]*string{
			"max.connections.per.ip.overrides": new("127.0.0.2:2,no-such-host.invalid:3"), "max.connections.per.ip": new("4"),
		})
		if log := text.String(); !strings.Contains(log, "level=ERROR") || !strings.Contains(log, line[:len(line)-len("[max.connections.per.ip.overrides]")]) {
			t.Errorf("the log lacks %q:\n%s", line, log)
		}
		connectServed(t, 1, "127.0.0.2", b, "CLIENT")
		connect(t, "127.0.0.2", b.Addr("CLIENT"), nil).wantRefused("a second of an address with the former override")
		connectServed(t, 4, "127.0.0.3", b, "CLIENT")
		connect(t, "127.0.0.3", b.Addr("CLIENT"), nil).wantRefused("a fifth of another: the other config of the alteration holds")
		if c := describeBrokerConfigs(admin, resource)["max.connections.per.ip.overrides"]; c.Value == nil || *c.Value != "127.0.0.2:2,no-such-host.invalid:3" {
			t.Errorf("described as %+v, want what was stored", c)
		}
		stop()

		text = &logText{}
		b, stop = startLogged(t, properties, text)
		if log := text.String(); !strings.Contains(log, "could not be applied") {
			t.Errorf("the log of the next start does not say it:\n%s", log)
		}
		// after a restart there are no previous overrides, so 127.0.0.2 is no longer limited to one connection
		connectServed(t, 3, "127.0.0.2", b, "CLIENT")
		stop()
	}
}

// startLogged starts a broker that logs to the given logText and runs until the returned stop function is called.
func startLogged(t *testing.T, properties string, text *logText) (b *broker.Broker, stop func()) {
	t.Helper()
	log := slog.New(slog.NewTextHandler(text, &slog.HandlerOptions{Level: slog.LevelInfo}))
	b, err := broker.New(loadConfig(t, properties), broker.WithLog(log))
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- b.Serve(t.Context()) }()
	<-b.Ready()
	return b, func() {
		t.Helper()
		if err := b.Shutdown(testContext(t)); err != nil {
			t.Errorf("Shutdown: %v", err)
		}
		if err := <-served; err != nil {
			t.Errorf("Serve: %v", err)
		}
	}
}

func TestLimitsAndRatesSurviveKill9(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := startChild(t, dir)
	admin := dial(t, childAddr(t, first))
	mustAlter(admin, "", map[string]*string{"max.connections": new("9")})
	mustAlter(admin, "1", map[string]*string{"max.connections": new("4"), "max.connections.per.ip.overrides": new("127.0.0.2:1")})
	setIPRate(admin, new("127.0.0.3"), 1e-7)
	quotas := allQuotas(admin)
	first.kill()

	second := startChild(t, dir)
	at := childAddr(t, second)
	admin = dial(t, at)
	if got := allQuotas(admin); !slices.Equal(got, quotas) {
		t.Errorf("after kill -9 quotas are %q, want %q", got, quotas)
	}
	connect(t, "127.0.0.3", at, nil).wantRefused("an address whose rate is nothing")
	connect(t, "127.0.0.2", at, nil).wantServed("the first of an address with an override")
	connect(t, "127.0.0.2", at, nil).wantRefused("the second")
	for range 2 {
		connect(t, "127.0.0.1", at, nil).wantServed("one of four")
	}
	connect(t, "127.0.0.1", at, nil).wantWaiting("the fifth")
}

// childAddr returns the address of a child broker.
func childAddr(t *testing.T, c *childProcess) netip.AddrPort {
	t.Helper()
	addr, err := netip.ParseAddrPort(c.addr)
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

// Per-broker values override cluster-wide ones, which override static ones and then defaults. A value with a listener's
// prefix overrides all of them for that listener.
func TestLimitWithHighestPrecedenceIsEnforcedAndDescribed(t *testing.T) {
	t.Parallel()
	b := startLimitsBroker(t, "max.connections=30\nlistener.name.client.max.connections=3\n")
	admin := dial(t, b.Addr("INSIDE"))
	mustAlter(admin, "", map[string]*string{"max.connections": new("20"), "listener.name.secure.max.connections": new("2")})
	mustAlter(admin, "1", map[string]*string{"max.connections": new("6")})
	connectServed(t, 3, "127.0.0.1", b, "CLIENT")
	connect(t, "127.0.0.1", b.Addr("CLIENT"), nil).wantWaiting("a fourth of a listener that has three in the properties file")
	connectServed(t, 2, "127.0.0.1", b, "SECURE")
	connect(t, "127.0.0.1", b.Addr("SECURE"), insecureTLS()).wantWaiting("a third of a listener that all brokers give two")

	configs := describeBrokerConfigs(admin, "1")
	for name, want := range map[string]string{
		"max.connections":                      "6 2 false: 2 max.connections=6, 3 max.connections=20, 4 max.connections=30, 5 max.connections=2147483647",
		"listener.name.client.max.connections": "3 4 true: 4 listener.name.client.max.connections=3, 4 max.connections=30, 5 max.connections=2147483647",
		"listener.name.secure.max.connections": "2 3 true: 3 listener.name.secure.max.connections=2, 3 max.connections=20, 4 max.connections=30, 5 max.connections=2147483647",
		"max.ssl.connections":                  "2147483647 5 false: 5 max.ssl.connections=2147483647",
		"connections.max.idle.ms":              "600000 5 true: 5 connections.max.idle.ms=600000",
		"listener.name.login.max.connections":  "",
		"listener.name.CLIENT.max.connections": "",
		"max.connection.creation.rate":         "2147483647 5 false: 5 max.connection.creation.rate=2147483647",
		"quota.window.num":                     "11 5 true: 5 quota.window.num=11",
		"max.connections.per.ip.overrides":     " 5 false: 5 max.connections.per.ip.overrides=",
	} {
		c, described := configs[name]
		got := ""
		if described {
			got = fmt.Sprintf("%s %d %v: %s", orNil(c.Value), c.Source, c.ReadOnly, synonyms(c))
		}
		if got != want {
			t.Errorf("%s is described as %q, want %q", name, got, want)
		}
	}
	clusterWide := describeBrokerConfigs(admin, "")
	if len(clusterWide) != 3 || orNil(clusterWide["max.connections"].Value) != "20" {
		t.Errorf("for all brokers there are %+v, want the two that are set and what a new cluster has", clusterWide)
	}
}

func synonyms(c kmsg.DescribeConfigsResponseResourceConfig) string {
	var all []string
	for _, s := range c.ConfigSynonyms {
		all = append(all, fmt.Sprintf("%d %s=%s", s.Source, s.Name, orNil(s.Value)))
	}
	return strings.Join(all, ", ")
}

// resetConnection closes a connection with a TCP reset.
func resetConnection(t *testing.T, a *connectionAttempt) {
	t.Helper()
	conn := a.conn
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	if err := conn.(*net.TCPConn).SetLinger(0); err != nil {
		t.Fatal(err)
	}
	_ = conn.Close() // the broker may have closed it first
}

// A listener is added, filled, removed, and added again with another protocol. The counts must stay correct, and a
// waiting connection is closed when its listener is removed.
func TestLimitedListenerCanBeRemovedAndAddedAgainWithTLS(t *testing.T) {
	t.Parallel()
	properties := limitsBrokerProperties(t)
	b := start(t, loadConfig(t, strings.Replace(properties, "INSIDE:PLAINTEXT\n", "INSIDE:PLAINTEXT,ADDED:PLAINTEXT\n", 1)+
		"advertised.listeners=CLIENT://127.0.0.1:0,SECURE://127.0.0.1:0,LOGIN://127.0.0.1:0,INSIDE://127.0.0.1:0\nmax.ssl.connections=2\n"))
	admin := dial(t, b.Addr("INSIDE"))
	const others = "CLIENT://127.0.0.1:0,SECURE://127.0.0.1:0,LOGIN://127.0.0.1:0,INSIDE://127.0.0.1:0"
	add := map[string]*string{"listeners": new(others + ",ADDED://127.0.0.1:0"), "listener.name.added.max.connections": new("2")}
	mustAlter(admin, "1", add)
	inside := connectServed(t, 2, "127.0.0.1", b, "INSIDE")
	full := []*connectionAttempt{connect(t, "127.0.0.1", b.Addr("ADDED"), nil), connect(t, "127.0.0.1", b.Addr("ADDED"), nil)}
	for _, a := range full {
		a.wantServed("a client of the added listener")
	}
	waiting := connect(t, "127.0.0.1", b.Addr("ADDED"), nil)
	waiting.wantWaiting("one more")
	mustAlter(admin, "1", map[string]*string{"listeners": nil})
	waiting.wantRefused("who waited for a listener that goes")
	for _, a := range full {
		a.wantClosed("who was served by a listener that goes")
	}
	testenv.Eventually(t, "the others alone are counted", func() bool { return inUse(admin, "max.connections", "") == 3 })

	add["listener.security.protocol.map"] = new("CLIENT:PLAINTEXT,SECURE:SSL,LOGIN:SASL_SSL,INSIDE:PLAINTEXT,ADDED:SSL")
	mustAlter(admin, "1", add)
	secure := connectServed(t, 1, "127.0.0.1", b, "ADDED")
	if connections, ssl := inUse(admin, "max.connections", ""), inUse(admin, "max.ssl.connections", ""); connections != 4 || ssl != 1 {
		t.Errorf("%d connections are counted, %d over TLS, want 4 and 1", connections, ssl)
	}
	connectServed(t, 1, "127.0.0.1", b, "SECURE")
	third := connect(t, "127.0.0.1", b.Addr("ADDED"), insecureTLS())
	third.wantWaiting("a third over TLS")
	secure[0].close()
	third.wantServed("a third over TLS, when one has gone")
	mustAlter(admin, "1", map[string]*string{"listeners": nil, "listener.name.added.max.connections": nil, "listener.security.protocol.map": nil})
	third.wantClosed("who was served by the listener")
	testenv.Eventually(t, "TLS has the other one", func() bool {
		return inUse(admin, "max.ssl.connections", "") == 1 && inUse(admin, "max.connections", "") == 4
	})
	for _, a := range inside {
		a.wantStillServed("another listener's")
	}
}

// The inter-broker listener is selected by its name or by its protocol, and defaults to PLAINTEXT. No listener is
// exempt from broker-wide limits if that listener does not exist or is the only one.
func TestOnlyTheInterBrokerListenerIsExempt(t *testing.T) {
	t.Parallel()
	const twoListeners = "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,PLAINTEXT:PLAINTEXT\nlisteners="
	for _, c := range []struct{ properties, spared string }{
		{twoListeners + "A://127.0.0.1:0,B://127.0.0.1:0\ninter.broker.listener.name=B\n", "B"},
		{twoListeners + "A://127.0.0.1:0,PLAINTEXT://127.0.0.1:0\nsecurity.inter.broker.protocol=PLAINTEXT\n", "PLAINTEXT"},
		{twoListeners + "A://127.0.0.1:0,PLAINTEXT://127.0.0.1:0\n", "PLAINTEXT"},
		{twoListeners + "A://127.0.0.1:0,B://127.0.0.1:0\n", ""},
		{twoListeners + "PLAINTEXT://127.0.0.1:0\n", ""},
	} {
		b := start(t, loadConfig(t, c.properties+"max.connections=2\n"))
		var spared []string
		for _, name := range []string{"A", "B", "PLAINTEXT"} {
			if !b.Addr(name).IsValid() {
				continue
			}
			a := connect(t, "127.0.0.1", b.Addr(name), nil)
			a.wantServed("a question to " + name)
			if limitListener(describeLimits(a.rawConn, nil), name).Protected {
				spared = append(spared, name)
			}
			a.close()
		}
		if got := strings.Join(spared, ","); got != c.spared {
			t.Errorf("with %q the limit spares %q, want %q", c.properties, got, c.spared)
		}
	}
}
