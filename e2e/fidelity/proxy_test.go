package fidelity

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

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

// This test compares nothing. It runs a brokerlab broker as a proxy in front of a Kafka that is secured as in
// production, with certificates, passwords and expiring SASL sessions.
func TestProxyWorksInFrontOfKafkaWithSASLSSL(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	needKafka(t)
	kafka := newBrokerProcess("kafka", t.TempDir())
	t.Cleanup(func() { _ = kafka.stop() })
	if err := kafka.start([]string{fmt.Sprint("listener.name.sasl_ssl.connections.max.reauth.ms=", saslSessionLifetime.Milliseconds())}); err != nil {
		t.Fatal(err)
	}
	proxy := newBrokerProcess("ours", t.TempDir())
	t.Cleanup(func() {
		if err := proxy.stop(); err != nil {
			t.Error(err)
		}
	})
	if err := proxy.start(proxyProperties(kafka, kafka.pki.CA, "root")); err != nil {
		t.Fatal(err)
	}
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
	checkBulkTraffic(t, proxy, "unnumbered", kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.MaxProduceRequestsInflightPerBroker(5))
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
	const partitions, recordsPerBurst, recordBytes = 4, 400, 16 << 10
	proxy.createTopics(t, partitions, topic)
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(proxy.address("SASL_PLAINTEXT")), kgo.SASL(plain.Auth{User: "root", Pass: "root"}.AsMechanism()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	value := func(n int64) []byte {
		return bytes.Repeat(binary.BigEndian.AppendUint64(nil, uint64(n)), recordBytes/8)
	}
	var written int64
	tick := time.Tick(saslSessionLifetime / 10)
	const bursts = 15 // ten bursts take one session lifetime
	for range bursts {
		<-tick
		records := make([]*kgo.Record, recordsPerBurst)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Partition: int32(written % partitions), Value: value(written)}
			written++
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	client.AddConsumeTopics(topic)
	for read := int64(0); read < written; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("read %d of %d records: %v", read, written, err)
		}
		for r := range fetches.RecordsAll() {
			if want := r.Offset*partitions + int64(r.Partition); !bytes.Equal(r.Value, value(want)) {
				t.Fatalf("partition %d has %.8x at %d, want record %x", r.Partition, r.Value, r.Offset, want)
			}
			read++
		}
	}
}
