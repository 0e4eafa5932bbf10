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

// session is how long Kafka lets a connection of SASL_SSL live without a password.
const session = 2 * time.Second

// behindTLS are the properties of a broker of ours whose engine is a Kafka, over SASL_SSL.
func behindTLS(kafka *peer, ca, password string) []string {
	return []string{
		"engine.bootstrap.servers=" + kafka.address("SASL_SSL"), "engine.security.protocol=SASL_SSL",
		"engine.ssl.truststore.type=PEM", "engine.ssl.truststore.location=" + ca, "engine.sasl.mechanism=PLAIN",
		`engine.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="` + password + `";`,
	}
}

// No case compares here: Kafka is what a broker of ours stands before, as in production, with certificates, passwords, and
// sessions that end.
func TestKafkaBehindTLSAndPasswordsIsAnEngine(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	needKafka(t)
	kafka := newPeer("kafka", t.TempDir())
	t.Cleanup(func() { _ = kafka.stop() })
	if err := kafka.start([]string{fmt.Sprint("listener.name.sasl_ssl.connections.max.reauth.ms=", session.Milliseconds())}); err != nil {
		t.Fatal(err)
	}
	face := newPeer("ours", t.TempDir())
	t.Cleanup(func() {
		if err := face.stop(); err != nil {
			t.Error(err)
		}
	})
	if err := face.start(behindTLS(kafka, kafka.pki.CA, "root")); err != nil {
		t.Fatal(err)
	}
	face.makeTopics(t, 1, "behind")

	// One client, which asks so often that its connection to Kafka is always the same one.
	c := face.dial(t, "SASL_PLAINTEXT", how{})
	find := kmsg.NewPtrMetadataRequest()
	find.Version, find.Topics = 12, []kmsg.MetadataRequestTopic{{Topic: new("behind")}}
	asked := 0
	for begin := time.Now(); time.Since(begin) < 5*session/2; asked++ {
		resp, _ := c.ask(t, find).(*kmsg.MetadataResponse)
		if len(resp.Brokers) != 1 || resp.Brokers[0].Port != int32(face.ports["SASL_PLAINTEXT"]) || resp.Topics[0].ErrorCode != 0 || resp.Topics[0].Partitions[0].Leader != 1 {
			t.Fatalf("Metadata = %+v, want the face alone, which leads", resp)
		}
	}
	carriesBulk(t, face, "bulk")
	carriesBulk(t, face, "unnumbered", kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.MaxProduceRequestsInflightPerBroker(5))
	if strings.Contains(face.log(), "the engine cannot be reached") || asked < 3 {
		t.Errorf("after %d requests in more than two sessions it says:\n%s", asked, face.tail())
	}

	for what, properties := range map[string][]string{
		"certificate signed by unknown authority": behindTLS(kafka, face.pki.CA, "root"),
		"SASL_AUTHENTICATION_FAILED":              behindTLS(kafka, kafka.pki.CA, "wrong"),
	} {
		refused := newPeer("ours", t.TempDir())
		refused.pki = face.pki
		refused.configure(properties)
		if err := os.MkdirAll(refused.dir, 0o700); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(refused.dir, "server.properties")
		if err := os.WriteFile(file, []byte(refused.text()), 0o600); err != nil {
			t.Fatal(err)
		}
		said := waitsInVain(t, refused, file, what)
		if strings.Contains(said, "listening") {
			t.Errorf("with %s it listens:\n%s", what, said)
		}
	}
}

// waitsInVain runs a broker until it says what keeps it from its engine, and returns all that it said.
func waitsInVain(t *testing.T, p *peer, file, what string) string {
	t.Helper()
	process, err := p.command(file, "")
	if err != nil {
		t.Fatal(err)
	}
	process.Stdout, process.Stderr = p.said, p.said
	dieWithUs(process)
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = process.Wait() }()
	defer func(process *exec.Cmd) { _ = process.Process.Kill() }(process)
	kit.Eventually(t, "the broker says "+what, func() bool { return strings.Contains(p.log(), what) })
	return p.log()
}

// carriesBulk writes large requests for longer than a SASL session, and expects each record back once and in order.
func carriesBulk(t *testing.T, face *peer, topic string, opts ...kgo.Opt) {
	t.Helper()
	const partitions, burst, size = 4, 400, 16 << 10
	face.makeTopics(t, partitions, topic)
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(face.address("SASL_PLAINTEXT")), kgo.SASL(plain.Auth{User: "root", Pass: "root"}.AsMechanism()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	value := func(n int64) []byte { return bytes.Repeat(binary.BigEndian.AppendUint64(nil, uint64(n)), size/8) }
	var written int64
	tick := time.Tick(session / 10)
	for range 15 {
		<-tick
		records := make([]*kgo.Record, burst)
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
