package fidelity

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// createConfiguredTopic creates a topic with one partition. configs holds pairs of a name and a value.
func (p *brokerProcess) createConfiguredTopic(t *testing.T, name string, configs ...string) {
	t.Helper()
	topic := newTopic(name, 1, 1)
	for i := 0; i < len(configs); i += 2 {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: configs[i], Value: &configs[i+1]})
	}
	if created := p.sendCreateTopic(t, topic); created.ErrorCode != 0 {
		t.Fatalf("%s: create topic %s: error %d", p.name, name, created.ErrorCode)
	}
	p.createTopics(t, 1, name)
	kit.Eventually(t, name+" has a leader", func() bool {
		return p.requestAsRoot(t, p.fetchRequest(name, 12, 0)).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode == 0
	})
}

// produceAt produces one batch with a record for each timestamp.
func (p *brokerProcess) produceAt(t *testing.T, topic string, timestamps ...int64) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: timestamps[0], MaxTimestamp: -1, ProducerID: -1, ProducerEpoch: -1,
		FirstSequence: -1, NumRecords: int32(len(timestamps)), LastOffsetDelta: int32(len(timestamps) - 1),
	}
	for i, timestamp := range timestamps {
		record := kmsg.Record{Key: []byte("k"), OffsetDelta: int32(i), TimestampDelta64: timestamp - timestamps[0]}
		body := record.AppendTo(nil)[1:] // without the length
		batch.Records = append(binary.AppendVarint(batch.Records, int64(len(body))), body...)
		batch.MaxTimestamp = max(batch.MaxTimestamp, timestamp)
	}
	req := produceRequest(topic, 0, nil, -1, -1)
	req.Topics[0].Partitions[0].Records = encodeBatch(batch)
	return p.requestAsRoot(t, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
}

// timestampsView produces three records with old timestamps, and describes what Produce, Fetch and ListOffsets return.
func (p *brokerProcess) timestampsView(t *testing.T, topic string) any {
	t.Helper()
	sent := time.Now().Add(-time.Hour).UnixMilli()
	produced := p.produceAt(t, topic, sent, sent+9, sent-9)
	name := func(millis int64) string {
		switch {
		case millis == -1:
			return "none"
		case millis == produced.LogAppendTime && time.Since(time.UnixMilli(millis)).Abs() < 10*time.Minute:
			return "append time"
		}
		return fmt.Sprint("sent ", millis-sent)
	}
	view := map[string]any{"produce": fmt.Sprint(produced.ErrorCode, " ", name(produced.LogAppendTime))}
	fetched := p.requestAsRoot(t, p.fetchRequest(topic, 12, 0)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &fetched, kgo.DefaultDecompressor(), nil)
	if decoded.Err != nil || len(decoded.Records) != 3 {
		t.Fatalf("%s: fetched %+v, want three records", p.name, decoded)
	}
	for _, r := range decoded.Records {
		view[fmt.Sprint("record ", r.Offset)] = fmt.Sprint(r.Attrs.TimestampType(), " ", name(r.Timestamp.UnixMilli()))
	}
	const maxTimestamp = -3
	for query, timestamp := range map[string]int64{
		"max": maxTimestamp, "sent": sent, "after sent": sent + 1, "after all": max(produced.LogAppendTime, sent+9) + 1,
	} {
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version, req.ReplicaID = 7, -1
		req.Topics = []kmsg.ListOffsetsRequestTopic{{
			Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: timestamp}},
		}}
		listed := p.requestAsRoot(t, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		view["list "+query] = fmt.Sprint(listed.ErrorCode, " ", listed.Offset, " ", name(listed.Timestamp))
	}
	return view
}

func TestTimestampAndDeletionConfigsApplyLikeKafka(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka with properties of its own")
	const timestampType = "message.timestamp.type"
	b := newPair(t, "delete.topic.enable=false", "log.message.timestamp.type=LogAppendTime")
	for name, configs := range map[string][]string{
		"inherited": nil, "create": {timestampType, "CreateTime"}, "append": {timestampType, "LogAppendTime"},
	} {
		b.compare(t, "topics/timestamps/"+name, func(t *testing.T, p *brokerProcess) any {
			p.createConfiguredTopic(t, name, configs...)
			return p.timestampsView(t, name)
		})
	}
	b.compare(t, "topics/timestamps/limits", func(t *testing.T, p *brokerProcess) any {
		p.createConfiguredTopic(t, "narrow", timestampType, "CreateTime", "message.timestamp.before.max.ms", "600000", "message.timestamp.after.max.ms", "600000")
		view := map[string]int16{}
		now := time.Now().UnixMilli()
		for _, topic := range []string{"narrow", "create", "append"} {
			view[topic+" undated"] = p.produceAt(t, topic, -1).ErrorCode
			for _, minutes := range []int64{-20, -5, 5, 20, 90} {
				view[fmt.Sprint(topic, " ", minutes)] = p.produceAt(t, topic, now, now+minutes*60_000, now).ErrorCode
			}
		}
		return view
	})
	b.compare(t, "topics/delete/records", func(t *testing.T, p *brokerProcess) any {
		view := map[string]any{}
		for topic, policy := range map[string]string{"compacted": "compact", "both": "compact,delete"} {
			p.createConfiguredTopic(t, topic, "cleanup.policy", policy)
			p.produceAt(t, topic, 1, 2)
			for _, offset := range []int64{1, 9} {
				req := kmsg.NewPtrDeleteRecordsRequest()
				req.Version, req.TimeoutMillis = 2, 60_000
				req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}
				view[fmt.Sprint(topic, " ", offset)] = p.view(p.requestAsRoot(t, req))
			}
		}
		return view
	})
	b.compare(t, "topics/delete/disabled", func(t *testing.T, p *brokerProcess) any {
		view := map[string]any{}
		for version := int16(1); version <= 6; version++ {
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.Version, req.TimeoutMillis, req.TopicNames = version, 60_000, []string{"create", "missing"}
			if version == 6 {
				req.TopicNames, req.Topics = nil, []kmsg.DeleteTopicsRequestTopic{{Topic: new("create")}, {TopicID: p.topicID("append")}}
			}
			for _, user := range []string{"root", "alice"} {
				view[fmt.Sprint(user, " v", version)] = p.responseViewAs(t, user, req)
			}
		}
		view["kept"] = p.produceAt(t, "create", -1).ErrorCode
		return view
	})
}

func TestAProxyKeepsTopicsAndNeedsKafkasTimestampType(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka with properties of its own")
	const key = "log.message.timestamp.type"
	kafka := startDirectRoute(t).kafka
	properties := append(proxyProperties(kafka, kafka.pki.CA, "root"), "delete.topic.enable=false")
	proxy := startForTest(t, "ours", append(slices.Clone(properties), key+"=LogAppendTime"))
	req := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 60_000, TopicNames: []string{barrierTopic}}
	if got := proxy.requestAsRoot(t, req).(*kmsg.DeleteTopicsResponse).Topics[0]; got.ErrorCode != kerr.TopicDeletionDisabled.Code {
		t.Errorf("DeleteTopics = %+v, want TOPIC_DELETION_DISABLED", got)
	}
	if err := proxy.stop(); err != nil {
		t.Fatal(err)
	}
	if err := proxy.start(append(properties, key+"=CreateTime")); err == nil || !strings.Contains(proxy.log(), "topics get LogAppendTime") {
		t.Errorf("start with another %s = %v, want a refusal:\n%s", key, err, proxy.logTail())
	}
	_ = proxy.stop() // it has exited with an error
}
