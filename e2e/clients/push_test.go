package clients

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const (
	storePolicy = "client.config.policy.class.name=store"
	pushed      = "Pushed "
	notOffered  = "the broker does not offer PushConfig"
)

// pushFixture is a JVM and a broker that stores pushes.
type pushFixture struct {
	*pushJVM
	*broker

	version string
}

func TestJavaClientsPushWithTheJar(t *testing.T) { //nolint:tparallel // the subtests share one JVM, so they cannot run in parallel
	t.Parallel()
	runPushPlan(t, kafkaVersion)
}

func TestLongOlderJavaClientsPushWithTheJar(t *testing.T) { //nolint:tparallel // this test measures deadlines, so no other test may run beside it
	kit.Long(t, "it runs the plan for each release")
	for _, version := range []string{"3.7.2", "3.9.1", doubleReporters} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			runPushPlan(t, version)
		})
	}
}

func runPushPlan(t *testing.T, version string) {
	t.Helper()
	env := buildAll(t)
	f := &pushFixture{startPushJVM(t, env, version), startBroker(t, env, storePolicy), version}
	f.createTopics("push")
	for _, protocol := range []string{"SSL", "SASL_SSL"} {
		t.Run("each client pushes once over "+protocol, func(t *testing.T) { f.eachPushesOnce(t, protocol) })
		t.Run("Streams pushes once over "+protocol, func(t *testing.T) { f.streamsPushesOnce(t, protocol) })
	}
	t.Run("values are the effective ones", f.effectiveValues)
	t.Run("nothing is sent if disabled or nothing is allowed", f.sendsNothing)
	t.Run("the push comes first and has no secret", f.capture)
	t.Run("size limits", f.sizeLimits)
	t.Run("a failure is one log line", f.failures)
	t.Run("the deadline bounds a broker that hangs", f.deadline)
	t.Run("a login may need what the constructing thread holds", f.loginOnCaller)
	t.Run("the login is shared and ends with the client", f.sharedLogin)
	t.Run("the login ends if the constructor fails", f.failedConstructor)
	t.Run("keys that the broker finds sensitive are withheld", f.sensitiveKeys)
	t.Run("other bootstrap addresses are tried", f.otherAddresses)
	t.Run("the interrupt flag and the JMX beans stay", f.undisturbed)
	t.Run("lint finds a consumer's bad setting", f.lint)
	t.Run("another vendor gets a push only with a named key", f.otherVendors)
	t.Run("a named key reaches a broker that has moved it", f.movedKey)
	t.Run("a broker without a policy gets no push", func(t *testing.T) {
		tap := startTap(t, startBroker(t, env).plaintext())
		r := f.run(t, "admin", "bootstrap.servers="+tap.address, "config.push.timeout.ms=120000")
		r.mustHaveLogged(t, notOffered)
		if keys := tap.apiKeys(0); !slices.Equal(keys, []int{18}) {
			t.Errorf("requests = %v, want only ApiVersions", keys)
		}
	})
}

func TestLongThePushLeavesClientsOfApacheKafkaWorking(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	env := buildAll(t)
	k := startAuditedKafka(t, env, kafkaVersion, []string{"alice"})
	k.resetTopics(t, "push", 1, "push")
	for _, version := range []string{"3.7.2", "3.9.1", kafkaVersion} {
		t.Run(version, func(t *testing.T) {
			j := startPushJVM(t, env, version)
			for _, kind := range []string{"producer", "consumer", "admin", "streams"} {
				r := j.run(t, kind, "bootstrap.servers="+k.address, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "state.dir="+t.TempDir(),
					jaas("org.apache.kafka.common.security.plain.PlainLoginModule", password), "config.push.timeout.ms=120000", "application.id=app-"+version)
				r.mustHaveLogged(t, slices.Repeat([]string{notOffered}, map[bool]int{false: 1, true: 2}[kind == "streams"])...) // and the processor's client
			}
		})
	}
}

func TestLongThePushWaitsFiveSecondsAndSharesThemBetweenServers(t *testing.T) {
	kit.Long(t, "it waits for deadlines")
	env := buildAll(t)
	j, b, hangs := startPushJVM(t, env, kafkaVersion), startBroker(t, env, storePolicy), startTap(t, "").address
	j.mustGiveUp(t, 4500, 5000, "bootstrap.servers="+hangs+","+startTap(t, "").address+","+startTap(t, "").address)
	r := j.run(t, "consumer", "test.idle=", "client.id=second", "config.push.timeout.ms=10000", "bootstrap.servers="+hangs+","+b.plaintext())
	r.mustHaveLogged(t, pushed)
	b.onePush(t, "second")
}

func (f *pushFixture) eachPushesOnce(t *testing.T, protocol string) {
	t.Helper()
	principal := map[string]string{"SSL": "CN=carol", "SASL_SSL": "User:alice"}[protocol]
	for kind, key := range map[string]string{"producer": "linger.ms", "consumer": "max.poll.records", "admin": "default.api.timeout.ms"} {
		id := kind + "-" + protocol
		f.hold = func(t *testing.T) {
			t.Helper()
			p := f.onePush(t, id)
			if p.Connections == 0 || p.SoftwareVersion != f.version || !strings.Contains(p.Principal, principal) || p.entries()[key] == "" {
				t.Errorf("push = %+v, want connections, %s, %s and %s", p, f.version, principal, key)
			}
			kit.Eventually(t, "the connection of the push closes", func() bool { return !f.onePush(t, id).Configurations[0].Open })
		}
		r := f.run(t, kind, f.pushSettings(protocol, id, "test.hold=")...)
		r.mustHaveLogged(t, pushed)
		if r.ThreadStays || r.Interrupted {
			t.Errorf("%s: thread stays = %v, interrupted = %v, want neither", kind, r.ThreadStays, r.Interrupted)
		}
	}
}

func (f *pushFixture) streamsPushesOnce(t *testing.T, protocol string) {
	t.Helper()
	id := "streams-" + protocol
	r := f.run(t, "streams", f.pushSettings(protocol, id, "application.id="+id, "num.stream.threads=2", "state.dir="+t.TempDir(),
		"heartbeat.interval.ms=100", "fetch.max.wait.ms=50")...)
	r.mustHaveLogged(t, pushed, pushed)
	all := f.pushes(t, id)
	if len(all) != 2 || all[0].ClientID != id || all[1].ClientID != id+"-own" {
		t.Fatalf("pushes = %+v, want those of Streams and of its processor's own client", all)
	}
	wantEntries(t, &all[0], map[string]string{"num.stream.threads": "2 int set", "processing.guarantee": "at_least_once string default", "retries": ""})
}

// wantEntries compares some keys of a push. An empty text stands for a key that is absent.
func wantEntries(t *testing.T, p *storedPush, want map[string]string) {
	t.Helper()
	got := p.entries()
	for key, value := range want {
		if got[key] != value {
			t.Errorf("%s of %s = %q, want %q", key, p.ClientID, got[key], value)
		}
	}
}

func (f *pushFixture) effectiveValues(t *testing.T) {
	f.run(t, "producer", f.pushSettings("PLAINTEXT", "effective", "test.idle=", "acks=1", "batch.size=16384", "linger.ms=1", "request.timeout.ms=200000")...)
	wantEntries(t, f.onePush(t, "effective"), map[string]string{
		"client.id": "effective string set", "acks": "1 string set", "enable.idempotence": "false boolean default", "batch.size": "16384 int set",
		"buffer.memory": "33554432 long default", "delivery.timeout.ms": "200001 int default", "max.poll.records": "", "enable.config.push": "",
	})
	f.run(t, "producer", f.pushSettings("PLAINTEXT", "plain", "test.idle=")...)
	wantEntries(t, f.onePush(t, "plain"), map[string]string{"acks": "all string default"})
	f.run(t, "admin", f.pushSettings("PLAINTEXT", "patient", "test.idle=", "request.timeout.ms=120000")...)
	wantEntries(t, f.onePush(t, "patient"), map[string]string{"default.api.timeout.ms": "120000 int default"})
	if f.version == kafkaVersion {
		f.run(t, "share", f.pushSettings("PLAINTEXT", "share", "group.id=share")...)
		wantEntries(t, f.onePush(t, "share"), map[string]string{
			"group.id": "share string set", "group.protocol": "", "enable.auto.commit": "", "session.timeout.ms": "",
			"auto.offset.reset": "", "isolation.level": "",
		})
	}
	f.run(t, "consumer", f.pushSettings("PLAINTEXT", "", "test.idle=", "group.id=generated", "group.instance.id=a")...)
	wantEntries(t, f.onePush(t, "consumer-generated"), map[string]string{"client.id": "consumer-generated-a string default", "group.id": "generated string set"})
	f.run(t, "consumer", f.pushSettings("PLAINTEXT", "modern", "test.idle=", "group.id=modern", "group.protocol=consumer")...)
	wantEntries(t, f.onePush(t, "modern"), map[string]string{"group.protocol": "consumer string set", "session.timeout.ms": ""})

	f.run(t, "streams", f.pushSettings("PLAINTEXT", "", "test.idle=", "application.id=unnamed", "state.dir="+t.TempDir(), "processing.guarantee=exactly_once_v2",
		"cache.max.bytes.buffering=0", "admin.security.protocol=SSL", fmt.Sprint("admin.bootstrap.servers=localhost:", f.port["SSL"]))...)
	p := f.onePush(t, "unnamed-")
	wantEntries(t, p, map[string]string{
		"client.id": p.ClientID + " string default", "commit.interval.ms": "100 long default", "statestore.cache.max.bytes": "0 long default",
	})

	const keys = "check.crcs,config.push.allowed.keys,enable.config.push,partition.assignment.strategy"
	f.run(t, "consumer", f.pushSettings("PLAINTEXT", "listed", "test.idle=", "config.push.allowed.keys="+keys+", check.crcs,acks")...)
	want := map[string]string{
		"check.crcs": "true boolean default", "config.push.allowed.keys": keys + ",check.crcs,acks list set", "enable.config.push": "true boolean default",
		"partition.assignment.strategy": "org.apache.kafka.clients.consumer.RangeAssignor,org.apache.kafka.clients.consumer.CooperativeStickyAssignor list default",
	}
	if got := f.onePush(t, "listed").entries(); !maps.Equal(got, want) {
		t.Errorf("entries = %v, want %v", got, want)
	}
}

func (f *pushFixture) sendsNothing(t *testing.T) {
	for _, kind := range []string{"producer", "admin", "streams"} {
		r := f.run(t, kind, f.pushSettings("PLAINTEXT", "off", "test.idle=", "enable.config.push=FALSE", "application.id=off", "state.dir="+t.TempDir())...)
		r.mustHaveLogged(t)
	}
	if all := f.pushes(t, "off"); len(all) > 0 {
		t.Errorf("pushes = %+v, want none", all)
	}
	tap := startTap(t, f.plaintext())
	for setting, lines := range map[string][]string{
		"enable.config.push=false":                  nil,
		"config.push.allowed.keys=":                 nil,
		"config.push.allowed.keys=lingr.ms,acks,*":  {"does not define: [lingr.ms, *]"},
		"config.push.allowed.keys=sasl.jaas.config": {"not pushed: [sasl.jaas.config]"},
	} {
		r := f.run(t, "consumer", "test.idle=", "bootstrap.servers="+tap.address, setting)
		r.mustHaveLogged(t, lines...)
	}
	r := f.run(t, "admin", "test.idle=", "bootstrap.controllers="+startTap(t, "").address)
	r.mustHaveLogged(t)
	if sent := tap.sent(); len(sent) > 0 {
		t.Errorf("connections = %q, want none", sent)
	}
}

func (f *pushFixture) capture(t *testing.T) {
	const secret = "hunter2"
	tap := startTap(t, f.plaintext())
	for i, value := range []string{"https://ann:" + secret + "@host", `{"Password" : "` + secret + `"}`, "-----BEGIN " + secret, "a.LoginModule " + secret} {
		id, first := fmt.Sprint("captured-", i), len(tap.sent())
		r := f.run(t, "consumer", f.pushSettings("PLAINTEXT", id, "test.every.key=", "bootstrap.servers="+tap.address, "client.rack="+value,
			jaas("org.apache.kafka.common.security.plain.PlainLoginModule", secret), "ssl.key.password="+secret, "ssl.keystore.location=/"+secret,
			"sasl.oauthbearer.token.endpoint.url=https://"+secret, "basic.auth.user.info=ann:"+secret, "custom.setting="+secret)...)
		r.mustHaveLogged(t, "client.rack", "custom.setting", pushed)
		if keys := tap.apiKeys(first); !slices.Equal(keys, []int{18, 95}) {
			t.Errorf("requests of the first connection = %v, want ApiVersions and PushConfig", keys)
		}
		capture := tap.sent()[first]
		for _, text := range []string{secret, "StringDeserializer", tap.address} {
			if strings.Contains(capture+strings.Join(r.messages(), "\n"), text) {
				t.Errorf("the push or the log has %q:\n%q\n%q", text, capture, r.messages())
			}
		}
		entries := f.onePush(t, id).Configurations[0].Entries
		for _, e := range entries {
			if e.Redacted {
				t.Errorf("the broker redacted %s, want the jar to leave it out", e.Key)
			}
		}
		if len(entries) < 40 {
			t.Errorf("entries = %d, want at least 40", len(entries))
		}
	}
}

func (f *pushFixture) sizeLimits(t *testing.T) {
	sized := func(id string, bytes int) pushRun {
		rack := strings.Repeat("é", 1000) + strings.Repeat("x", bytes-2000-len("client.rack"))
		return f.run(t, "consumer", f.pushSettings("SASL_SSL", id, "config.push.allowed.keys=client.rack", "client.rack="+rack)...)
	}
	r := sized("size-fits", 10240)
	r.mustHaveLogged(t, pushed)
	r = sized("size-over", 10241)
	r.mustHaveLogged(t, "10241 bytes, and the limit is 10240")
	f.setConfigs("client.config.max.bytes=5000")
	r = sized("size-refused", 5001)
	f.setConfigs("client.config.max.bytes=10240")
	r.mustHaveLogged(t, "the broker returned error 137")
	if got := f.onePush(t, "size-").Configurations[0].Bytes; got != 10240 {
		t.Errorf("bytes = %d, want 10240", got)
	}
}

func (f *pushFixture) failures(t *testing.T) {
	const scram = "org.apache.kafka.common.security.scram.ScramLoginModule"
	closes := closingServer(t)
	for _, c := range []struct {
		want     string
		settings []string
	}{
		{"Connection refused", []string{"test.idle=", fmt.Sprint("bootstrap.servers=127.0.0.1:", kit.FreePort())}},
		{closes + ": the broker closed the connection", []string{"test.idle=", "security.protocol=PLAINTEXT", "bootstrap.servers=" + closes}},
		{"SaslAuthenticationException", []string{"test.idle=", jaas(scram, "wrong")}},
		{"Cert", []string{"test.idle=", "ssl.truststore.location=" + f.env.pki.UntrustedCA}},
		{"enable.config.push must be of type BOOLEAN", []string{"enable.config.push=maybe"}},
		{"config.push.timeout.ms must be at least 1", []string{"config.push.timeout.ms=0"}},
		{"config.push.api.key must be 1 to 32767", []string{"config.push.api.key=0"}},
		{"config.push.api.key must be of type SHORT", []string{"config.push.api.key=40000"}},
		{"ClientUtils", []string{"test.hide=org.apache.kafka.clients.ClientUtils"}},
		{"Struct", []string{"test.hide=org.apache.kafka.common.protocol.types.Struct"}},
	} {
		r := f.run(t, "consumer", f.pushSettings("SASL_SSL", "failing", c.settings...)...)
		r.mustHaveLogged(t, c.want)
		if r.ThreadStays {
			t.Errorf("%s: the thread stays", c.want)
		}
	}
	// Kafka's message for this JAAS config quotes the second word of the password.
	r := f.run(t, "consumer", f.pushSettings("SASL_SSL", "failing", "test.fails=", "sasl.jaas.config="+scram+` required password=a hunter2;`)...)
	r.mustHaveLogged(t, "IllegalArgumentException")
	if all := f.pushes(t, "failing"); len(all) > 0 || strings.Contains(strings.Join(r.messages(), ""), "hunter2") {
		t.Errorf("pushes = %+v, log = %q, want no push and no password", all, r.messages())
	}
}

func (f *pushFixture) deadline(t *testing.T) {
	tap := startTap(t, "")
	kit.Eventually(t, "a push connects before its deadline", func() bool {
		f.mustGiveUp(t, 400, 500, f.pushSettings("SASL_SSL", "late", "bootstrap.servers="+tap.address, "config.push.timeout.ms=500")...)
		return len(tap.sent()) > 0
	})
	kit.Eventually(t, "the connection closes", tap.idle)
}

// mustGiveUp checks that a push delays a consumer by its deadline. A busy machine can add to the delay, so it tries up to five times.
func (j *pushJVM) mustGiveUp(t *testing.T, leastMs, deadlineMs int, settings ...string) {
	t.Helper()
	var delays []int
	for range 5 {
		r := j.run(t, "consumer", append(settings, "test.idle=")...)
		r.mustHaveLogged(t, fmt.Sprintf("no response within %d ms", deadlineMs))
		delays = append(delays, r.Delay)
		if r.Delay < leastMs {
			break
		}
		if r.Delay <= deadlineMs+2000 {
			return
		}
	}
	t.Errorf("delays = %v ms, want about %d", delays, deadlineMs)
}

func (f *pushFixture) otherAddresses(t *testing.T) {
	// The name twice has two addresses, and the broker listens on the second.
	servers := fmt.Sprintf("bootstrap.servers=unknown:1, 127.0.0.1:%d,PLAINTEXT://twice:%d", kit.FreePort(), f.port["PLAINTEXT"])
	r := f.run(t, "consumer", f.pushSettings("PLAINTEXT", "third", "test.idle=", servers)...)
	r.mustHaveLogged(t, pushed)
	if hasIPv6() {
		r = f.run(t, "consumer", f.pushSettings("PLAINTEXT", "six", "test.idle=", fmt.Sprint("bootstrap.servers=[::1]:", f.port["PLAINTEXT6"]))...)
		r.mustHaveLogged(t, pushed)
	}
}

func (f *pushFixture) undisturbed(t *testing.T) {
	with := f.run(t, "consumer", f.pushSettings("SSL", "calm", "test.idle=", "test.interrupt=")...)
	with.mustHaveLogged(t, pushed)
	without := f.run(t, "consumer", f.pushSettings("SSL", "calm", "test.idle=", "metric.reporters=org.apache.kafka.common.metrics.JmxReporter")...)
	if !with.Interrupted || with.Beans != without.Beans || !strings.Contains(with.Beans, "consumer-metrics") {
		t.Errorf("interrupted = %v, beans = %s, want true, %s", with.Interrupted, with.Beans, without.Beans)
	}
	if n := strings.Count(strings.Join(with.log, "\n"), "ConsumerConfig values"); n != 1 {
		t.Errorf("Kafka logged the config %d times, want once", n)
	}
}

func (f *pushFixture) lint(t *testing.T) {
	lint := func(id string) (string, error) {
		return runBuild(f.dir, nil, f.env.brokerBinary, "clients", "lint", "--bootstrap-server", f.plaintext(), "--client-id", id)
	}
	f.run(t, "consumer", f.pushSettings("SASL_SSL", "hasty", "group.id=hasty", "max.poll.interval.ms=1000")...)
	if out, err := lint("hasty"); err == nil || !strings.Contains(out, "max.poll.interval.ms=1000") {
		t.Errorf("lint = %v, %s, want a finding", err, out)
	}
	for _, kind := range []string{"producer", "consumer", "admin", "streams"} {
		id := "defaults-" + kind
		f.run(t, kind, f.pushSettings("PLAINTEXT", id, "test.idle=", "application.id="+id, "state.dir="+t.TempDir())...)
		if out, err := lint(id); err != nil || !strings.Contains(out, "0 in 1 client") {
			t.Errorf("lint of %s = %v, %s, want no finding for Kafka's defaults", id, err, out)
		}
	}
}

// tap records what each connection sends, and forwards it to a broker. Without a broker it never responds.
type tap struct {
	address string

	mu    sync.Mutex
	conns []*kit.Log
	open  int
}

func startTap(t *testing.T, target string) *tap {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	p := &tap{address: l.Addr().String()}
	go func() {
		for {
			conn, failed := l.Accept()
			if failed != nil {
				return
			}
			record := &kit.Log{}
			p.mu.Lock()
			p.conns, p.open = append(p.conns, record), p.open+1
			p.mu.Unlock()
			go p.serve(conn, target, record)
		}
	}()
	return p
}

func (p *tap) serve(conn net.Conn, target string, record io.Writer) {
	defer func() {
		conn.Close()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.open--
	}()
	if target != "" {
		upstream, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		defer upstream.Close()
		go func() {
			_, _ = io.Copy(conn, upstream)
			_ = conn.(*net.TCPConn).CloseWrite()
		}()
		record = io.MultiWriter(record, upstream)
	}
	_, _ = io.Copy(record, conn)
}

func (p *tap) idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.open == 0
}

func (p *tap) sent() (all []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, record := range p.conns {
		all = append(all, record.String())
	}
	return all
}

// apiKeys returns the keys of the requests on the nth connection.
func (p *tap) apiKeys(n int) (keys []int) {
	for rest := []byte(p.sent()[n]); len(rest) > 0; rest = rest[4+binary.BigEndian.Uint32(rest):] {
		keys = append(keys, int(binary.BigEndian.Uint16(rest[4:])))
	}
	return keys
}
