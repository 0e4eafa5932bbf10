package fidelity

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// limitFixture holds the state of one case about limits on one broker: its clients, and what they have observed so far,
// in order.
//
// The expect methods record an observation and also check it against Kafka's known behaviour. Without that check, a
// case that tests nothing would pass, because both brokers would give the same result.
type limitFixture struct {
	t        *testing.T
	ctx      context.Context
	broker   *brokerProcess
	control  *controlConn
	clients  []*limitClient
	observed map[string]any
	// whether cleanUp must delete a config; the key is the broker ID ("" for the cluster), a space and the config's
	// name
	altered    map[string]bool
	rates      map[string]bool // whether cleanUp must remove the rate quota of an IP address
	mismatches []string        // observations that contradict Kafka's known behaviour
	// the case is about rate limits, so checkRateTiming checks that the test observes each delay in time
	rateCase   bool
	burstStart time.Time // when the latest connectServed call began; zero during such a call
	// describes a step that took too long for its observation to be valid; if set, the case is repeated
	late string
}

// controlConn sends the test's own requests to a broker. It uses one connection at a time, which counts towards the
// broker's limits.
type controlConn struct {
	broker      *brokerProcess
	conn        *conn
	markerCount int
	leaked      int // the number of connections that the broker will never close
	jmx         *jmxReader
}

// mustExchange sends req and returns the response. If there is no connection yet, or the exchange fails, it connects
// and sends req over the new connection. It fails t if that fails too.
func (c *controlConn) mustExchange(t *testing.T, req kmsg.Request) kmsg.Response {
	t.Helper()
	if c.conn != nil {
		resp, failure := c.conn.exchange(req, eventTimeout)
		if failure == "" {
			return resp
		}
		c.conn.close()
	}
	var err error
	if c.conn, err = c.broker.connect(t.Context(), "PLAINTEXT", dialOptions{}); err != nil {
		t.Fatalf("%s: %v", c.broker.name, err)
	}
	return c.conn.mustExchange(t, req)
}

// close closes the connection and stops the JMX reader.
func (c *controlConn) close() {
	if c.conn != nil {
		c.conn.close()
	}
	if c.jmx != nil {
		c.jmx.stop()
	}
}

// limitCase is one case about limits. Its full name is "limits/" followed by name.
type limitCase struct {
	name         string
	run          func(f *limitFixture)
	stopsBrokers bool // the case shuts the brokers down, so it must run last
}

// runLimits runs the cases one after another, each on both brokers in parallel, and compares the observations.
func runLimits(t *testing.T, b *brokerPair, cases []limitCase) {
	t.Helper()
	controls := map[*brokerProcess]*controlConn{}
	for _, p := range b.brokers() {
		controls[p] = &controlConn{broker: p}
		t.Cleanup(controls[p].close)
	}
	for _, c := range cases {
		t.Run("limits/"+c.name, func(t *testing.T) { c.compare(t, b, controls) })
	}
}

// rateMemory is how long a broker with the default quota windows counts a connection in its rates.
const rateMemory = 12 * time.Second

// compare runs a case on both brokers and compares the observations. It repeats the case if a step took too long (see
// limitFixture.late), but not because of a difference. It also fails t if Kafka did not behave as the case expects.
func (c limitCase) compare(t *testing.T, b *brokerPair, controls map[*brokerProcess]*controlConn) {
	t.Helper()
	name := "limits/" + c.name
	compared := false
	defer func() {
		if !compared {
			knownDifferences.incomplete.Store(true)
		}
	}()
	var brokerlab, kafka *limitFixture
	attempt := func(n int) lateness {
		if n > 0 {
			brokerlab.sleep(rateMemory) // let the brokers forget the previous attempt's connection rates
		}
		before := b.timeouts()
		brokerlabDone := c.start(t, b.brokerlab, controls[b.brokerlab])
		kafkaDone := c.start(t, b.kafka, controls[b.kafka])
		brokerlab, kafka = <-brokerlabDone, <-kafkaDone
		if b.kafkaTimedOut(before) {
			t.Fatalf("%s: %s", name, referenceTimedOut)
		}
		if brokerlab == nil || kafka == nil {
			t.Fatalf("%s: the case did not run to its end", name)
		}
		return lateness{brokerlab.late, kafka.late}
	}
	if !retryUntilOnTime(t, attempt) {
		return
	}
	for _, mismatch := range kafka.mismatches {
		t.Errorf("kafka: %s", mismatch)
	}
	compared = true
	knownDifferences.check(t, name, brokerlab.observed, kafka.observed)
}

// start runs the case on one broker, in a background subtest that is named after the broker. The returned channel
// receives the fixture, or nil if the case did not finish.
func (c limitCase) start(t *testing.T, p *brokerProcess, control *controlConn) <-chan *limitFixture {
	t.Helper()
	done := make(chan *limitFixture, 1)
	go func() {
		var finished *limitFixture
		t.Run(p.name, func(t *testing.T) {
			f := &limitFixture{
				t: t, ctx: t.Context(), broker: p, control: control, observed: map[string]any{}, altered: map[string]bool{}, rates: map[string]bool{},
				rateCase: strings.HasPrefix(c.name, "rates/"),
			}
			defer f.cleanUp(c.stopsBrokers)
			c.run(f)
			finished = f
		})
		done <- finished
	}()
	return done
}

// record adds the numbered observation got. If expected values are given in want and got is none of them, it also notes
// a mismatch. A mismatch on Kafka fails the case, because the case itself is then wrong.
func (f *limitFixture) record(label, got string, want ...string) {
	f.t.Helper()
	f.observed[fmt.Sprintf("%02d %s", len(f.observed), label)] = got
	if len(want) > 0 && !slices.Contains(want, got) {
		f.mismatches = append(f.mismatches, fmt.Sprintf("%d: %s: %s, want %s", len(f.observed)-1, label, got, strings.Join(want, " or ")))
	}
}

// recordResult adds an observation under its label alone, without a number or an expected value. It is for tables of
// many inputs.
func (f *limitFixture) recordResult(label string, result any) { f.observed[label] = result }

// connect opens a client's TCP connection to a listener. The source parameter is the client's IP address, or "" to let
// the kernel choose. The client sends nothing yet.
func (f *limitFixture) connect(name, listener, source string) *limitClient {
	f.t.Helper()
	return f.connectTo(name, listener, f.broker.address(listener), source)
}

// connectTo is like connect, but dials the given address of the listener.
func (f *limitFixture) connectTo(name, listener, address, source string) *limitClient {
	f.t.Helper()
	tcp, failure := dialTCP(f.ctx, address, source)
	if failure != "" {
		f.t.Fatalf("%s: %s cannot connect to %s: %s", f.broker.name, name, listener, failure)
	}
	client := &limitClient{name: name, tcp: tcp, stream: tcp, connectedAt: time.Now()}
	if strings.HasSuffix(f.broker.protocol(listener), "SSL") {
		host, _, _ := net.SplitHostPort(f.broker.address(listener))
		config, err := f.broker.clientTLSConfig(host, false)
		if err != nil {
			f.t.Fatal(err)
		}
		client.stream = tls.Client(tcp, config)
	}
	f.clients = append(f.clients, client)
	return client
}

// connectServed connects n clients one after another, and expects each to be served. The clients' names are prefix
// followed by 0, 1 and so on. It records only the clients that are not served, and sets burstStart.
func (f *limitFixture) connectServed(prefix, listener, source string, n int) []*limitClient {
	f.t.Helper()
	clients := make([]*limitClient, n)
	f.burstStart = time.Time{}
	begun := time.Now()
	defer func() { f.burstStart = begun }()
	for i := range n {
		clients[i] = f.connect(prefix+strconv.Itoa(i), listener, source)
		if got := clients[i].awaitResponse(eventTimeout); got != stateServed {
			f.record(clients[i].name, orTimeout(got), stateServed)
		}
	}
	return clients
}

// orTimeout returns got, or a description of a timeout if got is empty.
func orTimeout(got string) string {
	if got == "" {
		return "nothing within minutes"
	}
	return got
}

// expectServed expects each client to get a response to a request.
func (f *limitFixture) expectServed(clients ...*limitClient) {
	f.t.Helper()
	for _, client := range clients {
		f.record(client.name, orTimeout(client.awaitResponse(eventTimeout)), stateServed)
	}
}

// expectWaiting sends a request from each client, and expects no response during the quiet period.
func (f *limitFixture) expectWaiting(clients ...*limitClient) {
	f.t.Helper()
	for _, client := range clients {
		client.sendRequest()
	}
	f.waitQuietPeriod()
	for _, client := range clients {
		got := client.awaitResponse(time.Millisecond)
		if got == "" {
			got = stateWaiting
		}
		f.checkRateTiming(client)
		f.record(client.name, got, stateWaiting)
	}
}

// checkRateTiming marks the attempt as late if the test was too slow to observe that a rate limit delays the client. It
// does nothing unless the case is about rates.
func (f *limitFixture) checkRateTiming(client *limitClient) {
	if !f.rateCase {
		return
	}
	f.checkDuration("seeing whether "+client.name+" waits", client.connectedAt, 3*quotaWindow/4)
	// The broker forgets a burst after two quota windows, so the client must have connected before that.
	if !f.burstStart.IsZero() {
		f.checkDuration("connecting "+client.name+" after the crowd", f.burstStart, time.Since(client.connectedAt)+7*quotaWindow/4)
	}
}

// checkDuration marks the attempt as late if a step that began at start has taken longer than limit.
func (f *limitFixture) checkDuration(step string, start time.Time, limit time.Duration) {
	if late := overdue(step, start, limit); late != "" {
		f.late = late
	}
}

// awaitAccepted waits until the broker has accepted every client whose connection has not ended. Listeners accept
// independently, so the order of connections to different listeners is otherwise undefined.
func (f *limitFixture) awaitAccepted() {
	f.t.Helper()
	want := 1 + f.control.leaked // the 1 is the control connection
	for _, client := range f.clients {
		if client.endState == "" {
			want++
		}
	}
	if !f.waitFor(func() bool { return f.countSockets() >= want }) {
		f.t.Fatalf("%s has accepted %d connections, want %d", f.broker.name, f.countSockets(), want)
	}
}

// expectOpen expects each client to be still connected. It sends no requests.
func (f *limitFixture) expectOpen(clients ...*limitClient) {
	f.t.Helper()
	for _, client := range clients {
		got := client.poll(time.Millisecond)
		if got == "" {
			got = stateOpen
		}
		f.record(client.name, got, stateOpen)
	}
}

// expectClosed waits for the broker to close each client's connection, and expects each to end in the state given by
// want. With stateClosed, both EOF and reset are accepted.
func (f *limitFixture) expectClosed(want string, clients ...*limitClient) {
	f.t.Helper()
	for _, client := range clients {
		got := client.poll(eventTimeout)
		if want == stateClosed && (got == stateEOF || got == stateReset) {
			got = stateClosed
		}
		f.record(client.name, orTimeout(got), want)
	}
}

// expectEvicted waits until n of the clients are closed. It records the names of the closed clients and how they were
// closed as one text, such as "a1 a3, ended (EOF)", and expects that text to equal want.
func (f *limitFixture) expectEvicted(n int, want string, clients ...*limitClient) {
	f.t.Helper()
	closed := f.awaitClosed(n, clients)
	closeKinds := map[string]bool{}
	for _, client := range closed {
		closeKinds[client.endState] = true
	}
	parts := append([]string{joinNames(closed)}, sortedKeys(closeKinds)...)
	f.record(fmt.Sprintf("gone of %d", len(clients)), strings.Join(parts, ", "), want)
}

// awaitClosed waits until n of the clients are closed or eventTimeout expires. It then waits for quietPeriod, in case
// more are closed, and returns all closed clients.
func (f *limitFixture) awaitClosed(n int, clients []*limitClient) []*limitClient {
	f.t.Helper()
	findClosed := func() []*limitClient {
		return slices.DeleteFunc(slices.Clone(clients), func(client *limitClient) bool { return client.poll(time.Millisecond) == "" })
	}
	f.waitFor(func() bool { return len(findClosed()) >= n })
	f.waitQuietPeriod()
	return findClosed()
}

// waitQuietPeriod sleeps for quietPeriod, during which a waiting client should see nothing. It then checks that the
// broker still responds on the control connection.
func (f *limitFixture) waitQuietPeriod() {
	f.t.Helper()
	f.sleep(quietPeriod)
	f.control.mustExchange(f.t, kmsg.NewPtrApiVersionsRequest())
}

func (*limitFixture) sleep(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	<-timer.C
}

// waitFor polls until condition returns true or eventTimeout expires, and reports whether the condition was met.
func (f *limitFixture) waitFor(condition func() bool) bool {
	for deadline := time.Now().Add(eventTimeout); !condition(); f.sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// setConfigs alters configs of the broker and waits until it has applied them. "key=value" sets a config and "key"
// deletes it. A rejection is recorded as a mismatch.
func (f *limitFixture) setConfigs(changes ...string) { f.t.Helper(); f.setConfigsAt("1", changes...) }

// setClusterConfigs is like setConfigs, but alters the cluster-wide defaults.
func (f *limitFixture) setClusterConfigs(changes ...string) {
	f.t.Helper()
	f.setConfigsAt("", changes...)
}

// setConfigsAt implements setConfigs and setClusterConfigs. The level parameter is the broker ID, or "" for the
// cluster-wide defaults.
func (f *limitFixture) setConfigsAt(level string, changes ...string) {
	f.t.Helper()
	marker := ""
	// A single broker's configs are applied together, so the change of markerConfig can go into the same request.
	if level != "" {
		marker = f.nextMarker()
		changes = append(changes, markerConfig+"="+marker)
	}
	if got := f.alterConfigs(level, changes...); got != "0" {
		f.record("alter "+strings.Join(changes[:max(1, len(changes)-1)], " "), got, "0")
		return
	}
	if marker == "" {
		f.awaitChangesApplied()
		return
	}
	f.awaitMarker(marker)
}

// alterConfigs sends the changes and returns the error code and message, which is "0" on success. It notes the configs
// for cleanUp, and does not wait until the broker has applied them. The level parameter is the broker ID, or "" for the
// cluster-wide defaults.
func (f *limitFixture) alterConfigs(level string, changes ...string) string {
	f.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeBroker, level
	for _, change := range changes {
		key, value, hasValue := strings.Cut(change, "=")
		config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		config.Name = key
		if hasValue {
			config.Value = &value
		} else {
			config.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, config)
		f.altered[level+" "+key] = hasValue
	}
	req.Resources = append(req.Resources, resource)
	result := f.control.mustExchange(f.t, req).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
	return formatError(result.ErrorCode, result.ErrorMessage)
}

// formatError returns an error code, followed by its message if there is one.
func formatError(code int16, message *string) string {
	if message == nil || *message == "" {
		return strconv.Itoa(int(code))
	}
	return fmt.Sprintf("%d %s", code, *message)
}

// setIPRate sets the connection_creation_rate quota of an address, and waits until the broker has applied it. The
// address "" stands for the default, and a rate of 0 removes the quota.
func (f *limitFixture) setIPRate(address string, perSecond float64) {
	f.t.Helper()
	if got := f.alterIPRate(address, perSecond); got != "0" {
		f.record("rate of "+address, got, "0")
	}
	f.awaitChangesApplied()
}

// alterIPRate sends the request for setIPRate, and notes the quota for cleanUp. It returns the error code and message,
// and does not wait until the broker has applied the quota.
func (f *limitFixture) alterIPRate(address string, perSecond float64) string {
	f.t.Helper()
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Version = 1
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	entity := kmsg.NewAlterClientQuotasRequestEntryEntity()
	op := kmsg.NewAlterClientQuotasRequestEntryOp()
	entity.Type = "ip"
	if address != "" {
		entity.Name = &address
	}
	op.Key = "connection_creation_rate"
	op.Value = perSecond
	op.Remove = perSecond == 0
	f.rates[address] = perSecond != 0
	entry.Entity, entry.Ops = append(entry.Entity, entity), append(entry.Ops, op)
	req.Entries = append(req.Entries, entry)
	result := f.control.mustExchange(f.t, req).(*kmsg.AlterClientQuotasResponse).Entries[0]
	return formatError(result.ErrorCode, result.ErrorMessage)
}

// markerConfig is a config that no case tests. Once DescribeConfigs returns a new value for this config, the broker has
// also received the changes that were stored before that value.
const markerConfig = "log.message.timestamp.before.max.ms"

// nextMarker returns a new value for markerConfig.
func (f *limitFixture) nextMarker() string {
	f.control.markerCount++
	return strconv.Itoa(1_000_000_000 + f.control.markerCount)
}

// awaitMarker waits until the broker describes markerConfig with the given value. It also keeps cleanUp from deleting
// the broker's markerConfig.
func (f *limitFixture) awaitMarker(value string) {
	f.t.Helper()
	delete(f.altered, "1 "+markerConfig) // 1 is the broker ID
	if !f.waitFor(func() bool { return f.configValue(markerConfig) == value }) {
		f.t.Fatalf("%s does not describe what was altered", f.broker.name)
	}
}

// awaitChangesApplied waits until the broker has applied all changes that were stored before the call. It sets
// markerConfig and waits for the new value twice, because changes that are published in one batch are not always
// applied in the order in which they were stored.
func (f *limitFixture) awaitChangesApplied() {
	f.t.Helper()
	for range 2 {
		value := f.nextMarker()
		if got := f.alterConfigs("1", markerConfig+"="+value); got != "0" {
			f.t.Fatalf("%s: alter %s: %s", f.broker.name, markerConfig, got)
		}
		f.awaitMarker(value)
	}
}

// configValue returns the value of a broker config, or "" if it has none.
func (f *limitFixture) configValue(key string) string {
	f.t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 4
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kmsg.ConfigResourceTypeBroker, "1", []string{key}
	req.Resources = append(req.Resources, resource)
	for _, config := range f.control.mustExchange(f.t, req).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		if config.Name == key && config.Value != nil {
			return *config.Value
		}
	}
	return ""
}

// cleanUp closes the clients. Unless the broker has stopped, it then undoes the case's configs and quotas, and waits
// until only the control connection and any leaked connections remain.
func (f *limitFixture) cleanUp(brokerStopped bool) {
	f.t.Helper()
	for _, client := range f.clients {
		client.close()
	}
	if brokerStopped {
		return
	}
	for address, isSet := range f.rates {
		if isSet {
			f.alterIPRate(address, 0)
		}
	}
	namesByLevel := map[string][]string{}
	for _, key := range slices.Sorted(maps.Keys(f.altered)) {
		if f.altered[key] {
			level, name, _ := strings.Cut(key, " ")
			namesByLevel[level] = append(namesByLevel[level], name)
		}
	}
	// Delete the cluster-wide values first, while the broker's own values still override them.
	for _, level := range []string{"", "1"} {
		if len(namesByLevel[level]) == 0 {
			continue
		}
		if got := f.alterConfigs(level, namesByLevel[level]...); got != "0" {
			f.t.Errorf("%s: take %v back: %s", f.broker.name, namesByLevel[level], got)
		}
		if level == "" && len(namesByLevel["1"]) > 0 {
			f.awaitChangesApplied()
		}
	}
	if len(namesByLevel)+len(f.rates) > 0 {
		f.awaitChangesApplied()
	}
	if !f.waitFor(func() bool { return f.countSockets() <= 1+f.control.leaked }) {
		f.t.Errorf("%s has %d connections after the case, want that of the desk", f.broker.name, f.countSockets())
	}
}

// countSockets returns the number of connections that the broker has accepted on its client listeners and not yet
// closed, according to the kernel's socket table.
func (f *limitFixture) countSockets() int {
	isClientPort := map[string]bool{}
	for listener, port := range f.broker.ports {
		isClientPort[fmt.Sprintf("%04X", port)] = listener != "CONTROLLER"
	}
	n := 0
	for _, file := range []string{"/proc/self/net/tcp", "/proc/self/net/tcp6"} {
		text, err := os.ReadFile(file)
		if err != nil {
			f.t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			fields := strings.Fields(line)
			// fields[9] is the inode, which is 0 if no process holds the socket
			if len(fields) < 10 || fields[9] == "0" {
				continue
			}
			const established, closeWait = "01", "08"
			_, localPort, _ := strings.Cut(fields[1], ":")
			state := fields[3]
			if isClientPort[localPort] && (state == established || state == closeWait) {
				n++
			}
		}
	}
	return n
}
