package fidelity

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// saslSessionLifetime is how long Kafka lets a SASL_SSL connection go without re-authentication.
const saslSessionLifetime = 2 * time.Second

// proxyProperties returns the properties of a brokerlab broker that uses the given Kafka broker as its engine, and
// connects to it over SASL_SSL as the user root.
func proxyProperties(kafka *brokerProcess, ca, password string) []string {
	return []string{
		"engine.bootstrap.servers=" + kafka.address("SASL_SSL"), "engine.security.protocol=SASL_SSL",
		"engine.ssl.truststore.type=PEM", "engine.ssl.truststore.location=" + ca, "engine.sasl.mechanism=PLAIN",
		`engine.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="` + password + `";`,
	}
}

// startKafkaBehindProxy starts a Kafka whose SASL sessions expire, and a brokerlab broker in front of it.
func startKafkaBehindProxy(t *testing.T) (kafka, proxy *brokerProcess) {
	t.Helper()
	needKafka(t)
	kafka = newBrokerProcess("kafka", t.TempDir())
	// Without the optimizing compiler, Kafka reads bulk traffic over TLS so slowly that the session can expire meanwhile.
	kafka.jvmOptions = []string{"-XX:TieredStopAtLevel=4"}
	t.Cleanup(func() { _ = kafka.stop() })
	if err := kafka.start([]string{fmt.Sprint("listener.name.sasl_ssl.connections.max.reauth.ms=", saslSessionLifetime.Milliseconds())}); err != nil {
		t.Fatal(err)
	}
	return kafka, startForTest(t, "ours", proxyProperties(kafka, kafka.pki.CA, "root"))
}

// startForTest starts a broker that runs until the test ends. See [newBrokerProcess] for the name.
func startForTest(t *testing.T, name string, properties []string) *brokerProcess {
	t.Helper()
	p := newBrokerProcess(name, t.TempDir())
	t.Cleanup(func() {
		if err := p.stop(); err != nil {
			t.Error(err)
		}
	})
	if err := p.start(properties); err != nil {
		t.Fatal(err)
	}
	return p
}

// This test compares nothing. It runs a brokerlab broker as a proxy in front of a Kafka that is secured as in
// production, with certificates, passwords and expiring SASL sessions.
func TestProxyWorksInFrontOfKafkaWithSASLSSL(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	kafka, proxy := startKafkaBehindProxy(t)
	proxy.createTopics(t, 1, "behind")

	// A single client sends requests continuously, so that the proxy keeps using the same connection to Kafka.
	c := proxy.dial(t, "SASL_PLAINTEXT", dialOptions{})
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version, metadata.Topics = 12, []kmsg.MetadataRequestTopic{{Topic: new("behind")}}
	requests := 0
	for begin := time.Now(); time.Since(begin) < 5*saslSessionLifetime/2; requests++ {
		resp, _ := c.mustExchange(t, metadata).(*kmsg.MetadataResponse)
		if len(resp.Brokers) != 1 || resp.Brokers[0].Port != int32(proxy.ports["SASL_PLAINTEXT"]) || resp.Topics[0].ErrorCode != 0 || resp.Topics[0].Partitions[0].Leader != 1 {
			t.Fatalf("Metadata = %+v, want the face alone, which leads", resp)
		}
	}
	checkBulkTraffic(t, proxy, "bulk")
	checkBulkTraffic(t, proxy, "unnumbered", withoutIdempotence...)
	if strings.Contains(proxy.log(), "the engine cannot be reached") || requests < 3 {
		t.Errorf("after %d requests in more than two sessions it says:\n%s", requests, proxy.logTail())
	}

	for wantError, properties := range map[string][]string{
		"certificate signed by unknown authority": proxyProperties(kafka, proxy.pki.CA, "root"),
		"SASL_AUTHENTICATION_FAILED":              proxyProperties(kafka, kafka.pki.CA, "wrong"),
	} {
		refused := newBrokerProcess("ours", t.TempDir())
		refused.pki = proxy.pki
		refused.configure(properties)
		if err := os.MkdirAll(refused.dir, 0o700); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(refused.dir, "server.properties")
		if err := os.WriteFile(file, []byte(refused.propertiesText()), 0o600); err != nil {
			t.Fatal(err)
		}
		output := runUntilEngineError(t, refused, file, wantError)
		if strings.Contains(output, "listening") {
			t.Errorf("with %s it listens:\n%s", wantError, output)
		}
	}
}

// runUntilEngineError runs a broker that cannot connect to its engine until it logs wantError, and returns its log.
func runUntilEngineError(t *testing.T, p *brokerProcess, file, wantError string) string {
	t.Helper()
	cmd, err := p.command(file, "")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = p.output, p.output
	killOnParentExit(cmd)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cmd.Wait() }()
	defer func(cmd *exec.Cmd) { _ = cmd.Process.Kill() }(cmd)
	kit.Eventually(t, "the broker says "+wantError, func() bool { return strings.Contains(p.log(), wantError) })
	return p.log()
}

// checkBulkTraffic produces large batches to a new topic for longer than a SASL session lasts, and expects to consume
// each record at its expected offset.
func checkBulkTraffic(t *testing.T, proxy *brokerProcess, topic string, opts ...kgo.Opt) {
	t.Helper()
	bulk := newBulkClient(t, proxy, topic, opts...)
	defer bulk.client.Close()
	tick := time.Tick(saslSessionLifetime / 10)
	const bursts = 15 // ten bursts take one session lifetime
	for range bursts {
		<-tick
		bulk.produceBurst(t)
	}
	if misplaced := bulk.consumeAll(t); misplaced > 0 {
		t.Errorf("%s has %d records at wrong offsets, want none; %d were sent again", topic, misplaced, bulk.resent())
	}
}

// Kafka closes a connection on which it reads a request after the session has expired, and the producer then retries.
// That can change the order only without idempotence.
func TestProxyLosesNoRecordWhenItsSessionExpires(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	kafka, proxy := startKafkaBehindProxy(t)
	for topic, opts := range map[string][]kgo.Opt{"idempotent": nil, "unnumbered": withoutIdempotence} {
		t.Run(topic, func(t *testing.T) {
			// With small batches, more requests are in flight than the two that the proxy sends on the lost connection.
			bulk := newBulkClient(t, proxy, topic, append([]kgo.Opt{kgo.ProducerBatchMaxBytes(128 << 10)}, opts...)...)
			defer bulk.client.Close()
			bulk.produceBurst(t)
			resentBefore := bulk.resent()

			// If the proxy re-authenticates first, no request fails, so pause again.
			const maxPauses = 5
			for pauses := 0; bulk.resent() == resentBefore; pauses++ {
				if pauses == maxPauses {
					t.Fatalf("no batch was sent again after %d pauses, want a session to expire", pauses)
				}
				pauseFor(t, kafka, saslSessionLifetime)
				bulk.produceBurst(t)
			}
			misplaced := bulk.consumeAll(t)
			t.Logf("of %d records, %d were sent again and %d are at unexpected offsets", bulk.written, bulk.resent(), misplaced)
			if topic == "idempotent" && misplaced > 0 {
				t.Errorf("%d records are at wrong offsets, want none", misplaced)
			}
		})
	}
}

// pauseFor suspends a broker's process and returns. The process resumes after the duration.
func pauseFor(t *testing.T, p *brokerProcess, duration time.Duration) {
	t.Helper()
	process := p.cmd.Process
	if err := process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(duration, func() { _ = process.Signal(syscall.SIGCONT) })
}
