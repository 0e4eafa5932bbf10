package clients

import (
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// These tests cut the way to Kafka for producers without idempotence, which reach it directly or through a proxy. With
// -v, they log the figures of docs/internals/proxy.md.

// The outage outlasts the proxy's session, so a producer that loses its connection cannot open another.
func TestAnOutageOfKafkaFailsNoMoreRecordsBehindAProxyThanDirectly(t *testing.T) {
	kit.Long(t, "Apache Kafka is unreachable for a minute")
	k := startProxiedKafka(t, streamTopics()...)
	streams := map[string][2]*stream{}
	for _, c := range streamClients() {
		direct, proxied := k.newStreamRequests(c)
		streams[c.name] = [2]*stream{k.startStream(t, c, direct), k.startStream(t, c, proxied)}
	}
	isFenced := func() bool { return k.proxy.sumMetric("brokerlab_fenced") == 1 }

	k.relay.stop()
	outageEnd := time.After(time.Minute)
	kit.Eventually(t, "the proxy is fenced", isFenced)
	<-outageEnd
	k.relay.start(t)
	kit.Eventually(t, "the proxy has caught up", func() bool { return !isFenced() })

	for name, pair := range streams {
		t.Run(name, func(t *testing.T) {
			direct, proxied := pair[0].finish(t), pair[1].finish(t)
			t.Logf("direct: %+v; proxy: %+v", direct, proxied)
			exitsWhenCut := name == "kcat" && direct.failed > 0 // without -E, once all its brokers are down
			if proxied.failed > 0 && !exitsWhenCut {
				t.Errorf("%d records failed behind the proxy, want 0", proxied.failed)
			}
			checkOrder(t, name, proxied)
		})
	}
}

func TestProducersKeepTheirOrderInCutsBehindAProxyAsTheyDoDirectly(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	k := startProxiedKafka(t, streamTopics()...)
	for _, c := range streamClients() {
		if c.name == "kcat" {
			continue // it exits at the first cut; confluent-kafka has the same library
		}
		t.Run(c.name, func(t *testing.T) {
			directRequest, proxiedRequest := k.newStreamRequests(c)
			direct, proxied := k.streamThroughCuts(t, c, directRequest, 5), k.streamThroughCuts(t, c, proxiedRequest, 5)
			t.Logf("direct: %+v; proxy: %+v", direct, proxied)
			if proxied.failed > 0 && direct.failed == 0 {
				t.Errorf("%d records failed behind the proxy, want 0 as with a direct connection", proxied.failed)
			}
			checkOrder(t, c.name, proxied)
		})
	}
}

// checkOrder checks the order of a client that keeps it when its direct connection is cut. The others have several
// requests in flight and retry them in another order, at least in some runs.
func checkOrder(t *testing.T, client string, proxied streamResult) {
	t.Helper()
	mayReorder := slices.Contains([]string{"kafka-clients", "kafka-python", "kafkajs"}, client)
	if proxied.stepsBack > 0 && !mayReorder {
		t.Errorf("%d records follow a later one behind the proxy, want them in order", proxied.stepsBack)
	}
}

func TestIdempotentLibrdkafkaKeepsItsOrderInTenCutsBehindAProxy(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	clients := allClients()
	librdkafka := clients[slices.IndexFunc(clients, func(c client) bool { return c.name == "confluent-kafka" })]
	k := startProxiedKafka(t, proxiedTopic(librdkafka))
	_, r := k.newStreamRequests(librdkafka)
	r.Settings = map[string]any{"enable.idempotence": true}
	if got := k.streamThroughCuts(t, librdkafka, r, 10); got.failed > 0 || got.stepsBack > 0 {
		t.Errorf("stream = %+v, want all records, in order", got)
	}
}
