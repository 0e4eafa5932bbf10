package fidelity

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// metricsListenerProperty returns the property that makes brokerlab serve its metrics on a free port. Kafka's metrics
// are read from its JVM instead.
func metricsListenerProperty(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return "ours:metrics.listener=" + l.Addr().String()
}

// metricValues maps a Prometheus series, with its labels in sorted order, to its value.
type metricValues map[string]float64

// readMetrics returns the broker's current metrics.
func (f *limitFixture) readMetrics() metricValues {
	f.t.Helper()
	var values metricValues
	var err error
	if f.broker.name == "kafka" {
		values, err = f.control.readKafkaMetrics(f.broker.pid)
	} else {
		values, err = scrapeMetrics("http://" + f.broker.properties["metrics.listener"] + "/metrics")
	}
	if err != nil {
		f.t.Fatalf("metrics of %s: %v", f.broker.name, err)
	}
	return values
}

// scrapeMetrics fetches and parses a Prometheus metrics page.
func scrapeMetrics(url string) (metricValues, error) {
	client := http.Client{Timeout: eventTimeout}
	resp, err := client.Get(url)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	values := metricValues{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		line := lines.Text()
		lastSpace := strings.LastIndexByte(line, ' ')
		if lastSpace < 0 || strings.HasPrefix(line, "#") {
			continue
		}
		value, err := strconv.ParseFloat(line[lastSpace+1:], 64)
		if err != nil {
			return nil, err
		}
		values[line[:lastSpace]] = value
	}
	return values, lines.Err()
}

// jmxReader is a helper JVM that reads the MBeans of another JVM.
type jmxReader struct {
	in   io.WriteCloser
	out  *bufio.Reader
	stop func()
}

// startJMXReader starts a helper JVM that reads the MBeans of the JVM with the process ID pid.
func startJMXReader(pid int) (*jmxReader, error) {
	classes, err := javaClassPath()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("java", append(kit.QuickJVM(), "-cp", classes, "Beans", strconv.Itoa(pid))...)
	var stderr kit.Log
	cmd.Stderr = &stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &jmxReader{in: stdin, out: bufio.NewReaderSize(stdout, 1<<20), stop: func() {
		_ = stdin.Close()
		_ = cmd.Wait()
	}}, nil
}

// read returns the numeric attributes of all MBeans that match pattern, by bean and attribute name.
func (r *jmxReader) read(pattern string) (map[string]map[string]string, error) {
	if _, err := io.WriteString(r.in, pattern+"\n"); err != nil {
		return nil, err
	}
	line, err := r.out.ReadBytes('\n')
	if err != nil {
		return nil, fmt.Errorf("read beans: %w", err)
	}
	beans := map[string]map[string]string{}
	err = json.Unmarshal(line, &beans)
	return beans, err
}

// readKafkaMetrics reads the MBeans of the Kafka process pid, and returns their values under Prometheus names. A bean's
// domain, type, name and attribute form the metric name, and its other keys become labels. The values of the network
// threads are summed.
func (c *controlConn) readKafkaMetrics(pid int) (metricValues, error) {
	if c.jmx == nil {
		var err error
		if c.jmx, err = startJMXReader(pid); err != nil {
			return nil, err
		}
	}
	values := metricValues{}
	for _, pattern := range []string{
		"kafka.server:type=socket-server-metrics", "kafka.server:type=socket-server-metrics,*", "kafka.network:type=Acceptor,*",
		"kafka.network:type=RequestMetrics,name=RequestsPerSec,*", "kafka.network:type=RequestMetrics,name=ErrorsPerSec,*",
	} {
		beans, err := c.jmx.read(pattern)
		if err != nil {
			return nil, err
		}
		for bean, attributes := range beans {
			domain, rest, _ := strings.Cut(bean, ":")
			name := strings.ReplaceAll(domain, ".", "_")
			labels := map[string]string{}
			for pair := range strings.SplitSeq(rest, ",") {
				key, value, _ := strings.Cut(pair, "=")
				labels[strings.ToLower(key)] = value
			}
			name += "_" + labels["type"] + "_"
			if labels["name"] != "" {
				name += labels["name"] + "_"
			}
			for _, key := range []string{"type", "name", "networkprocessor"} {
				delete(labels, key)
			}
			for attribute, value := range attributes {
				number, err := strconv.ParseFloat(value, 64)
				if err != nil {
					return nil, fmt.Errorf("%s of %s: %w", attribute, bean, err)
				}
				series := strings.ToLower(strings.ReplaceAll(name+attribute, "-", "_")) + formatLabels(labels)
				values[series] += number
			}
		}
	}
	return values, nil
}

// formatLabels formats labels as Prometheus does, sorted by name.
func formatLabels(labels map[string]string) string {
	if len(labels) == 0 {
		return ""
	}
	var all []string
	for _, key := range sortedKeys(labels) {
		all = append(all, fmt.Sprintf("%s=%q", key, labels[key]))
	}
	return "{" + strings.Join(all, ",") + "}"
}

// listenerSeries returns the series name of a socket server metric for one listener.
func listenerSeries(metric, listener string) string {
	return "kafka_server_socket_server_metrics_" + metric + formatLabels(map[string]string{"listener": listener})
}

// blockedTimeSeries returns the name of the series that counts the nanoseconds for which a listener's acceptor was
// blocked.
func blockedTimeSeries(listener string) string {
	return "kafka_network_acceptor_acceptorblockedpercent_count" + formatLabels(map[string]string{"listener": listener})
}

// metricDelta is the expected change of one series, in a form that does not depend on timing. See
// [limitFixture.expectDeltas].
type metricDelta struct {
	series string
	// want is the expected change: a number, "more" for any increase, or "none" for a missing series or NaN. A "|"
	// separates alternatives.
	want string
}

// expectDeltas waits until the metrics differ from the baseline by the expected deltas, or a timeout expires. It then
// records the actual changes.
func (f *limitFixture) expectDeltas(title string, baseline metricValues, deltas ...metricDelta) {
	f.t.Helper()
	describeChange := func(now metricValues, m metricDelta) string {
		value, exists := now[m.series]
		previous := baseline[m.series]
		if math.IsNaN(previous) {
			previous = 0
		}
		switch delta := value - previous; {
		case !exists || math.IsNaN(value):
			return "none"
		case strings.Contains(m.want, "more") && delta > 0:
			return "more"
		default:
			return strconv.FormatFloat(delta, 'f', -1, 64)
		}
	}
	var now metricValues
	isUnmet := func(m metricDelta) bool { return !slices.Contains(strings.Split(m.want, "|"), describeChange(now, m)) }
	deadline := time.Now().Add(eventTimeout / 4)
	for {
		now = f.readMetrics()
		if time.Now().After(deadline) || !slices.ContainsFunc(deltas, isUnmet) {
			break
		}
		f.sleep(20 * time.Millisecond)
	}
	for _, m := range deltas {
		f.record(title+": "+m.series, describeChange(now, m), strings.Split(m.want, "|")...)
	}
}

// metricCases returns the cases that compare how connection metrics change.
func metricCases() []limitCase {
	return []limitCase{
		{name: "metrics/a connection is counted from its admission to its end, by its listener", run: func(f *limitFixture) {
			before := f.readMetrics()
			admitted := f.connectServed("a", "EXT", "", 3)
			admitted = append(admitted, f.connectServed("b", "SSL", "", 2)...)
			admitted = append(admitted, f.connect("silent", "SSL", ""), f.connect("silent of IPv6", "V6", ""), f.connect("not authenticated", "SASL_SSL", ""))
			f.expectDeltas("come", before,
				metricDelta{listenerSeries("connection_count", "EXT"), "3"}, metricDelta{listenerSeries("connection_count", "SSL"), "3"}, metricDelta{listenerSeries("connection_count", "V6"), "1"},
				metricDelta{listenerSeries("connection_count", "SASL_SSL"), "1"}, metricDelta{listenerSeries("connection_creation_total", "SSL"), "3"}, metricDelta{listenerSeries("connection_close_total", "SSL"), "0"})
			for i, client := range admitted {
				if i%2 == 0 {
					client.close()
				} else {
					client.reset()
				}
			}
			f.expectDeltas("gone", before,
				metricDelta{listenerSeries("connection_count", "EXT"), "0"}, metricDelta{listenerSeries("connection_count", "SSL"), "0"}, metricDelta{listenerSeries("connection_count", "V6"), "0"},
				metricDelta{listenerSeries("connection_creation_total", "EXT"), "3"}, metricDelta{listenerSeries("connection_close_total", "EXT"), "3"},
				metricDelta{listenerSeries("connection_creation_total", "SSL"), "3"}, metricDelta{listenerSeries("connection_close_total", "SSL"), "3"})
		}},
		{name: "metrics/who waits for a slot is counted when it has one, and the wait when it has ended", run: func(f *limitFixture) {
			f.setConfigs("listener.name.ext.max.connections=1")
			admitted := f.connectServed("a", "EXT", "", 1)
			before := f.readMetrics()
			w := f.connect("w", "EXT", "")
			f.expectWaiting(w)
			f.expectDeltas("waits", before, metricDelta{listenerSeries("connection_count", "EXT"), "0"}, metricDelta{listenerSeries("connection_creation_total", "EXT"), "0"}, metricDelta{blockedTimeSeries("EXT"), "0"})
			admitted[0].close()
			f.expectServed(w)
			f.expectDeltas("served", before, metricDelta{listenerSeries("connection_count", "EXT"), "0"}, metricDelta{listenerSeries("connection_creation_total", "EXT"), "1"}, metricDelta{blockedTimeSeries("EXT"), "more"}, metricDelta{blockedTimeSeries("TWO"), "0"})
		}},
		{name: "metrics/who is turned away for its address is counted nowhere", run: func(f *limitFixture) {
			f.setConfigs("max.connections.per.ip=1", "max.connections.per.ip.overrides="+loopbackOverride)
			f.connectServed("a", "EXT", "127.0.0.2", 1)
			before := f.readMetrics()
			for range 3 {
				f.expectClosed(stateEOF, f.connect("over", "EXT", "127.0.0.2"))
			}
			f.expectDeltas("over", before, metricDelta{listenerSeries("connection_count", "EXT"), "0"}, metricDelta{listenerSeries("connection_creation_total", "EXT"), "0"}, metricDelta{listenerSeries("connection_close_total", "EXT"), "0"}, metricDelta{blockedTimeSeries("EXT"), "0"})
		}},
		{name: "metrics/who is held for the rate of its address shows in its listener's and its address's", run: func(f *limitFixture) {
			const from = "127.0.1.40"
			ip := "kafka_server_socket_server_metrics_connection_accept_rate" + formatLabels(map[string]string{"ip": from})
			before := f.readMetrics()
			f.expectDeltas("at first", before, metricDelta{listenerSeries("ip_connection_accept_throttle_time", "R1"), "none"}, metricDelta{listenerSeries("connection_accept_throttle_time", "R1"), "none"}, metricDelta{ip, "none"})
			f.setIPRate(from, 1)
			f.connectServed("a", "R1", from, 9)
			before = f.readMetrics()
			for range 4 { // at least one of these four connections exceeds the rate over the ten-second window
				f.connect("b", "R1", from)
			}
			f.expectDeltas("held", metricValues{}, metricDelta{listenerSeries("ip_connection_accept_throttle_time", "R1"), "more"}, metricDelta{listenerSeries("connection_accept_throttle_time", "R1"), "none"}, metricDelta{ip, "more"})
			f.expectDeltas("held", before, metricDelta{blockedTimeSeries("R1"), "0"})
		}},
		{name: "metrics/who is held for a listener's rate shows in that, and as blocked", run: func(f *limitFixture) {
			f.connectServed("a", "R2", "", 30)
			before := f.readMetrics()
			f.setConfigs("listener.name.r2.max.connection.creation.rate=1")
			f.expectServed(f.connect("held", "R2", ""))
			f.expectDeltas("held", before,
				metricDelta{listenerSeries("connection_accept_throttle_time", "R2"), "more"}, metricDelta{listenerSeries("ip_connection_accept_throttle_time", "R2"), "none"},
				metricDelta{blockedTimeSeries("R2"), "more"}, metricDelta{blockedTimeSeries("R3"), "0"}, metricDelta{listenerSeries("connection_creation_total", "R2"), "1"})
			now := f.readMetrics()
			for _, series := range []string{listenerSeries("connection_accept_rate", "R2"), "kafka_server_socket_server_metrics_broker_connection_accept_rate"} {
				f.record(series, strconv.FormatBool(now[series] > 0.5), "true")
			}
		}},
		{name: "metrics/authentications are counted by how they end, handshakes of TLS too", run: func(f *limitFixture) {
			before := f.readMetrics()
			c := f.broker.dial(f.t, "SASL_PLAINTEXT", dialOptions{user: "alice"})
			_, failed := f.broker.connect(f.ctx, "SASL_PLAINTEXT", dialOptions{user: "alice", password: "wrong"})
			f.record("a wrong password", fmt.Sprint(failed))
			secure := f.broker.dial(f.t, "SASL_SSL", dialOptions{user: "bob"})
			plain := f.broker.dial(f.t, "PLAINTEXT", dialOptions{})
			mutual := f.broker.dial(f.t, "SSL", dialOptions{clientCert: true})
			bad := f.connect("bad", "SSL", "")
			_, _ = bad.tcp.Write([]byte("GET / HTTP/1.0\r\n\r\n"))
			f.record("no TLS", drainUntilClosed(bad, true), stateClosed)
			want := []metricDelta{
				{listenerSeries("successful_authentication_total", "SASL_PLAINTEXT"), "1"},
				{listenerSeries("failed_authentication_total", "SASL_PLAINTEXT"), "1"},
				{listenerSeries("successful_authentication_total", "SASL_SSL"), "1"},
				{listenerSeries("failed_authentication_total", "SASL_SSL"), "0"},
				{listenerSeries("successful_authentication_total", "PLAINTEXT"), "0"},
				{listenerSeries("failed_authentication_total", "PLAINTEXT"), "0"},
				{listenerSeries("successful_authentication_total", "SSL"), "1"},
				{listenerSeries("failed_authentication_total", "SSL"), "1"},
				{listenerSeries("successful_reauthentication_total", "SASL_PLAINTEXT"), "0"},
			}
			f.expectDeltas("ended", before, want...)
			for _, client := range []*conn{c, secure, plain, mutual} {
				client.close()
			}
		}},
		{name: "metrics/bytes and requests are counted", run: func(f *limitFixture) {
			client := f.connect("a", "EXT", "")
			before := f.readMetrics()
			unknown := kmsg.NewPtrMetadataRequest()
			unknown.Version = 7
			topic := kmsg.NewMetadataRequestTopic()
			topic.Topic = new("no-such-topic")
			unknown.Topics = append(unknown.Topics, topic)
			unknown.AllowAutoTopicCreation = false
			f.record("answered", f.pipeline(client, false, f.metadataRequest(), f.metadataRequest(), kmsg.NewPtrApiVersionsRequest(), unknown), "1 2 3 4, open")
			request := func(metric string, labels map[string]string) string {
				return "kafka_network_requestmetrics_" + metric + "_count" + formatLabels(labels)
			}
			f.expectDeltas("asked", before,
				metricDelta{listenerSeries("incoming_byte_total", "EXT"), "118"}, metricDelta{listenerSeries("outgoing_byte_total", "EXT"), "more"},
				metricDelta{request("requestspersec", map[string]string{"request": "Metadata", "version": "7"}), "3"},
				metricDelta{request("errorspersec", map[string]string{"request": "Metadata", "error": "UNKNOWN_TOPIC_OR_PARTITION"}), "1"},
				metricDelta{request("errorspersec", map[string]string{"request": "Metadata", "error": "NONE"}), "none|3"})
		}},
		{name: "metrics/clients are counted by what they say they are", run: func(f *limitFixture) {
			software := func(name, version string) string {
				return "kafka_server_socket_server_metrics_connections" + formatLabels(map[string]string{"clientsoftwarename": name, "clientsoftwareversion": version, "listener": "EXT"})
			}
			before := f.readMetrics()
			client, second := f.connect("a", "EXT", ""), f.connect("b", "EXT", "")
			f.expectDeltas("unknown", before, metricDelta{software("unknown", "unknown"), "2"}, metricDelta{software("fidelity", "1.0"), "none"})
			req := kmsg.NewPtrApiVersionsRequest()
			req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 3, "fidelity", "1.0"
			f.record("told", f.pipeline(client, false, req), "1, open")
			f.expectDeltas("told", before, metricDelta{software("unknown", "unknown"), "1"}, metricDelta{software("fidelity", "1.0"), "1"})
			client.close()
			second.close()
			f.expectDeltas("gone", before, metricDelta{software("unknown", "unknown"), "0|none"}, metricDelta{software("fidelity", "1.0"), "0|none"})
		}},
	}
}
