package engine

import (
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// applyRetention runs one retention check on the current engine, as if at the given time.
func (l *testLog) applyRetention(r *retention, at time.Time) {
	l.Helper()
	r.engine = l.e
	if err := r.deleteExpired(l.Context(), at); err != nil {
		l.Fatal(err)
	}
}

func TestRetentionDeletesOnlyAnExpiredPrefix(t *testing.T) {
	t.Parallel()
	now := time.Now()
	old, fresh, undated := batchWithTimestamp(now.Add(-8*24*time.Hour).UnixMilli()), batchWithTimestamp(now.UnixMilli()), batchWithTimestamp(-1)
	twoBatches := "retention.bytes=" + strconv.Itoa(2*len(fresh)-1)
	for name, c := range map[string]struct {
		configs []string
		batches [][]byte
		start   int64
	}{
		"an old batch behind a fresh one": {nil, [][]byte{fresh, old, fresh}, 0},
		"old batches first":               {nil, [][]byte{old, old, fresh, old}, 2},
		"only old batches":                {nil, [][]byte{old, old}, 2},
		"no timestamp":                    {nil, [][]byte{old, undated, old}, 1},
		"no limit":                        {[]string{"retention.ms=-1"}, [][]byte{old, old}, 0},
		"compact":                         {[]string{"cleanup.policy=compact"}, [][]byte{old, old, old}, 0},
		"compact and delete":              {[]string{"cleanup.policy=compact,delete"}, [][]byte{old, fresh, fresh}, 1},
		"log append time":                 {[]string{"message.timestamp.type=LogAppendTime"}, [][]byte{old}, 0},
		"size":                            {[]string{twoBatches}, [][]byte{fresh, fresh, fresh, fresh, fresh}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newTestLog(t, Options{}, 1, c.configs...)
			l.append(0, c.batches...)
			r := &retention{}
			l.applyRetention(r, now)
			l.applyRetention(r, now)
			l.wantOffsets("after two checks", c.start, int64(len(c.batches)))
		})
	}
}

func TestBatchesWithoutATimestampExpireByWhenTheyWereAppended(t *testing.T) {
	t.Parallel()
	l, r := newTestLog(t, Options{}, 1, "retention.ms=3600000"), &retention{}
	l.append(0, batchWithTimestamp(-1))
	l.applyRetention(r, time.Now())
	l.append(0, batchWithTimestamp(-1))
	l.applyRetention(r, time.Now().Add(2*time.Hour))
	l.wantOffsets("two hours after the first check", 1, 2)
}

func TestRetentionKeepsAnOpenTransaction(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{}, 1, "retention.bytes=0")
	l.append(0, batchtest.Plain(2))
	l.newTxnProducer().send(0, 0)
	l.applyRetention(&retention{}, time.Now())
	l.wantOffsets("with a transaction open from offset 2", 2, 4)
}

func TestRetentionRunsPeriodicallyAndKfakesCleanerDoesNot(t *testing.T) {
	t.Parallel()
	var logged logBuffer
	o := Options{BrokerConfigs: map[string]string{checkIntervalConfig: "1", backoffConfig: "1"}, Log: slog.New(slog.NewTextHandler(&logged, nil))}
	l := newTestLog(t, o, 1, "cleanup.policy=compact,delete")
	if err := l.e.SetDynamicConfigs(t.Context(), DynamicConfigs{PerBroker: map[string]string{backoffConfig: "2"}}); err != nil {
		t.Fatal(err)
	}
	fresh := batchWithTimestamp(time.Now().UnixMilli())
	l.append(0, batchWithTimestamp(1), fresh, fresh, batchWithTimestamp(1), fresh)
	testenv.Eventually(t, "the first batch has expired", func() bool { return l.partitionInfo().LogStartOffset > 0 })
	testenv.Eventually(t, "the topic is logged", func() bool { return logged.contains("does not compact") })
	if i := l.partitionInfo(); i.LogStartOffset != 1 || i.NumBytes != int64(4*len(fresh)) {
		t.Errorf("the log starts at %d and has %d bytes, want 1 and four batches of one key", i.LogStartOffset, i.NumBytes)
	}
}

func TestATopicIsLoggedOnceWhenItBecomesCompacted(t *testing.T) {
	t.Parallel()
	var logged logBuffer
	l := newTestLog(t, Options{Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(&logged, nil))}, 1, "cleanup.policy=compact")
	var want []string
	wantWarnings := func(when string, topics ...string) {
		t.Helper()
		want = append(want, topics...)
		var got []string
		testenv.Eventually(t, "a warning "+when, func() bool {
			logged.mu.Lock()
			defer logged.mu.Unlock()
			got = nil
			for _, match := range regexp.MustCompile(`does not compact.* topic=(\w+)`).FindAllStringSubmatch(logged.text.String(), -1) {
				got = append(got, match[1])
			}
			return len(got) >= len(want)
		})
		if !slices.Equal(got, want) {
			t.Fatalf("%s, the warnings are about %q, want %q", when, got, want)
		}
	}
	compact := func(topic string) {
		t.Helper()
		req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: policyConfig, Value: new("compact")}},
		}}}
		l.requireNoError(mustRequest[*kmsg.IncrementalAlterConfigsResponse](t, l.e, req).Resources[0].ErrorCode)
	}
	wantWarnings("after the creation", "t")

	createTopic(t, l.e, "u", 1)
	createTopic(t, l.e, "v", 1)
	compact("t")
	compact("u")
	wantWarnings("after a change of configs", "u")

	deletion := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}}
	l.requireNoError(mustRequest[*kmsg.DeleteTopicsResponse](t, l.e, deletion).Topics[0].ErrorCode)
	createTopic(t, l.e, "t", 1)
	compact("t")
	wantWarnings("for a new topic of the same name", "t")

	l.restart()
	wantWarnings("after a restart", "t", "u")

	defaults := DynamicConfigs{ClusterWide: map[string]string{"log.cleanup.policy": "compact"}}
	if err := l.e.SetDynamicConfigs(t.Context(), defaults); err != nil {
		t.Fatal(err)
	}
	wantWarnings("after a change of the default", "v")
}
