package fleet_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestAProducerThatFallsBehindStopsWorkingThoughItsRequestsSucceed(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	cluster, c := newClusterAndCohort(t, 1, "librdkafka-producer")
	c.Count, c.RecordSize = 1, 600_000 // large enough that each request carries only one record
	c.Every = 100 * time.Millisecond
	cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		cluster.SleepControl(func() { time.Sleep(5 * c.Every) }) //nolint:forbidigo // the sleep simulates a slow broker
		return nil, nil, false
	})
	_, tally := startCohort(t, c)
	g.Eventually(tally, time.Minute).Should(And(haveCountAtLeast(fleet.CountRecords, 3), HaveField("Working", 0), HaveField("Undecided", 0)))
	g.Expect(tally()).To(HaveField("Counts", Not(HaveKey(fleet.CountErrors))))
}

func TestRecordsExpireAndTheirDelayLastsUntilALaterOneSucceeds(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	cluster, c := newClusterAndCohort(t, 1, "librdkafka-producer")
	c.App.Properties = map[string]string{"message.timeout.ms": "200"}
	var recovered atomic.Bool
	cluster.ControlKey(kmsg.Produce.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = []kmsg.ProduceResponseTopic{{Topic: "t", Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: kerr.NotEnoughReplicas.Code}}}}
		return resp, nil, !recovered.Load()
	})
	_, tally := startCohort(t, c)
	g.Eventually(tally, time.Minute).Should(And(haveCountAtLeast(fleet.CountErrors, 100), HaveField("Working", 0)))
	recovered.Store(true)
	g.Eventually(tally, time.Minute).Should(HaveField("Working", 2))
	total, _ := tally()
	g.Expect(slices.Max(total.Finished[fleet.DelayLatency])).To(BeNumerically(">", time.Second), "each lost 50 records, 20 ms apart")
}

func TestAJavaProducerWithoutMetadataBlocksAndSkipsRecords(t *testing.T) {
	t.Parallel()
	g := NewWithT(t)
	cluster, c := newClusterAndCohort(t, 1, "java-producer")
	cluster.Close()
	c.Count = 1
	c.App.Properties = map[string]string{"max.block.ms": "500"}
	began := time.Now()
	_, tally := startCohort(t, c)
	g.Eventually(tally, time.Minute).Should(haveCountAtLeast(fleet.CountErrors, 2))
	total, _ := tally()
	g.Expect(total.Counts[fleet.CountErrors]).To(BeNumerically("<=", time.Since(began)/(400*time.Millisecond)), "one error for each wait")
	g.Expect(len(total.Pending[fleet.DelayLatency])).To(BeNumerically(">", 40), "the skipped records are late")
}
