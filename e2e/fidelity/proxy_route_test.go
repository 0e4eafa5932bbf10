package fidelity

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// barrierTopic is the topic that [kafkaRoute.settle] alters.
const barrierTopic = "barrier"

// kafkaRoute is one of two equal Kafkas, and the way that requests take to it.
type kafkaRoute struct {
	kafka    *brokerProcess
	entry    *brokerProcess // receives the requests: kafka itself, or its proxy
	assigned map[string]any // the latest IDs and epochs in successful responses, by field name
	barriers int
}

// startDirectRoute starts a Kafka with a replication throttle, whose defaults differ from brokerlab's.
func startDirectRoute(t *testing.T, extraProperties ...string) *kafkaRoute {
	t.Helper()
	needKafka(t)
	kafka := startForTest(t, "kafka", append([]string{
		"num.partitions=3", "log.retention.hours=720", "log.message.timestamp.type=LogAppendTime", "compression.type=gzip",
		"offsets.topic.num.partitions=2", "offset.metadata.max.bytes=8", "group.max.session.timeout.ms=3600000",
		"group.consumer.session.timeout.ms=600000", "group.consumer.min.session.timeout.ms=50000",
		"group.consumer.max.session.timeout.ms=900000",
		"group.share.session.timeout.ms=600000", "group.share.max.session.timeout.ms=900000",
		"transaction.state.log.num.partitions=2", "transaction.max.timeout.ms=3600000",
	}, extraProperties...))
	kafka.createTopics(t, 1, barrierTopic)
	kafka.requestAsRoot(t, incrementalAlter(false, kmsg.ConfigResourceTypeBroker, "1", setTo("follower.replication.throttled.rate", "5000")))
	route := &kafkaRoute{kafka: kafka, entry: kafka, assigned: map[string]any{}}
	route.settle(t)
	return route
}

// startProxiedRoute is like startDirectRoute, and adds a proxy that has none of Kafka's settings.
func startProxiedRoute(t *testing.T, extraProperties ...string) *kafkaRoute {
	t.Helper()
	route := startDirectRoute(t, extraProperties...)
	route.entry = startForTest(t, "ours", proxyProperties(route.kafka, route.kafka.pki.CA, "root"))
	return route
}

// send sends a step's request and waits for its effects. It returns the errors in the response.
func (r *kafkaRoute) send(t *testing.T, step proxyStep, version int16) []error {
	t.Helper()
	body := os.Expand(step.body, func(field string) string { return fmt.Sprint(r.assigned[field]) })
	req := tableRequest{api: step.api, body: body}.build(t, r.kafka, version)
	if produce, ok := req.(*kmsg.ProduceRequest); ok && produce.TransactionID != nil {
		transactional := produceRequest("", 0, produce.TransactionID, r.assigned["ProducerID"].(int64), r.assigned["ProducerEpoch"].(int16))
		produce.Topics[0].Partitions = transactional.Topics[0].Partitions
	}
	resp := reflect.ValueOf(r.entry.requestWhenReady(t, req))
	errs := responseErrors(resp)
	for _, name := range []string{"MemberID", "Generation", "ProducerID", "ProducerEpoch"} {
		if field := resp.Elem().FieldByName(name); field.IsValid() && len(errs) == 0 {
			r.assigned[name] = field.Interface()
		}
	}
	r.settle(t)
	return errs
}

// settle waits for the work that Kafka does after a response. A broker sends changes to its controller and applies them
// in order, so all earlier changes are visible once a new one is.
func (r *kafkaRoute) settle(t *testing.T) {
	t.Helper()
	r.barriers++
	value := strconv.Itoa(r.barriers)
	r.kafka.requestAsRoot(t, incrementalAlter(false, kmsg.ConfigResourceTypeTopic, barrierTopic, setTo("retention.bytes", value)))
	r.kafka.awaitConfig(t, kmsg.ConfigResourceTypeTopic, barrierTopic, "retention.bytes", value)
	kit.Eventually(t, "the transaction markers are written", func() bool {
		return len(r.kafka.listTransactions(t, "PrepareCommit", "PrepareAbort")) == 0
	})
}

// requestWhenReady repeats a request, as clients do, while its leader or coordinator is not ready.
func (p *brokerProcess) requestWhenReady(t *testing.T, req kmsg.Request) (resp kmsg.Response) {
	t.Helper()
	notReady := []error{
		kerr.NotLeaderForPartition, kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress,
		kerr.ConcurrentTransactions,
	}
	kit.Eventually(t, "the broker is ready for "+kmsg.NameForKey(req.Key()), func() bool {
		resp = p.requestAsRoot(t, req)
		return !slices.ContainsFunc(responseErrors(reflect.ValueOf(resp)), func(err error) bool { return slices.Contains(notReady, err) })
	})
	return resp
}
