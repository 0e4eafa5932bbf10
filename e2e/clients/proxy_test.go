package clients

import (
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// The outage outlasts the proxy's session, so a producer that loses its connection cannot open another.
func TestProducersFailNoRecordInAnOutageOfKafkaBehindAProxy(t *testing.T) {
	kit.Long(t, "Apache Kafka is unreachable for a minute")
	var topics []string
	for _, c := range allClients() {
		topics = append(topics, c.name)
	}
	k := startProxiedKafka(t, topics...)
	streams := map[string]*stream{}
	for _, c := range allClients() {
		hasStream := c.name != "kafka-tools"
		if hasStream && c.skipReason() == "" {
			streams[c.name] = k.startStream(t, c, k.newStreamRequest(c.name))
		}
	}
	isFenced := func() bool { return k.proxy.sumMetric("brokerlab_fenced") == 1 }

	k.relay.stop()
	outageEnd := time.After(time.Minute)
	kit.Eventually(t, "the proxy is fenced", isFenced)
	<-outageEnd
	k.relay.start(t)
	kit.Eventually(t, "the proxy has caught up", func() bool { return !isFenced() })

	for name, s := range streams {
		t.Run(name, func(t *testing.T) { s.finishWithoutLoss(t) })
	}
}

// Without idempotence, each cut reorders records, as docs/proxy.md warns.
func TestIdempotentLibrdkafkaKeepsItsOrderInTenCutsBehindAProxy(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	k := startProxiedKafka(t, "ordered")
	clients := allClients()
	librdkafka := clients[slices.IndexFunc(clients, func(c client) bool { return c.name == "confluent-kafka" })]
	r := k.newStreamRequest("ordered")
	r.PauseMS = 2
	r.Settings = map[string]any{"enable.idempotence": true}
	s := k.startStream(t, librdkafka, r)
	for range 10 {
		k.relay.cut(t, r.ClientID+"-") // the start of each value
		s.awaitRecords(t, 300)
	}
	numbers := s.finishWithoutLoss(t)
	for i := 1; i < len(numbers); i++ {
		if numbers[i] < numbers[i-1] {
			t.Errorf("record %d follows record %d, want them in order", numbers[i], numbers[i-1])
		}
	}
}
