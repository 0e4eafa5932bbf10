package broker_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/internal/pushpolicy/store"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

const (
	pushConfigKey  = 95  // the default API key of PushConfig
	configTooLarge = 137 // the error code of a push that exceeds client.config.max.bytes
)

// recordingPolicy is a config push policy that records its calls. A test can replace its behaviour.
type recordingPolicy struct {
	name string

	mu           sync.Mutex
	configured   []map[string]string
	reconfigured []map[string]string
	pushes       []*configpush.Push
	closed       int
	// called for each push; if nil, every push is accepted
	process   func(ctx context.Context, p *configpush.Push) error
	configure func() error
}

func (r *recordingPolicy) Configure(properties map[string]string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.configured = append(r.configured, properties)
	if r.configure != nil {
		return r.configure()
	}
	return nil
}

func (r *recordingPolicy) Reconfigure(properties map[string]string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reconfigured = append(r.reconfigured, properties)
	return nil
}

func (r *recordingPolicy) Process(ctx context.Context, p *configpush.Push) error {
	r.mu.Lock()
	r.pushes = append(r.pushes, p)
	process := r.process
	r.mu.Unlock()
	if process != nil {
		return process(ctx, p)
	}
	return nil
}

func (r *recordingPolicy) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed++
	return nil
}

// pushCount returns the number of pushes that the policy has received.
func (r *recordingPolicy) pushCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.pushes)
}

// lastPush returns the latest push.
func (r *recordingPolicy) lastPush() *configpush.Push {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pushes[len(r.pushes)-1]
}

// history returns the number of Close calls, and the arguments of all Configure and Reconfigure calls.
func (r *recordingPolicy) history() (closed int, configured, reconfigured []map[string]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.closed, slices.Clone(r.configured), slices.Clone(r.reconfigured)
}

// setProcess replaces the function that is called for each push.
func (r *recordingPolicy) setProcess(process func(context.Context, *configpush.Push) error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.process = process
}

// registerRecordingPolicy registers a new recordingPolicy under a unique name.
func registerRecordingPolicy(t *testing.T) *recordingPolicy {
	t.Helper()
	r := &recordingPolicy{}
	r.name = registerPolicy(t, func() configpush.Policy { return r })
	return r
}

// registerPolicy registers a policy and returns its name, which is unique even if the test runs several times.
func registerPolicy(t *testing.T, policy func() configpush.Policy) string {
	t.Helper()
	name := fmt.Sprintf("test.%s.%d", t.Name(), time.Now().UnixNano())
	configpush.Register(name, policy)
	return name
}

// pushRequest returns a PushConfig request. configs holds alternating keys and values.
func pushRequest(configs ...string) *protocol.PushConfigRequest {
	req := protocol.NewPtrPushConfigRequest()
	for i := 0; i < len(configs); i += 2 {
		req.Configs = append(req.Configs, protocol.PushConfigRequestConfig{Key: configs[i], Value: configs[i+1], Type: protocol.ConfigTypeString})
	}
	return req
}

// wantPushResult sends a push, and checks that the response has the given error code and a message that contains all
// texts. The response must not be throttled, and must have a message if and only if code is not 0.
func wantPushResult(r *rawConn, req *protocol.PushConfigRequest, code int16, texts ...string) {
	r.t.Helper()
	resp := roundTrip[*protocol.PushConfigResponse](r, req)
	message := ""
	if resp.ErrorMessage != nil {
		message = *resp.ErrorMessage
	}
	if resp.ErrorCode != code || resp.ThrottleMillis != 0 || (message == "") != (code == 0) {
		r.t.Errorf("PushConfig = %d %q, throttled for %d, want %d", resp.ErrorCode, message, resp.ThrottleMillis, code)
	}
	for _, text := range texts {
		if !strings.Contains(message, text) {
			r.t.Errorf("PushConfig = %d %q, want %q in it", resp.ErrorCode, message, text)
		}
	}
}

// advertisesKey reports whether an ApiVersions response lists the API key with version 0 as its only version.
func advertisesKey(resp *kmsg.ApiVersionsResponse, key int16) bool {
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == key && k.MinVersion == 0 && k.MaxVersion == 0
	})
}

// dialAuthenticated connects to a listener of [fourProtocols], using TLS and SASL as the listener's name indicates.
func dialAuthenticated(t *testing.T, p *pki, listener string, addr netip.AddrPort) *rawConn {
	t.Helper()
	r := dial(t, addr)
	if strings.Contains(listener, "SSL") {
		config := p.client(t, pkix.Name{CommonName: "bob", OrganizationalUnit: []string{"apps"}})
		config.InsecureSkipVerify = true
		r.conn = tls.Client(r.conn, config)
	}
	if strings.HasPrefix(listener, "SASL") {
		roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
		if resp := roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest("\x00alice\x00alice-secret")); resp.ErrorCode != 0 {
			t.Fatalf("SaslAuthenticate = %+v", resp)
		}
	}
	return r
}

func TestPushConfigIsAdvertisedWithAPolicyAndNeverWithout(t *testing.T) {
	t.Parallel()
	pki := newPKI(t)
	rec := registerRecordingPolicy(t)
	withPolicy, withoutPolicy := fourProtocols(t, pki), fourProtocols(t, pki)
	withPolicy.ConfigPolicy = rec.name
	for wantAdvertised, b := range map[bool]*broker.Broker{true: start(t, withPolicy), false: start(t, withoutPolicy)} {
		for i := range withPolicy.Listeners {
			name := withPolicy.Listeners[i].Name
			for _, version := range []int16{0, 3, 4} {
				// before authentication, SASL listeners are checked with version 3 only
				if name[:4] != "SASL" || version == 3 {
					r := dial(t, b.Addr(name))
					if strings.Contains(name, "SSL") {
						r.conn = tls.Client(r.conn, insecureTLS())
					}
					if got := advertisesKey(roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(version)), pushConfigKey); got != wantAdvertised {
						t.Errorf("%s, before authentication: ApiVersions v%d has PushConfig: %v, want %v", name, version, got, wantAdvertised)
					}
				}
				r := dialAuthenticated(t, pki, name, b.Addr(name))
				if got := advertisesKey(roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(version)), pushConfigKey); got != wantAdvertised {
					t.Errorf("%s: ApiVersions v%d has PushConfig: %v, want %v", name, version, got, wantAdvertised)
				}
			}
		}
	}
}

func TestPushWithoutAPolicyIsUnsupported(t *testing.T) {
	t.Parallel()
	pki := newPKI(t)
	cfg := fourProtocols(t, pki)
	b := start(t, cfg)
	for i := range cfg.Listeners {
		name := cfg.Listeners[i].Name
		r := dialAuthenticated(t, pki, name, b.Addr(name))
		for range 2 { // the connection stays open after the error
			wantPushResult(r, pushRequest("acks", "all"), 35, "client.config.policy.class.name")
		}
		r.sendFrame(pushConfigKey, 1, true, nil)
		r.wantClosedWithoutResponse("version 1 of PushConfig")
	}
}

// brokerlab does not open controller listeners, so PushConfig cannot be sent to one.
func TestControllerListenersAreNotOpened(t *testing.T) {
	t.Parallel()
	b := start(t, loadConfig(t, "process.roles=broker,controller\ncontroller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n"+
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\nclient.config.policy.class.name=log\n"))
	if addr := b.Addr("CONTROLLER"); addr.IsValid() {
		t.Errorf("the controller's listener is at %v", addr)
	}
	if !advertisesKey(roundTrip[*kmsg.ApiVersionsResponse](dial(t, b.Addr("PLAINTEXT")), versionsRequest(3)), pushConfigKey) {
		t.Error("the broker's listener does not have PushConfig")
	}
}

func TestPolicyGetsClientIdentityOverEveryProtocol(t *testing.T) {
	t.Parallel()
	pki := newPKI(t)
	rec := registerRecordingPolicy(t)
	cfg := fourProtocols(t, pki)
	cfg.ConfigPolicy = rec.name
	b := start(t, cfg)
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		r := dialAuthenticated(t, pki, l.Name, b.Addr(l.Name))
		roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
		body := pushRequest("acks", "all", "ssl.keystore.password", "hunter2").AppendTo(nil)
		header := binary.BigEndian.AppendUint32([]byte{0, 95, 0, 0}, 7)
		header = append(header, 0, 3, 'a', 'p', 'p', 0)
		before := time.Now()
		r.sendBytes(append(binary.BigEndian.AppendUint32(nil, uint32(len(header)+len(body))), append(header, body...)...))
		if got, err := r.readResponse(true); err != nil || !bytes.Equal(got, []byte{0, 0, 0, 0, 0, 0, 0, 0}) {
			t.Fatalf("%s: answer = %x, %v, want success", l.Name, got, err)
		}
		got := rec.lastPush()
		want := configpush.Context{
			Listener: l.Name, Protocol: string(l.Protocol), Address: netip.MustParseAddr(l.Host), ClientID: "app", CorrelationID: 7,
			Principal: map[broker.Protocol]string{broker.Plaintext: "User:ANONYMOUS", broker.SSL: "User:bob", broker.SASLPlaintext: "User:alice", broker.SASLSSL: "User:alice"}[l.Protocol],
			Software:  "raw-test", SoftwareVersion: "1.0", ConnectionID: got.ConnectionID, Connected: got.Connected,
		}
		if got.Context != want {
			t.Errorf("%s: the policy saw\n%+v, want\n%+v", l.Name, got.Context, want)
		}
		rows := listConnections(r, nil, nil, new(l.Name)).Connections
		if !slices.ContainsFunc(rows, func(c protocol.ListClientConnectionsResponseConnection) bool {
			return c.ConnectionID == got.ConnectionID && c.Principal == got.Principal && c.ConnectedSince == got.Connected.UnixMilli()
		}) {
			t.Errorf("%s: connection %s of %v is not listed: %+v", l.Name, got.ConnectionID, got.Connected, rows)
		}
		entries := []configpush.Entry{
			{Key: "acks", Value: "all", Type: protocol.ConfigTypeString}, {Key: "ssl.keystore.password", Value: configpush.Redacted, Type: protocol.ConfigTypeString, Redacted: true},
		}
		if !slices.Equal(got.Entries, entries) || got.Bytes != 4+3+21+7 || got.Received.Before(before) {
			t.Errorf("%s: the policy saw %+v of %d bytes at %v, want %+v", l.Name, got.Entries, got.Bytes, got.Received, entries)
		}
	}
}

func TestPushSizeLimitIsExact(t *testing.T) {
	t.Parallel()
	rec := registerRecordingPolicy(t)
	cfg := plainConfig()
	cfg.ConfigPolicy = rec.name
	r := dial(t, start(t, cfg).Addr("PLAINTEXT"))
	value := strings.Repeat("x", 10240-1)
	wantPushResult(r, pushRequest("k", value), 0)
	wantPushResult(r, pushRequest("k", value+"x"), configTooLarge, "10240", "10241")
	wantPushResult(r, pushRequest("kk", value), configTooLarge, "10240", "10241")
	// The limit counts bytes, not characters.
	wide := strings.Repeat("語", (10240-1)/3)
	wantPushResult(r, pushRequest("k", wide), 0)
	wantPushResult(r, pushRequest("k", wide+"é"), configTooLarge, "10240", "10242")
	wantPushResult(r, pushRequest("é", wide, "k", "v"), configTooLarge, "10243")
	// A duplicate key counts twice towards the size, and the size is checked before the check for duplicates.
	wantPushResult(r, pushRequest("k", value[:5120], "k", value[:5120]), configTooLarge, "10242")
	wantPushResult(r, pushRequest("k", "v", "k", "v"), 42, "duplicate key")
	if n := rec.pushCount(); n != 2 {
		t.Errorf("the policy was called %d times, want 2", n)
	}
}

func TestUnusualPushesGetTheExpectedResponses(t *testing.T) {
	t.Parallel()
	rec := registerRecordingPolicy(t)
	cfg := plainConfig()
	cfg.ConfigPolicy = rec.name
	r := dial(t, start(t, cfg).Addr("PLAINTEXT"))
	wantPushResult(r, pushRequest(), 0)
	wantPushResult(r, pushRequest("acks", ""), 0)
	wantPushResult(r, pushRequest("", "v"), 42, "empty")
	wantPushResult(r, pushRequest("", ""), 42, "empty")
	wantPushResult(r, pushRequest("a\x1b[31m", "v", "a\x1b[31m", "w"), 42, `a\x1b[31m`)
	for typ := -128; typ <= 127; typ++ { // every value of the entry's type byte
		req := pushRequest("k", "v")
		req.Configs[0].Type = int8(typ)
		// A connection may send only 100 pushes in a burst. The connection is replaced after type -40, so the types
		// from -39 to 39 must be accepted.
		if resp := roundTrip[*protocol.PushConfigResponse](r, req); typ > -40 && typ < 40 && resp.ErrorCode != 0 {
			t.Errorf("a type of %d is answered %d", typ, resp.ErrorCode)
		}
		if typ == -40 {
			r = dial(t, r.conn.RemoteAddr().(interface{ AddrPort() netip.AddrPort }).AddrPort())
		}
	}
	r = dial(t, r.conn.RemoteAddr().(interface{ AddrPort() netip.AddrPort }).AddrPort())
	var many []string
	for i := range 100_000 {
		many = append(many, fmt.Sprint("key", i), "")
	}
	wantPushResult(r, pushRequest(many...), configTooLarge)
	wantPushResult(r, pushRequest(make([]string, 200_000)...), 42, "empty")
	wantPushResult(r, pushRequest("\xff\xfe\x00", "\x00\xff"), 0)
	if got := rec.lastPush().Entries[0]; got.Key != "\xff\xfe\x00" || got.Value != "\x00\xff" {
		t.Errorf("the policy saw %q, want what was sent", []string{got.Key, got.Value})
	}
}

func TestAnUnauthenticatedPushEndsTheConnection(t *testing.T) {
	t.Parallel()
	rec := registerRecordingPolicy(t)
	cfg := saslConfig()
	cfg.ConfigPolicy = rec.name
	addr := start(t, cfg).Addr("SASL")
	r := dial(t, addr)
	r.send(pushRequest("acks", "all"))
	r.wantClosedWithoutResponse("PushConfig before anything")
	r = dial(t, addr)
	roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
	r.send(pushRequest("acks", "all"))
	r.wantClosedWithoutResponse("PushConfig after ApiVersions")
	r = dial(t, addr)
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
	// 34 is ILLEGAL_SASL_STATE, which any other request gets during authentication too.
	wantPushResult(r, pushRequest("acks", "all"), 34, "")
	r.wantClosedWithoutResponse("PushConfig during authentication")
	if n := rec.pushCount(); n != 0 {
		t.Errorf("the policy was called %d times, want never", n)
	}
}

func TestPolicyErrorsAndPanicsAreReportedAndCounted(t *testing.T) {
	t.Parallel()
	rec := registerRecordingPolicy(t)
	b := start(t, loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\nmetrics.listener=127.0.0.1:0\nclient.config.policy.class.name="+rec.name+"\n"))
	r := dial(t, b.Addr("PLAINTEXT"))
	rec.setProcess(func(context.Context, *configpush.Push) error { return errors.New("no room in here") })
	wantPushResult(r, pushRequest("acks", "all"), -1)
	for _, boom := range []any{"boom", errors.New("boom"), kmsg.NewPtrProduceRequest()} {
		rec.setProcess(func(context.Context, *configpush.Push) error { panic(boom) })
		wantPushResult(r, pushRequest("acks", "all"), -1)
	}
	rec.setProcess(func(_ context.Context, p *configpush.Push) error {
		return []error{nil}[len(p.Entries)] // a bug
	})
	wantPushResult(r, pushRequest("acks", "all"), -1)
	rec.setProcess(nil)
	wantPushResult(r, pushRequest("acks", "all"), 0)
	wantPushResult(r, pushRequest("acks", strings.Repeat("x", 10241)), configTooLarge)
	wantPushResult(r, pushRequest("a", "1", "a", "2"), 42)
	body := scrapeMetrics(t, b)
	for name, want := range map[string]float64{
		`brokerlab_config_pushes_total{result="accepted"}`: 1, `brokerlab_config_pushes_total{result="too_large"}`: 1,
		`brokerlab_config_pushes_total{result="invalid"}`: 1, `brokerlab_config_pushes_total{result="policy_error"}`: 1,
		`brokerlab_config_pushes_total{result="policy_panic"}`: 4, `brokerlab_config_pushes_total{result="timeout"}`: 0,
		"brokerlab_config_push_bytes_total": 6*7 + 4 + 10241 + 4, "brokerlab_config_push_policy_calls_total": 6, "brokerlab_config_push_queue": 0,
		`kafka_network_requestmetrics_requestspersec_count{request="PushConfig",version="0"}`:            8,
		`kafka_network_requestmetrics_errorspersec_count{error="CONFIG_TOO_LARGE",request="PushConfig"}`: 1,
	} {
		if got := metricValue(body, name); got != want {
			t.Errorf("%s = %v, want %v", name, got, want)
		}
	}
	sum, longest, average := metricValue(body, "brokerlab_config_push_policy_time_ms_sum"), metricValue(body, "brokerlab_config_push_policy_time_ms_max"), metricValue(body, "brokerlab_config_push_policy_time_ms_avg")
	if sum <= 0 || longest <= 0 || longest > sum || average <= 0 || average > longest {
		t.Errorf("the policy took %v ms, at most %v, on average %v", sum, longest, average)
	}
}

// If a policy blocks, pushes time out and no other request is delayed.
func TestBlockedPolicyDoesNotDelayOtherRequests(t *testing.T) {
	t.Parallel()
	rec := registerRecordingPolicy(t)
	wake := make(chan struct{})
	rec.setProcess(func(context.Context, *configpush.Push) error { <-wake; return nil })
	cfg := loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\nnum.io.threads=1\nmetrics.listener=127.0.0.1:0\nclient.config.policy.timeout.ms=300\nclient.config.policy.class.name="+rec.name+"\n")
	b := start(t, cfg)
	const clients = 20
	var pushers []*rawConn
	for range clients { // more clients than the four workers that call the policy
		r := dial(t, b.Addr("PLAINTEXT"))
		r.send(pushRequest("acks", "all"))
		pushers = append(pushers, r)
	}
	other := dial(t, b.Addr("PLAINTEXT"))
	testenv.Eventually(t, "the policy has all that it takes at a time", func() bool { return rec.pushCount() == 4 })
	roundTrip[*kmsg.ApiVersionsResponse](other, versionsRequest(3)) // other requests are served meanwhile
	for _, r := range pushers {
		response, err := r.readResponse(true)
		if err != nil || len(response) < 6 || int16(binary.BigEndian.Uint16(response[4:])) != -1 || !strings.Contains(string(response), "300ms") {
			t.Errorf("a push that takes too long is answered %q, %v, want -1 and the time", response, err)
		}
		roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3)) // the connection stays open
	}
	if got := metricValue(scrapeMetrics(t, b), `brokerlab_config_pushes_total{result="timeout"}`); got != clients {
		t.Errorf("%v pushes took too long, want %d", got, clients)
	}
	rec.setProcess(nil)
	close(wake)
	wantPushResult(other, pushRequest("acks", "all"), 0)
	if n := rec.pushCount(); n != 5 { // pushes that timed out in the queue never reach the policy
		t.Errorf("the policy was called %d times, want 5", n)
	}
}

// batchingPolicy is a recordingPolicy that processes several pushes per call.
type batchingPolicy struct {
	*recordingPolicy

	batches chan pendingBatch
}

// pendingBatch is a ProcessAll call that waits until the test supplies its results.
type pendingBatch struct {
	pushes  []*configpush.Push
	results chan func(n int) []error
}

// ProcessAll hands the pushes to the test, and waits for the function with which the test computes their results.
func (b *batchingPolicy) ProcessAll(_ context.Context, pushes []*configpush.Push) []error {
	pending := pendingBatch{pushes, make(chan func(int) []error)}
	b.batches <- pending
	computeResults := <-pending.results
	return computeResults(len(pushes))
}

func TestBatchingPolicyReceivesQueuedPushesTogether(t *testing.T) {
	t.Parallel()
	policy := &batchingPolicy{recordingPolicy: &recordingPolicy{}, batches: make(chan pendingBatch)}
	name := registerPolicy(t, func() configpush.Policy { return policy })
	server := start(t, loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\nmetrics.listener=127.0.0.1:0\nclient.config.policy.timeout.ms=60000\nclient.config.policy.class.name="+name+"\n"))
	var firstClients []*rawConn
	var singleBatches []pendingBatch
	for range 4 { // one push for each of the four workers that call the policy
		r := dial(t, server.Addr("PLAINTEXT"))
		r.send(pushRequest("acks", "all"))
		firstClients = append(firstClients, r)
		got := <-policy.batches
		if len(got.pushes) != 1 {
			t.Fatalf("the policy is given %d pushes, want the one that there is", len(got.pushes))
		}
		singleBatches = append(singleBatches, got)
	}
	const queuedPushes = 300
	var queuedClients []*rawConn
	for i := range queuedPushes {
		r := dial(t, server.Addr("PLAINTEXT"))
		r.send(pushRequest("n", strconv.Itoa(i)))
		queuedClients = append(queuedClients, r)
	}
	testenv.Eventually(t, "all wait", func() bool {
		return metricValue(scrapeMetrics(t, server), "brokerlab_config_push_queue") == queuedPushes
	})
	singleBatches[0].results <- func(int) []error { return []error{nil} }
	fullSizeBatch := <-policy.batches
	if len(fullSizeBatch.pushes) != 256 {
		t.Errorf("the policy is given %d pushes of %d that wait, want 256", len(fullSizeBatch.pushes), queuedPushes)
	}
	fullSizeBatch.results <- func(n int) []error {
		errs := make([]error, n)
		errs[7] = errors.New("no room for this one")
		return errs
	}
	lastBatch := <-policy.batches
	if len(lastBatch.pushes) != queuedPushes-256 {
		t.Errorf("the policy is given %d pushes, want the other %d", len(lastBatch.pushes), queuedPushes-256)
	}
	lastBatch.results <- func(int) []error { panic("boom") }
	for _, pending := range singleBatches[1:] {
		// simulates a faulty policy, which returns two results for one push
		pending.results <- func(int) []error { return []error{nil, nil} }
	}
	codes := map[int16]int{}
	for _, r := range append(firstClients, queuedClients...) {
		response, err := r.readResponse(true)
		if err != nil {
			t.Fatal(err)
		}
		codes[int16(binary.BigEndian.Uint16(response[4:]))]++
	}
	if want := 1 + 255; codes[0] != want || codes[-1] != 4+queuedPushes-want {
		t.Errorf("answers are %v, want %d times 0", codes, want)
	}
	body := scrapeMetrics(t, server)
	for name, want := range map[string]float64{
		`brokerlab_config_pushes_total{result="accepted"}`: 256, `brokerlab_config_pushes_total{result="policy_panic"}`: queuedPushes - 256,
		`brokerlab_config_pushes_total{result="policy_error"}`: 4, "brokerlab_config_push_policy_calls_total": 4 + queuedPushes, "brokerlab_config_push_queue": 0,
	} {
		if got := metricValue(body, name); got != want {
			t.Errorf("%s = %v, want %v", name, got, want)
		}
	}
}

// startWithBlockedPolicy starts a broker and sends a push to the broker. The policy blocks in Process until the context
// of that call has ended and the returned release function has been called. The stopping channel is closed when the
// context ends.
func startWithBlockedPolicy(t *testing.T) (b *broker.Broker, rec *recordingPolicy, stopping <-chan struct{}, release func()) {
	t.Helper()
	rec = registerRecordingPolicy(t)
	wake, ended := make(chan struct{}), make(chan struct{})
	rec.setProcess(func(ctx context.Context, _ *configpush.Push) error {
		<-ctx.Done()
		close(ended)
		<-wake
		return nil
	})
	cfg := plainConfig()
	cfg.ConfigPolicy, cfg.ConfigPolicyTimeout = rec.name, time.Hour
	b, err := broker.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	var served sync.WaitGroup
	// the error is ignored, because the tests check the result of Shutdown
	served.Go(func() { _ = b.Serve(t.Context()) })
	release = sync.OnceFunc(func() { close(wake) })
	t.Cleanup(func() { release(); served.Wait() })
	<-b.Ready()
	dial(t, b.Addr("PLAINTEXT")).send(pushRequest("acks", "all"))
	testenv.Eventually(t, "the policy has the push", func() bool { return rec.pushCount() == 1 })
	return b, rec, ended, release
}

func TestAPolicyIsClosedOnlyAfterItsLastProcess(t *testing.T) {
	t.Parallel()
	b, rec, stopping, release := startWithBlockedPolicy(t)
	stopped := make(chan error, 1)
	go func() { stopped <- b.Shutdown(testContext(t)) }()
	<-stopping
	select {
	case err := <-stopped:
		t.Fatalf("Shutdown = %v during Process, want it to wait", err)
	case <-time.After(2500 * time.Millisecond):
	}
	during, _, _ := rec.history()
	release()
	err := <-stopped
	if after, _, _ := rec.history(); err != nil || during != 0 || after != 1 {
		t.Errorf("Shutdown = %v with %d calls of Close during Process and %d in all, want nil, 0 and 1", err, during, after)
	}
}

func TestAPolicyThatOutlastsTheShutdownIsNeverClosed(t *testing.T) {
	t.Parallel()
	b, rec, _, _ := startWithBlockedPolicy(t)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := b.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Shutdown = %v, want %v", err, context.DeadlineExceeded)
	}
	err := b.Shutdown(testContext(t)) // waits for the rest of the first
	if closed, _, _ := rec.history(); closed != 0 || err == nil || !strings.Contains(err.Error(), "still processing a push") {
		t.Errorf("Shutdown = %v with %d calls of Close, want an error that names the policy, and none", err, closed)
	}
}

func TestShutdownEndsTheSleepOfTheFaultPolicy(t *testing.T) {
	t.Parallel()
	b := start(t, loadConfig(t, `
listeners=PLAINTEXT://127.0.0.1:0
client.config.policy.class.name=fault
client.config.policy.timeout.ms=200
client.config.fault.sleep=*
client.config.fault.sleep.ms=3600000
`))
	wantPushResult(dial(t, b.Addr("PLAINTEXT")), pushRequest("acks", "all"), -1)
	if err := b.Shutdown(testContext(t)); err != nil {
		t.Errorf("Shutdown = %v, want nil", err)
	}
}

func TestThePolicyNullTurnsPushesOff(t *testing.T) {
	t.Parallel()
	b := start(t, loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\nclient.config.policy.class.name=null\n"))
	if advertisesKey(roundTrip[*kmsg.ApiVersionsResponse](dial(t, b.Addr("PLAINTEXT")), versionsRequest(3)), pushConfigKey) {
		t.Error("PushConfig is advertised, want it off")
	}
}

func TestOnlyDeclaredKeysOfAPolicyAreKnown(t *testing.T) {
	t.Parallel()
	configpush.DeclareKeys("declared.policy.url")
	_, err := broker.LoadConfig("", []string{"declared.policy.url=a", "declared.policy.uri=b"}, true)
	const want = "declared.policy.uri: unknown property; did you mean declared.policy.url?"
	if err == nil || !strings.HasSuffix(err.Error(), want) || strings.Contains(err.Error(), "\n") {
		t.Errorf("LoadConfig = %v, want only %q", err, want)
	}
}

func TestRepeatedPushesOnOneConnectionAreThrottled(t *testing.T) {
	t.Parallel()
	rec := registerRecordingPolicy(t)
	cfg := plainConfig()
	cfg.ConfigPolicy = rec.name
	b := start(t, cfg)
	r := dial(t, b.Addr("PLAINTEXT"))
	passed := 0
	for range 300 {
		if resp := roundTrip[*protocol.PushConfigResponse](r, pushRequest("acks", "all")); resp.ErrorCode == 0 {
			passed++
		} else if resp.ErrorCode != -1 || !strings.Contains(*resp.ErrorMessage, "too often") {
			t.Fatalf("PushConfig = %+v, want -1", resp)
		}
	}
	if passed < 100 || passed == 300 || passed != rec.pushCount() {
		t.Errorf("%d of 300 pushes passed, and the policy saw %d; want a hundred, and few more", passed, rec.pushCount())
	}
	wantPushResult(dial(t, b.Addr("PLAINTEXT")), pushRequest("acks", "all"), 0)
}

// A client that keeps sending oversized pushes is logged, at exponentially growing intervals.
func TestRepeatedOversizedPushesAreLoggedWithBackoff(t *testing.T) {
	t.Parallel()
	text := &logText{}
	cfg := plainConfig()
	cfg.ConfigPolicy = configpush.Log
	b := start(t, cfg, broker.WithLog(slog.New(slog.NewTextHandler(text, nil))))
	r := dial(t, b.Addr("PLAINTEXT"))
	for range 1000 {
		wantPushResult(r, pushRequest("k", strings.Repeat("x", 20000)), configTooLarge)
	}
	for _, want := range []string{"refused_on_connection=1 ", "refused_on_connection=512 "} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the log lacks %q", want)
		}
	}
	if n := strings.Count(text.String(), "too large"); n != 10 {
		t.Errorf("the log has %d lines about 1000 refused pushes, want 10", n)
	}
}

// A policy whose disk is full fails every push. The broker must limit how many of these failures it logs, because its
// log may be on the same disk.
func TestAPolicyThatFailsForEveryClientDoesNotFillTheLog(t *testing.T) {
	t.Parallel()
	rec := registerRecordingPolicy(t)
	rec.setProcess(func(context.Context, *configpush.Push) error { return errors.New("disk is full") })
	text := &logText{}
	cfg := plainConfig()
	cfg.ConfigPolicy = rec.name
	b := start(t, cfg, broker.WithLog(slog.New(slog.NewTextHandler(text, nil))))
	const pushes, linesPerSecond = 2000, 100
	begun := time.Now()
	for range pushes / 100 { // each connection may send 100 pushes
		r := dial(t, b.Addr("PLAINTEXT"))
		for range 100 {
			wantPushResult(r, pushRequest("acks", "all"), -1)
		}
	}
	seconds := int(time.Since(begun)/time.Second) + 2
	n := strings.Count(text.String(), "the client config policy failed")
	if n < linesPerSecond || n > seconds*linesPerSecond {
		t.Errorf("the log has %d lines about %d pushes that failed within %d seconds, want at most %d a second", n, pushes, seconds, linesPerSecond)
	}
}

func TestThePropertiesOfPushesAreChecked(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"client.config.policy.class.name=org.example.Mine": `client.config.policy.class.name: unknown policy "org.example.Mine" (allowed: empty, fault, log, `,
		"client.config.policy.class.name=Store":            "store",
		"client.config.max.bytes=0":                        "client.config.max.bytes: 0: Value must be at least 1",
		"client.config.max.bytes=10KB":                     "Not a number of type INT",
		"client.config.policy.timeout.ms=0":                "client.config.policy.timeout.ms: 0 must be at least 1",
		"client.config.store.max.instances=0":              "client.config.store.max.instances: 0 must be at least 1",
		"client.config.fault.panic=acks, =1":               `client.config.fault.panic: invalid pattern "=1" (allowed: KEY, KEY=VALUE or *)`,
		"client.config.fault.sleep.ms=3600001":             "client.config.fault.sleep.ms: 3600001 is out of range (allowed: 0 to 3600000)",
		"push.config.api.key=0":                            "push.config.api.key: invalid API key 0",
		"push.config.api.key=40000":                        "push.config.api.key: invalid API key 40000",
	} {
		_, err := broker.LoadConfig(writeProperties(t, "listeners=PLAINTEXT://127.0.0.1:0\n"+text+"\n"), nil, true)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("LoadConfig of %s = %v, want %q in it", text, err, want)
		}
	}
	for _, keys := range []string{"push.config.api.key=93", "push.config.api.key=18", "push.config.api.key=10001", "list.client.connections.api.key=95"} {
		b, err := broker.New(loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\n"+keys+"\n"))
		if err == nil || !strings.Contains(err.Error(), "push.config.api.key") {
			t.Errorf("New with %s = %v, %v, want an error that names the property", keys, b, err)
		}
	}
	rec := registerRecordingPolicy(t)
	b := start(t, loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\npush.config.api.key=20095\nclient.config.policy.class.name="+rec.name+"\n"))
	r := dial(t, b.Addr("PLAINTEXT"))
	if versions := roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3)); advertisesKey(versions, 95) || !advertisesKey(versions, 20095) {
		t.Error("the moved key is not where it was moved to")
	}
	req := pushRequest("acks", "all")
	req.SetKey(20095)
	wantPushResult(r, req, 0)
	r.send(pushRequest("acks", "all"))
	r.wantClosedWithoutResponse("PushConfig under the key that was moved")
}

func TestAPolicyThatCannotBeConfiguredFailsTheStart(t *testing.T) {
	t.Parallel()
	for what, configure := range map[string]func() error{
		"error": func() error { return errors.New("no such table") }, "panic": func() error { panic("no such table") },
	} {
		rec := registerRecordingPolicy(t)
		rec.configure = configure
		dir := t.TempDir()
		_, err := broker.New(loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\nclient.config.policy.class.name="+rec.name+"\nlog.dirs="+dir+"\n"))
		if err == nil || !strings.Contains(err.Error(), "client.config.policy.class.name") || !strings.Contains(err.Error(), "no such table") {
			t.Errorf("New with a policy of an %s = %v, want the property and the cause", what, err)
		}
		if closed, _, _ := rec.history(); closed != 1 {
			t.Errorf("a policy that cannot be configured is closed %d times, want once", closed)
		}
		// this start succeeds only if the failed one has unlocked the directory
		start(t, loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\nlog.dirs="+dir+"\n"))
	}
	none := registerPolicy(t, func() configpush.Policy { return nil })
	if _, err := broker.New(loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\nclient.config.policy.class.name="+none+"\n")); err == nil {
		t.Error("New with a policy that is none succeeds")
	}
}

func TestPushSizeLimitIsDynamicAndSurvivesRestart(t *testing.T) {
	t.Parallel()
	rec := registerRecordingPolicy(t)
	dir := t.TempDir()
	properties := "listeners=PLAINTEXT://127.0.0.1:0\nclient.config.max.bytes=100\nlog.dirs=" + dir + "\nclient.config.policy.class.name=" + rec.name + "\n"
	b, stop := startLogged(t, properties, &logText{})
	r := dial(t, b.Addr("PLAINTEXT"))
	wantSizeLimit := func(n int) {
		t.Helper()
		wantPushResult(r, pushRequest("k", strings.Repeat("x", n-1)), 0)
		wantPushResult(r, pushRequest("k", strings.Repeat("x", n)), configTooLarge, strconv.Itoa(n), strconv.Itoa(n+1))
	}
	wantSizeLimit(100)
	// a new cluster starts with some dynamic configs, so the policy may have been reconfigured already
	_, configured, before := rec.history()
	if got := configured[0]; got["log.dirs"] != dir || got["client.config.max.bytes"] != "100" || got["client.config.policy.timeout.ms"] != "5000" ||
		got["client.config.store.max.instances"] != "10000" {
		t.Errorf("the policy was configured with %v", got)
	}
	mustAlter(r, "", map[string]*string{"client.config.max.bytes": new("200")})
	wantSizeLimit(200)
	mustAlter(r, "1", map[string]*string{"client.config.max.bytes": new("300")})
	wantSizeLimit(300)
	_, _, altered := rec.history()
	if newCalls := altered[len(before):]; len(newCalls) != 2 || newCalls[0]["client.config.max.bytes"] != "200" || newCalls[1]["client.config.max.bytes"] != "300" {
		t.Errorf("the policy was told of %d alterations: %v, want two", len(newCalls), newCalls)
	}
	for value, want := range map[string]string{"0": "Value must be at least 1", "abc": "Not a number of type INT", "": "Not a number of type INT"} {
		if code, text := alterBrokerConfigs(r, "1", map[string]*string{"client.config.max.bytes": &value}); code != 42 || !strings.Contains(text, want) {
			t.Errorf("client.config.max.bytes=%q = %d %s, want 42 %s", value, code, text, want)
		}
	}
	for name, value := range map[string]string{
		"client.config.policy.class.name": "log", "push.config.api.key": "96", "client.config.policy.timeout.ms": "1", "client.config.store.max.instances": "1",
		"client.config.fault.fail": "*",
	} {
		if code, text := alterBrokerConfigs(r, "1", map[string]*string{name: &value}); code != 42 || !strings.Contains(text, "Cannot update these configs dynamically: ["+name+"]") {
			t.Errorf("%s = %d %s, want 42", name, code, text)
		}
	}
	describe := func(resource, name string) string {
		t.Helper()
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Version, req.IncludeSynonyms = 4, true
		brokerResource := kmsg.NewDescribeConfigsRequestResource()
		brokerResource.ResourceType = kmsg.ConfigResourceTypeBroker
		brokerResource.ResourceName = resource
		brokerResource.ConfigNames = []string{name}
		req.Resources = append(req.Resources, brokerResource)
		all := roundTrip[*kmsg.DescribeConfigsResponse](r, req).Resources[0].Configs
		if len(all) != 1 || all[0].Value == nil {
			return fmt.Sprintf("%+v", all)
		}
		return fmt.Sprintf("%s %d %v %v: %s", *all[0].Value, all[0].ConfigType, all[0].ReadOnly, all[0].IsSensitive, synonyms(all[0]))
	}
	const key = "client.config.max.bytes"
	for what, want := range map[[2]string]string{
		{"1", key}:                               "300 3 false false: 2 " + key + "=300, 3 " + key + "=200, 4 " + key + "=100, 5 " + key + "=10240",
		{"", key}:                                "200 3 false false: 3 " + key + "=200",
		{"1", "client.config.policy.class.name"}: rec.name + " 8 true false: 4 client.config.policy.class.name=" + rec.name,
	} {
		if got := describe(what[0], what[1]); got != want {
			t.Errorf("DescribeConfigs of %q %s = %s, want %s", what[0], what[1], got, want)
		}
	}
	r.close()
	stop()
	if closed, _, _ := rec.history(); closed != 1 {
		t.Errorf("the policy was closed %d times, want once", closed)
	}
	b, stop = startLogged(t, properties, &logText{})
	defer stop()
	r = dial(t, b.Addr("PLAINTEXT"))
	wantSizeLimit(300)
	_, _, altered = rec.history()
	if n := len(altered); n == len(before)+2 || altered[n-1]["client.config.max.bytes"] != "300" {
		t.Errorf("the policy was not told what an earlier run has stored: %v", altered)
	}
	mustAlter(r, "1", map[string]*string{"client.config.max.bytes": nil})
	wantSizeLimit(200)
	mustAlter(r, "", map[string]*string{"client.config.max.bytes": nil})
	wantSizeLimit(100)
}

func TestPushedConfigurationsSurviveKill9(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const clients = 200
	for round := range 3 {
		c := startChild(t, dir, childPolicyEnv+"=store")
		for i := range clients {
			r := dial(t, childAddr(t, c))
			wantPushResult(r, pushRequest("round", strconv.Itoa(round), "n", strconv.Itoa(i), "my.password", "hunter2"), 0)
			r.close()
		}
		c.kill()
	}
	p := store.New(slog.New(slog.DiscardHandler))
	if err := p.Configure(map[string]string{"log.dirs": dir}); err != nil {
		t.Fatal(err)
	}
	all, err := p.List(t.Context(), configpush.Filter{Entries: true})
	// All clients had the same identity and none stayed connected, so the store counts them as one client.
	if err = errors.Join(err, p.Close()); err != nil || len(all) != 1 {
		t.Fatalf("List() = %d clients, %v, want one", len(all), err)
	}
	if got := all[0].Configurations[0].Entries; got[0].Value != "2" || got[1].Value != strconv.Itoa(clients-1) || got[2].Value != configpush.Redacted {
		t.Errorf("the last push was %+v", got)
	}
	files, err := os.ReadDir(filepath.Join(dir, store.Dir))
	if err != nil || len(files) != 1 {
		t.Errorf("the store's files are %v, %v, want one when it is closed", files, err)
	}
}

// This test uses real connections to check which clients the store policy distinguishes.
func TestStorePolicyDistinguishesClientsByConnection(t *testing.T) {
	t.Parallel()
	pki := newPKI(t)
	cfg := fourProtocols(t, pki)
	dir := t.TempDir()
	cfg.ConfigPolicy, cfg.LogDirs = configpush.Store, []string{dir}
	b, err := broker.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- b.Serve(t.Context()) }()
	<-b.Ready()
	for i := range cfg.Listeners {
		name := cfg.Listeners[i].Name
		wantPushResult(dialAuthenticated(t, pki, name, b.Addr(name)), pushRequest("listener", name), 0)
	}
	twin := dialAuthenticated(t, pki, "PLAINTEXT_V4", b.Addr("PLAINTEXT_V4"))
	wantPushResult(twin, pushRequest("listener", "another"), 0)
	if err = errors.Join(b.Shutdown(testContext(t)), <-done); err != nil {
		t.Fatal(err)
	}
	p := store.New(slog.New(slog.DiscardHandler))
	if err = p.Configure(map[string]string{"log.dirs": dir}); err != nil {
		t.Fatal(err)
	}
	all, err := p.List(t.Context(), configpush.Filter{Entries: true})
	if err = errors.Join(err, p.Close()); err != nil || len(all) != len(cfg.Listeners) {
		t.Fatalf("List() = %d clients, %v, want %d", len(all), err, len(cfg.Listeners))
	}
	for _, c := range all {
		if last := c.Configurations[len(c.Configurations)-1].Entries[0].Value; last != c.Listener || c.Ambiguous() != (c.Listener == "PLAINTEXT_V4") {
			t.Errorf("%s of %s has %+v", c.Principal, c.Listener, c.Configurations)
		}
	}
}

// The test sends one push on each of 1000 connections before it reads any response. Every push must succeed.
func TestThousandsOfConcurrentPushes(t *testing.T) {
	t.Parallel()
	cfg := loadConfig(t, "listeners=PLAINTEXT://127.0.0.1:0\nclient.config.policy.class.name=store\nclient.config.policy.timeout.ms=60000\nlog.dirs="+t.TempDir()+"\n")
	b := start(t, cfg, broker.WithLog(slog.New(slog.DiscardHandler)))
	const clients = 1000
	var all []*rawConn
	for range clients {
		all = append(all, dial(t, b.Addr("PLAINTEXT")))
	}
	begun := time.Now()
	for i, r := range all {
		body := pushRequest("n", strconv.Itoa(i), "value", strings.Repeat("x", 1000)).AppendTo(nil)
		id := fmt.Sprint("client-", i)
		header := []byte{0, pushConfigKey, 0, 0}          // API key and version
		header = binary.BigEndian.AppendUint32(header, 7) // correlation ID
		header = binary.BigEndian.AppendUint16(header, uint16(len(id)))
		header = append(header, id...)
		header = append(header, 0) // no tagged fields
		lengthPrefix := binary.BigEndian.AppendUint32(nil, uint32(len(header)+len(body)))
		r.sendBytes(slices.Concat(lengthPrefix, header, body))
	}
	for _, r := range all {
		if response, err := r.readResponse(true); err != nil || !bytes.Equal(response, make([]byte, 8)) {
			t.Fatalf("a push is answered %x, %v, want success", response, err)
		}
	}
	t.Logf("%d clients pushed within %v, on %d processors", clients, time.Since(begun), runtime.NumCPU())
}

// For any request body, the broker responds or closes the connection, and keeps running.
func FuzzPushConfig(f *testing.F) {
	f.Add(pushRequest("acks", "all", "k\x00", "\xff").AppendTo(nil))
	f.Add(pushRequest().AppendTo(nil))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0x0f})
	cfg := plainConfig()
	cfg.ConfigPolicy = configpush.Store
	b, err := broker.New(cfg)
	if err != nil {
		f.Fatal(err)
	}
	go func() { _ = b.Serve(f.Context()) }() // not waited for; Serve returns after the fuzz test's context has ended
	<-b.Ready()
	f.Fuzz(func(t *testing.T, body []byte) {
		r := dial(t, b.Addr("PLAINTEXT"))
		defer r.close()
		r.sendFrame(pushConfigKey, 0, true, body)
		response, err := r.readResponse(true)
		if err != nil {
			if !isReset(err) && err.Error() != "EOF" {
				t.Fatalf("%x: %v", body, err)
			}
			return
		}
		resp := protocol.NewPtrPushConfigResponse()
		if err = resp.ReadFrom(response); err != nil {
			t.Fatalf("%x is answered %x: %v", body, response, err)
		}
		if !slices.Contains([]int16{0, 42, configTooLarge}, resp.ErrorCode) {
			t.Fatalf("%x is answered %+v", body, resp)
		}
	})
}
