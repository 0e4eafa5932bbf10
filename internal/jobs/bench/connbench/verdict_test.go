package connbench

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestARateIsNamedWhenNoClientTimesOut(t *testing.T) {
	t.Parallel()
	o := against(t, fleet.Plaintext, "max.connection.creation.rate=10", "quota.window.num=2", "max.connections=1000")
	o.Steps = []int{35}
	o.Settle = 0
	r := ran(t, o)
	if got := strings.Join(r.Findings(), "\n"); !strings.Contains(got, "unknown: memory per connection") {
		t.Errorf("findings = %q, want the reason why memory is missing", got)
	}
	if v := r.Verdict; v.Kind != EndLimit || v.Limit.Key != CreationRate || v.Connections != 35 || len(v.Failures) != 0 {
		t.Errorf("verdict = %+v, want the rate with all 35 up", v)
	}
	if got := r.Steps[0].Bottleneck; !strings.Contains(got, CreationRate+"=10") {
		t.Errorf("bottleneck = %q, want the rate", got)
	}
	top := Page([]Named{{"", r}}).Sections[0]
	if len(top.Chart.Limits) != 0 || len(top.Timelines) == 0 || top.Timelines[0].Limits[0].Name != CreationRate {
		t.Errorf("the page begins with %+v and %+v, want the rate as the only limit", top.Timelines, top.Chart)
	}
	if steps := top.Chart.Steps; len(steps) == 0 || steps[len(steps)-1].Name != "step to 35" {
		t.Errorf("the chart's phases = %+v, want the step last", steps)
	}
}

func TestLimitsThatAreSetAndNotReachedAreNotNamed(t *testing.T) {
	t.Parallel()
	o := against(t, fleet.Plaintext, "max.connection.creation.rate=50", "max.connections=31", "max.connections.per.ip=1")
	if v := ran(t, o).Verdict; v.Kind != EndMax || v.Limit != nil || !v.Certain {
		t.Errorf("verdict = %+v, want all up and no limit", v)
	}
}

// distant forwards connections to target from their own source address, each after a delay.
func distant(t *testing.T, target netip.AddrPort, delay time.Duration) netip.AddrPort {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	forward := func(client net.Conn) {
		defer client.Close()
		from := netip.MustParseAddrPort(client.RemoteAddr().String()).Addr()
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: from.AsSlice()}}
		_ = wait.Sleep(t.Context(), delay)
		server, err := d.DialContext(t.Context(), "tcp", target.String())
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(server, client)
			_ = server.Close()
		}()
		_, _ = io.Copy(client, server)
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go forward(client)
		}
	}()
	return netip.MustParseAddrPort(l.Addr().String())
}

func TestAPerAddressLimitIsNamedOnASlowNetwork(t *testing.T) {
	t.Parallel()
	o := against(t, fleet.SSL, "max.connections.per.ip=5")
	o.Targets[0].Addr = distant(t, o.Targets[0].Addr, 200*time.Millisecond)
	o.Sources[0].Prefix = netip.MustParsePrefix("127.1.0.0/29")
	o.Steps = []int{100}
	if v := ran(t, o).Verdict; v.Kind != EndLimit || v.Limit.Key != MaxPerIP || v.Connections != 6*5 {
		t.Errorf("verdict = %+v, want %s at 5 connections for each of 6 addresses", v, MaxPerIP)
	}
}

func TestEveryAddressIsFilledBeforeItsLimitEndsARamp(t *testing.T) {
	t.Parallel()
	o := against(t, fleet.Plaintext, "max.connections.per.ip=2")
	// The control and the probe come from 127.0.0.1 too.
	o.Sources[0].Prefix = netip.MustParsePrefix("127.0.0.0/26")
	o.Steps = []int{10, 100, 300}
	o.WarmUp = 300
	r := ran(t, o)
	if v := r.Verdict; v.Kind != EndLimit || v.Limit.Key != MaxPerIP || v.Connections != 62*2 {
		t.Errorf("verdict = %+v, want %s at 2 connections for each of 62 addresses", v, MaxPerIP)
	}
	if r.Load.WarmUp != 62 {
		t.Errorf("warm-up = %d, want it cut to half of the limit", r.Load.WarmUp)
	}
}

func TestALimitThatCannotBeReadLeavesTheVerdictUndetermined(t *testing.T) {
	t.Parallel()
	o := against(t, fleet.Plaintext, "max.connections.per.ip=3", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	o.Sources[0].Prefix = netip.MustParsePrefix("127.1.0.0/29")
	v := ran(t, o).Verdict
	if got := names(v.Candidates); v.Kind != EndUndetermined || v.Limit != nil || v.Certain || got != MaxPerIP+" "+IPCreationRate {
		t.Errorf("verdict = %+v, want both per-address limits as candidates", v)
	}
}

func TestTheBrokerNamesALimitThatOtherClientsHelpToFill(t *testing.T) {
	t.Parallel()
	o := against(t, fleet.Plaintext, "max.connections=25", "listener.name.clients.max.connections=20")
	others, err := fleet.Open(t.Context(), fleet.Plan{Groups: []fleet.Group{o.group(&o.Targets[0], nil, 8)}})
	if err != nil {
		t.Fatal(err)
	}
	defer others.Close()
	o.Timeout = timeoutAtLimit
	if v := ran(t, o).Verdict; v.Kind != EndLimit || v.Limit.Listener != "CLIENTS" || v.Connections != 12 {
		t.Errorf("verdict = %+v, want the listener's limit at 12", v)
	}
}

func TestAListenerOfAnotherProtocolStopsTheRun(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		listener, client fleet.Protocol
		want             string
	}{
		{fleet.SASLPlaintext, fleet.Plaintext, "wants SASL (SCRAM-SHA-256): give --command-config with security.protocol=SASL_PLAINTEXT"},
		{fleet.SASLSSL, fleet.SSL, "wants SASL (SCRAM-SHA-256): give --command-config with security.protocol=SASL_SSL"},
		{fleet.SSL, fleet.Plaintext, "this port speaks TLS: give --command-config"},
	} {
		o := against(t, c.listener)
		o.Protocol = c.client
		if r, err := Run(t.Context(), o); r != nil || err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Run() of %s at %s = %v, want %q", c.client, c.listener, err, c.want)
		}
	}
}

func TestAnInterruptBeforeTheFirstStepIsNamed(t *testing.T) {
	t.Parallel()
	for _, doing := range []string{"connecting", "warming up"} {
		o := against(t, fleet.Plaintext)
		o.WarmUp = 5
		ctx, cancel := context.WithCancel(t.Context())
		o.Watch = func(l Live) {
			if l.Doing == doing {
				cancel()
			}
		}
		r, err := Run(ctx, o)
		cancel()
		if !errors.Is(err, ErrInterrupted) && (err != nil || r.Verdict.Kind != EndInterrupted) {
			t.Errorf("Run() interrupted while %s = %+v, %v", doing, r, err)
		}
	}
}

func TestAResultStatesTheTLSParametersThatWereNegotiated(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*fleet.TLS){
		"key exchange x25519, TLS_AES_128_GCM_SHA256, resumption off (0 of 30 resumed)":         func(*fleet.TLS) {},
		"key exchange secp384r1, TLS_AES_128_GCM_SHA256, resumption on (30 of 30 resumed)":      func(c *fleet.TLS) { c.KeyExchange, c.Resume = tls.CurveP384, true },
		"key exchange x25519mlkem768, TLS_AES_128_GCM_SHA256, resumption off (0 of 30 resumed)": func(c *fleet.TLS) { c.KeyExchange = tls.X25519MLKEM768 },
	} {
		o := against(t, fleet.SSL)
		o.WarmUp = 2
		change(&o.TLS)
		// Go prefers ChaCha20 on processors without AES instructions.
		got := strings.Replace(strings.Join(ran(t, o).Describe(), "\n"), "CHACHA20_POLY1305", "AES_128_GCM", 1)
		if want = "tls: TLS 1.3, broker key ecdsa-p256, " + want; !strings.HasSuffix(got, want) {
			t.Errorf("Describe() = %s\nwant %s", got, want)
		}
	}
}

func TestARunThatWasSavedWithoutTLSParametersSaysSo(t *testing.T) {
	for protocol, want := range map[string]string{"SASL_SSL": "not recorded", "PLAINTEXT": ""} {
		path := filepath.Join(t.TempDir(), "run.json")
		if err := os.WriteFile(path, []byte(`{"schema":"`+Schema+`","target":{"protocol":"`+protocol+`"}}`), 0o600); err != nil {
			t.Fatal(err)
		}
		if r, err := Read(path); err != nil || r.TLSText() != want {
			t.Errorf("Read() of %s = %+v, %v, want the TLS text %q", protocol, r, err, want)
		}
	}
}
