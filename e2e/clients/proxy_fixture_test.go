package clients

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// proxiedKafka is an Apache Kafka broker, and a proxy that reaches it only through a relay.
type proxiedKafka struct {
	kafka, proxy *broker
	relay        *relay
}

// startProxiedKafka creates the topics before it starts the proxy. In an outage the proxy serves its last view of the
// topics, which may lack one that is only seconds old.
func startProxiedKafka(t *testing.T, topics ...string) *proxiedKafka {
	t.Helper()
	env := buildAll(t)
	k := &proxiedKafka{kafka: newBroker(t, env, true), proxy: newBroker(t, env, false)}
	k.relay = startRelay(t, k.kafka.otherAddress())
	k.kafka.setUp("advertised.listeners=OTHER://" + k.relay.address + ",PLAINTEXT://" + k.kafka.plaintext() +
		",ADMIN://127.0.0.1:" + itoa(k.kafka.port["ADMIN"]))
	k.kafka.createTopics(topics...)
	for _, topic := range topics {
		k.kafka.awaitEndOffset(t, topic)
	}
	k.proxy.setUp("engine.bootstrap.servers="+k.relay.address, "broker.session.timeout.ms=30000") // as in docs/proxy.md
	return k
}

// newStreamRequest returns the request for a producer that writes small records through the proxy, over SASL_SSL.
func (k *proxiedKafka) newStreamRequest(topic string) request {
	r := k.proxy.newRequest(transport{"SASL_SSL", "IPv4"}, "stream", topic)
	r.Mechanism = "PLAIN" // kcat cannot log in with SCRAM: see docs/clients.md
	r.Size = 0
	r.TimeoutMS = 600_000
	return r
}

// stream is a client program that is running the "stream" operation on a topic of its own.
type stream struct {
	*process

	request request
	kafka   *broker
}

// startStream starts the client, and waits for its first record.
func (k *proxiedKafka) startStream(t *testing.T, c client, r request) *stream {
	t.Helper()
	s := &stream{process: startProgram(t, c.commandOrSkip(t, k.proxy.env), r), request: r, kafka: k.kafka}
	s.awaitRecords(t, 1)
	return s
}

// awaitEndOffset returns the end offset of a topic's only partition, once that has a leader.
func (b *broker) awaitEndOffset(t *testing.T, topic string) int64 {
	t.Helper()
	var offset int64
	kit.Eventually(t, "Kafka has "+topic, func() bool {
		ends, err := b.admin.ListEndOffsets(t.Context(), topic)
		end, found := ends.Lookup(topic, 0)
		offset = end.Offset
		return err == nil && found && end.Err == nil
	})
	return offset
}

// awaitRecords waits until Kafka has n more records.
func (s *stream) awaitRecords(t *testing.T, n int64) {
	t.Helper()
	want := s.kafka.awaitEndOffset(t, s.request.Topic) + n
	kit.Eventually(t, s.request.Topic+" grows", func() bool {
		return s.kafka.awaitEndOffset(t, s.request.Topic) >= want || s.hasExited()
	})
}

// finishWithoutLoss ends the stream, checks that every record was acknowledged and is in Kafka, and returns
// [stream.storedNumbers].
func (s *stream) finishWithoutLoss(t *testing.T) []int {
	t.Helper()
	_ = s.stdin.Close()
	lines, _ := s.awaitResult(kit.Timeout)
	i := slices.IndexFunc(lines, func(l *outputLine) bool { return l.OK || l.Error != "" })
	if i < 0 {
		t.Fatalf("stream has no result; stderr: %s", kit.LastLines(s.stderr.String(), 5))
	}
	result := lines[i]
	if result.Produced == 0 || len(result.Failed) > 0 {
		t.Fatalf("stream = %s, want all records produced", result.raw)
	}
	numbers := s.storedNumbers(t)
	if len(numbers) != result.Produced {
		t.Errorf("Kafka has %d records, want the %d that were acknowledged", len(numbers), result.Produced)
	}
	t.Logf("%d records were acknowledged", result.Produced)
	return numbers
}

// storedNumbers returns the numbers of the records in Kafka, in the order of their offsets. It leaves out duplicates,
// which a retry without idempotence may write.
func (s *stream) storedNumbers(t *testing.T) []int {
	t.Helper()
	consumer, err := kgo.NewClient(kgo.SeedBrokers(s.kafka.plaintext()), kgo.ConsumeTopics(s.request.Topic))
	must(t, err)
	defer consumer.Close()
	var numbers []int
	for left := s.kafka.awaitEndOffset(t, s.request.Topic); left > 0; {
		fetches := consumer.PollFetches(s.kafka.ctx())
		must(t, fetches.Err())
		for record := range fetches.RecordsAll() {
			digits := strings.TrimPrefix(string(record.Value), s.request.ClientID+"-")
			number, err := strconv.Atoi(strings.TrimSpace(digits))
			must(t, err)
			if !slices.Contains(numbers, number) {
				numbers = append(numbers, number)
			}
			left--
		}
	}
	return numbers
}
