package push_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"go.uber.org/goleak"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/configpush/push"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// recordingPolicy is a policy that records all pushes, for the tests' brokers.
type recordingPolicy struct {
	mu     sync.Mutex
	pushes []*configpush.Push
	fail   error
}

func (*recordingPolicy) Configure(map[string]string) error   { return nil }
func (*recordingPolicy) Reconfigure(map[string]string) error { return nil }
func (*recordingPolicy) Close() error                        { return nil }

func (r *recordingPolicy) Process(_ context.Context, p *configpush.Push) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pushes = append(r.pushes, p)
	return r.fail
}

// pushesFrom returns the pushes with this client ID.
func (r *recordingPolicy) pushesFrom(clientID string) []*configpush.Push {
	r.mu.Lock()
	defer r.mu.Unlock()
	var matching []*configpush.Push
	for _, p := range r.pushes {
		if p.ClientID == clientID {
			matching = append(matching, p)
		}
	}
	return matching
}

var acceptingPolicy, failingPolicy = &recordingPolicy{}, &recordingPolicy{fail: errors.New("the disk is full")}

func TestMain(m *testing.M) {
	configpush.Register("push.test.keeps", func() configpush.Policy { return acceptingPolicy })
	configpush.Register("push.test.fails", func() configpush.Policy { return failingPolicy })
	goleak.VerifyTestMain(m)
}

const useAcceptingPolicy = "client.config.policy.class.name=push.test.keeps"

// startBroker starts a broker with a PLAINTEXT listener and a SASL listener whose only user is alice.
func startBroker(t *testing.T, properties ...string) (plaintextAddr, saslAddr netip.AddrPort) {
	t.Helper()
	b := admintest.Real(t, append([]string{
		"listeners=PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN",
		`listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret";`,
		"log.dirs=" + t.TempDir(),
	}, properties...))
	return b.Addr("PLAINTEXT"), b.Addr("USERS")
}

// fixture is a client that connects through a proxy, with its hook and its log.
type fixture struct {
	*proxy
	hook   *push.Hook
	client *kgo.Client
	log    *logRecorder
}

// connect starts a proxy for the broker, and creates a client with a push hook that connects through the proxy.
func connect(t *testing.T, broker netip.AddrPort, c push.Config, opts ...kgo.Opt) *fixture {
	t.Helper()
	f := &fixture{proxy: startProxy(t, broker.String()), hook: push.New(c), log: &logRecorder{}}
	f.startClient(t, opts...)
	return f
}

// startClient creates f.client with the fixture's proxy, hook and logger. The client ID is the test's name.
func (f *fixture) startClient(t *testing.T, opts ...kgo.Opt) {
	t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(f.broker), kgo.Dialer(f.dial), kgo.WithHooks(f.hook), kgo.WithLogger(f.log),
		kgo.AllowAutoTopicCreation(), kgo.DisableClientMetrics(), kgo.ClientID(t.Name()),
		kgo.RetryTimeout(20 * time.Second),
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	f.client = cl
}

// expectClientWorks pings the broker, produces a record and consumes it, which uses both existing and new connections.
func (f *fixture) expectClientWorks(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := f.client.Ping(ctx); err != nil {
		t.Errorf("Ping() = %v, want nil", err)
	}
	topic := strings.NewReplacer("/", "-", "'", "-", ",", "").Replace(t.Name())
	if err := f.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatalf("ProduceSync() = %v, want nil", err)
	}
	f.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}})
	if fetches := f.client.PollFetches(ctx); fetches.NumRecords() == 0 || fetches.Err() != nil {
		t.Errorf("PollFetches() = %d records and %v, want some", fetches.NumRecords(), fetches.Err())
	}
	f.client.RemoveConsumePartitions(map[string][]int32{topic: {0}})
}

// expectOutcome returns the hook's result. It fails the test unless the result is final and has the wanted outcome.
func (f *fixture) expectOutcome(t *testing.T, want push.Outcome) push.Result {
	t.Helper()
	got, ok := f.hook.Result()
	if !ok || got.Outcome != want {
		t.Fatalf("Result() = %q (%v, code %d %q), %v; want %q", got.Outcome, got.Err, got.Code, got.Message, ok, want)
	}
	return got
}

// logRecorder is a kgo logger that records the client's log lines.
type logRecorder struct {
	mu    sync.Mutex
	lines []string
}

func (*logRecorder) Level() kgo.LogLevel { return kgo.LogLevelInfo }

func (l *logRecorder) Log(level kgo.LogLevel, text string, values ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprint(level, " ", text, values))
}

// hasWarning reports whether the client logged a warning that contains text.
func (l *logRecorder) hasWarning(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.lines, func(line string) bool {
		return strings.HasPrefix(line, "WARN") && strings.Contains(line, text)
	})
}

func TestAClientPushesAfterAuthenticationAndBeforeItsFirstRequest(t *testing.T) {
	plaintextAddr, saslAddr := startBroker(t, useAcceptingPolicy)
	login := kgo.SASL(plain.Auth{User: "alice", Pass: "alice-secret"}.AsMechanism())
	for _, c := range []struct {
		name      string
		addr      netip.AddrPort
		opts      []kgo.Opt
		principal string
		want      []int16 // the keys of the first requests; the application's requests come after them
	}{
		{"PLAINTEXT", plaintextAddr, nil, "User:ANONYMOUS", []int16{keyVersions, keyVersions, keyPush}},
		{"SASL_PLAINTEXT", saslAddr, []kgo.Opt{login}, "User:alice", []int16{keyVersions, keyHandshake, keyAuthenticate, keyVersions, keyPush}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := connect(t, c.addr, push.Config{}, c.opts...)
			f.expectClientWorks(t)
			r := f.expectOutcome(t, push.Accepted)
			if r.Took <= 0 || r.Bytes == 0 || r.Broker.Port != int32(c.addr.Port()) {
				t.Errorf("Result() = %+v, want the time, the size and the broker", r)
			}
			if got := f.firstRequestKeys(0, len(c.want)); !slices.Equal(got, c.want) {
				t.Errorf("requests = %v, want %v first", got, c.want)
			}
			if got := f.countRequests(keyPush); got != 1 {
				t.Errorf("%d pushes, want 1", got)
			}
			pushResponseIndex := slices.Index(f.events(), proxyEvent{0, true, keyPush})
			for _, e := range f.events()[:pushResponseIndex] {
				if !e.isResponse && !slices.Contains(c.want, e.key) {
					t.Errorf("request %d is sent before the push is answered", e.key)
				}
			}
			got := acceptingPolicy.pushesFrom(t.Name())
			if len(got) != 1 {
				t.Fatalf("the policy has %d pushes, want 1", len(got))
			}
			p := got[0]
			if p.Principal != c.principal || p.Listener != map[string]string{"PLAINTEXT": "PLAINTEXT", "SASL_PLAINTEXT": "USERS"}[c.name] ||
				p.Software != "kgo" || !p.Address.IsLoopback() {
				t.Errorf("pushed by %+v", p.Context)
			}
			if !slices.Equal(p.Entries, r.Entries) || p.Bytes != r.Bytes {
				t.Errorf("the policy has %v (%d bytes), want %v (%d)", p.Entries, p.Bytes, r.Entries, r.Bytes)
			}
		})
	}
}

func TestAnEarlyProduceWaitsForThePush(t *testing.T) {
	open, _ := startBroker(t, useAcceptingPolicy)
	s := &fixture{proxy: startProxy(t, open.String()), hook: push.New(push.Config{}), log: &logRecorder{}}
	const clients = 20
	early, release := make(chan struct{}), make(chan struct{})
	s.onPush = func(client io.Writer, response []byte) bool {
		close(early)
		<-release
		s.record(proxyEvent{-1, true, keyPush})
		_, err := client.Write(response)
		return err == nil
	}
	s.startClient(t)
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			topic := fmt.Sprintf("early-%d", i)
			if err := s.client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr(); err != nil {
				t.Errorf("ProduceSync() = %v, want nil", err)
			}
		})
	}
	<-early
	if err := s.client.Ping(contextWithTimeout(t, 200*time.Millisecond)); err == nil {
		t.Error("Ping() = nil while the push is not answered, want an error")
	}
	if got := s.firstRequestKeys(0, 10); !slices.Equal(got, []int16{keyVersions, keyVersions, keyPush}) {
		t.Errorf("requests = %v while the push is not answered", got)
	}
	close(release)
	all.Wait()
	if got := s.countRequests(keyPush); got != 1 {
		t.Errorf("%d pushes, want 1", got)
	}
	if r := s.expectOutcome(t, push.Accepted); r.Took < 200*time.Millisecond {
		t.Errorf("Took = %v, want all the time that the calls waited", r.Took)
	}
	events := s.events()
	if slices.Index(events, proxyEvent{-1, true, keyPush}) > slices.IndexFunc(events, func(e proxyEvent) bool { return e.key == keyProduce }) {
		t.Error("a Produce is sent before the push is answered")
	}
}

func contextWithTimeout(t *testing.T, timeout time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

func TestSecretsAreNeverOnTheWire(t *testing.T) {
	open, _ := startBroker(t, useAcceptingPolicy)
	s := connect(t, open, push.Config{AllowedKeys: []string{
		"sasl.jaas.config", "client.id", "bootstrap.servers", "ssl.key.password", "my.token", "transactional.id", "linger.ms", "client.id", "no.such.config",
	}}, kgo.TransactionalID("x password=hunter2"))
	if err := s.client.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	r := s.expectOutcome(t, push.Accepted)
	if want := []string{"sasl.jaas.config", "bootstrap.servers", "ssl.key.password", "my.token", "transactional.id"}; !slices.Equal(r.Withheld, want) {
		t.Errorf("Withheld = %q, want %q", r.Withheld, want)
	}
	want := []configpush.Entry{{Key: "client.id", Value: t.Name(), Type: 2}, {Key: "linger.ms", Value: "10", Type: 5, Default: true}}
	if got := acceptingPolicy.pushesFrom(t.Name()); len(got) != 1 || !slices.Equal(got[0].Entries, want) {
		t.Errorf("pushed %v, want %v once", got, want)
	}
	for _, text := range []string{"hunter2", "jaas", "bootstrap", "password", "token"} {
		if bytes.Contains(s.sentBytes(), []byte(text)) {
			t.Errorf("%q is on the wire", text)
		}
	}
	if !s.log.hasWarning("sasl.jaas.config") {
		t.Errorf("log = %q, want a warning that names the key", s.log.lines)
	}
}

func TestNoPushIsSentIfThereIsNothingToPush(t *testing.T) {
	withPolicy, _ := startBroker(t, useAcceptingPolicy)
	withoutPolicy, _ := startBroker(t)
	large := kgo.TransactionalID(strings.Repeat("й", configpush.DefaultMaxBytes/2))
	oldClient := kversion.V2_3_0()
	for _, c := range []struct {
		name     string
		addr     netip.AddrPort
		config   push.Config
		opts     []kgo.Opt
		want     push.Outcome
		warning  string
		versions int // number of ApiVersions requests on the first connection
	}{
		{"disabled", withPolicy, push.Config{Disable: true, AllowedKeys: []string{"sasl.x"}}, nil, push.Disabled, "", 1},
		{"all sensitive", withPolicy, push.Config{AllowedKeys: []string{"sasl.mechanism", "ssl.keystore.location"}}, nil, push.Nothing, "ssl.keystore.location", 1},
		{"empty list", withPolicy, push.Config{AllowedKeys: []string{}}, nil, push.Nothing, "", 1},
		{"unset", withPolicy, push.Config{AllowedKeys: []string{"transactional.id", "no.such.config"}}, nil, push.Nothing, "", 1},
		{"too large", withPolicy, push.Config{AllowedKeys: []string{"transactional.id"}}, []kgo.Opt{large}, push.TooLarge, "10256", 1},
		{"old broker", withoutPolicy, push.Config{}, nil, push.Unsupported, "", 2},
		{"client held to old versions", withPolicy, push.Config{}, []kgo.Opt{kgo.MaxVersions(oldClient)}, push.Unsupported, "", 1},
		{"other key", withPolicy, push.Config{Key: 1234}, nil, push.Unsupported, "", 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := connect(t, c.addr, c.config, c.opts...)
			if err := f.client.Ping(t.Context()); err != nil {
				t.Fatal(err)
			}
			f.expectOutcome(t, c.want)
			if f.countRequests(keyPush) != 0 || f.countRequests(1234) != 0 {
				t.Error("a push is sent, want none")
			}
			if got := f.countRequests(keyVersions); got != c.versions {
				t.Errorf("%d requests for ApiVersions, want %d", got, c.versions)
			}
			if c.warning == "" && f.log.hasWarning("") || !f.log.hasWarning(c.warning) && c.warning != "" {
				t.Errorf("log = %q, want a warning with %q", f.log.lines, c.warning)
			}
		})
	}
}

func TestTheLimitIsReachedExactlyInMultiByteText(t *testing.T) {
	open, _ := startBroker(t, useAcceptingPolicy)
	text := strings.Repeat("й", (configpush.DefaultMaxBytes-len("transactional.id"))/2)
	s := connect(t, open, push.Config{AllowedKeys: []string{"transactional.id"}}, kgo.TransactionalID(text))
	if err := s.client.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r := s.expectOutcome(t, push.Accepted); r.Bytes != configpush.DefaultMaxBytes {
		t.Errorf("Bytes = %d, want the limit, %d", r.Bytes, configpush.DefaultMaxBytes)
	}
}

func TestAFailedPushDoesNotBreakTheClientAndIsNotRepeated(t *testing.T) {
	small, _ := startBroker(t, useAcceptingPolicy, "client.config.max.bytes=50")
	failing, _ := startBroker(t, "client.config.policy.class.name=push.test.fails")
	open, _ := startBroker(t, useAcceptingPolicy)
	for _, c := range []struct {
		name   string
		addr   netip.AddrPort
		onPush func(client io.Writer, response []byte) bool
		want   push.Outcome
		code   int16
	}{
		{"too large for this broker", small, nil, push.Refused, 137},
		{"policy fails", failing, nil, push.Refused, -1},
		{"unknown error", open, rewriteResponse(func(b []byte) []byte { b[13], b[14] = 0x7f, 0x01; return b }), push.Refused, 0x7f01},
		{"disconnect", open, func(io.Writer, []byte) bool { return false }, push.Failed, 0},
		{"no answer", open, func(io.Writer, []byte) bool { return true }, push.Failed, 0},
		{"half an answer", open, rewriteResponse(func(b []byte) []byte { return b[:9] }), push.Failed, 0},
		{"another's answer", open, rewriteResponse(func(b []byte) []byte { b[7]++; return b }), push.Failed, 0},
		{"an answer that claims a lot", open, rewriteResponse(func(b []byte) []byte { b[0] = 0x7f; return b }), push.Failed, 0},
		{"an answer that is cut", open, rewriteResponse(func(b []byte) []byte { return append([]byte{0, 0, 0, 6}, b[4:10]...) }), push.Failed, 0},
		{"no frame", open, rewriteResponse(func([]byte) []byte { return []byte("HTTP/1.1 400 Bad Request\r\n\r\n") }), push.Failed, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &fixture{proxy: startProxy(t, c.addr.String()), log: &logRecorder{}}
			s.onPush = c.onPush
			told := make(chan push.Result, 10)
			s.hook = push.New(push.Config{Timeout: time.Second, OnResult: func(r push.Result) { told <- r }})
			s.startClient(t)
			s.expectClientWorks(t)
			r := s.expectOutcome(t, c.want)
			if r.Code != c.code || (r.Err != nil) != (c.want == push.Failed) {
				t.Errorf("Result() = code %d, error %v; want code %d", r.Code, r.Err, c.code)
			}
			if got := s.countRequests(keyPush); got != 1 {
				t.Errorf("%d pushes, want 1", got)
			}
			if len(told) != 1 {
				t.Errorf("OnResult is called %d times, want once", len(told))
			}
			if !s.log.hasWarning("configuration") {
				t.Errorf("log = %q, want a warning", s.log.lines)
			}
		})
	}
}

// rewriteResponse returns an interceptor that passes the response frame to the change function and sends the result
// instead. The connection stays open, so a truncated frame looks like a broker that hangs.
func rewriteResponse(change func([]byte) []byte) func(io.Writer, []byte) bool {
	return func(client io.Writer, response []byte) bool {
		_, err := client.Write(change(response))
		return err == nil
	}
}

// This guards against a failure like KAFKA-21077, in which a client resent the same metrics forever, although the
// broker refused them as too large each time.
func TestARefusedPushIsNotRepeatedOnReconnect(t *testing.T) {
	addr, _ := startBroker(t, useAcceptingPolicy, "client.config.max.bytes=1024")
	f := connect(t, addr, push.Config{AllowedKeys: []string{"transactional.id"}}, kgo.TransactionalID(strings.Repeat("x", 5<<10)))
	for range 10 {
		if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), f.client); err != nil {
			t.Fatal(err)
		}
		f.mu.Lock()
		for _, c := range f.conns {
			_ = c.Close()
		}
		f.conns = nil
		f.mu.Unlock()
	}
	r := f.expectOutcome(t, push.Refused)
	if f.countRequests(keyPush) != 1 || !strings.Contains(r.Message, "5136") || !strings.Contains(r.Message, "1024") {
		t.Errorf("%d pushes, refused with %q; want 1, and both sizes", f.countRequests(keyPush), r.Message)
	}
}

func TestAProducerWithoutAcknowledgementsPushes(t *testing.T) {
	open, _ := startBroker(t, useAcceptingPolicy)
	s := connect(t, open, push.Config{}, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	if err := s.client.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 100 {
		if err := s.client.ProduceSync(t.Context(), &kgo.Record{Topic: "unacknowledged", Value: []byte("v")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if r := s.expectOutcome(t, push.Accepted); !slices.Contains(r.Entries, configpush.Entry{Key: "acks", Value: "0", Type: 2}) {
		t.Errorf("pushed %v, want acks=0 among it", r.Entries)
	}
}

func TestClosingAClientEndsItsPush(t *testing.T) {
	open, _ := startBroker(t, useAcceptingPolicy)
	s := &fixture{proxy: startProxy(t, open.String()), hook: push.New(push.Config{Timeout: time.Hour}), log: &logRecorder{}}
	pushed := make(chan struct{})
	s.onPush = func(io.Writer, []byte) bool { close(pushed); return true }
	s.startClient(t)
	pinged := make(chan error, 1)
	go func() { pinged <- s.client.Ping(context.WithoutCancel(t.Context())) }()
	<-pushed
	s.client.Close()
	if err := <-pinged; err == nil {
		t.Error("Ping() = nil of a closed client, want an error")
	}
	s.expectOutcome(t, push.Failed)
}

func TestAHookServesOneClient(t *testing.T) {
	open, _ := startBroker(t, useAcceptingPolicy)
	s := connect(t, open, push.Config{})
	first := s.client
	s.startClient(t, kgo.ClientID("second"))
	if err := cmp.Or(s.client.Ping(t.Context()), first.Ping(t.Context())); err != nil {
		t.Fatal(err)
	}
	if !s.log.hasWarning("one client") || s.countRequests(keyPush) != 1 {
		t.Errorf("%d pushes and log %q, want one push and a warning", s.countRequests(keyPush), s.log.lines)
	}
}

func TestPropertiesAreReadByKafkasNames(t *testing.T) {
	for _, c := range []struct {
		enable, keys string
		want         push.Config
		bad          bool
	}{
		{"true", "", push.Config{AllowedKeys: []string{}}, false},
		{" FALSE ", " acks , ,linger.ms", push.Config{Disable: true, AllowedKeys: []string{"acks", "linger.ms"}}, false},
		{"yes", "acks", push.Config{}, true},
	} {
		got, err := push.ParseConfig(map[string]string{push.EnableKey: c.enable, push.AllowedKeysKey: c.keys, "acks": "1"})
		if (err != nil) != c.bad || got.Disable != c.want.Disable || !slices.Equal(got.AllowedKeys, c.want.AllowedKeys) ||
			(got.AllowedKeys == nil) != (c.want.AllowedKeys == nil) {
			t.Errorf("ParseConfig(%q, %q) = %+v, %v; want %+v", c.enable, c.keys, got, err, c.want)
		}
	}
	if got, err := push.ParseConfig(nil); err != nil || got.Disable || got.AllowedKeys != nil {
		t.Errorf("ParseConfig(nil) = %+v, %v; want the zero Config", got, err)
	}
}
