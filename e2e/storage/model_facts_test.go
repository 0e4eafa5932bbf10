package storage

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fact is a committed offset, the iterations of a SCRAM user or the partition count of a topic. It is "" where there is none.
type fact struct {
	value    string
	possible *string // what a request without a result has asked for
}

func (m *model) fact(key string) *fact {
	if m.facts[key] == nil {
		m.facts[key] = &fact{}
	}
	return m.facts[key]
}

func offsetKey(group, partition string) string { return "offset of " + group + " in " + partition }

// change sends a request that sets one fact.
func (m *model) change(key, value string, req kmsg.Request) {
	m.note("%s: %s = %q", kmsg.NameForKey(req.Key()), key, value)
	if m.write(req) != nil {
		m.fact(key).value = value
	} else {
		m.fact(key).possible = &value
	}
}

func (m *model) commitOffset() {
	group, p, offset := pick(m, "group-a", "group-b"), m.one(), m.random.Int64N(1e6)
	m.change(offsetKey(group, p.String()), strconv.FormatInt(offset, 10), &kmsg.OffsetCommitRequest{
		Version: 8, Group: group, Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: p.topic.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.index, Offset: offset, LeaderEpoch: -1}},
		}},
	})
}

func (m *model) alterUser() {
	const scramSHA256 = 1
	name, iterations := pick(m, "alice", "bob"), 4096+m.random.Int32N(4096)
	if key := "user " + name; m.fact(key).value != "" && m.oneIn(2) {
		m.change(key, "", &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: name, Mechanism: scramSHA256}},
		})
	} else {
		m.change(key, strconv.Itoa(int(iterations)), &kmsg.AlterUserSCRAMCredentialsRequest{
			Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				{Name: name, Mechanism: scramSHA256, Iterations: iterations, Salt: []byte("salt"), SaltedPassword: make([]byte, 32)},
			},
		})
	}
}

func (m *model) createOrDeleteTopic() {
	name, partitions := pick(m, "extra-a", "extra-b"), 1+m.random.Int32N(4)
	if key := "topic " + name; m.fact(key).value != "" {
		m.change(key, "", &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 60_000, TopicNames: []string{name}})
	} else {
		m.change(key, strconv.Itoa(int(partitions)), &kmsg.CreateTopicsRequest{
			Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}},
		})
	}
}

func (m *model) observeFacts() map[string]string {
	observed := map[string]string{}
	for _, group := range []string{"group-a", "group-b", m.producers[2].name, m.producers[3].name} {
		for _, t := range m.call(&kmsg.OffsetFetchRequest{Version: 7, Group: group}).(*kmsg.OffsetFetchResponse).Topics {
			for _, p := range t.Partitions {
				observed[offsetKey(group, fmt.Sprintf("%s-%d", t.Topic, p.Partition))] = strconv.FormatInt(p.Offset, 10)
			}
		}
	}
	for _, t := range m.call(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics {
		observed["topic "+*t.Topic] = strconv.Itoa(len(t.Partitions))
	}
	for _, user := range m.call(&kmsg.DescribeUserSCRAMCredentialsRequest{}).(*kmsg.DescribeUserSCRAMCredentialsResponse).Results {
		observed["user "+user.User] = strconv.Itoa(int(user.CredentialInfos[0].Iterations))
	}
	return observed
}

func (m *model) checkFacts() {
	observed := m.observeFacts()
	for key := range observed {
		m.fact(key)
	}
	for _, key := range slices.Sorted(maps.Keys(m.facts)) {
		f, got := m.facts[key], observed[key]
		if got != f.value && (f.possible == nil || got != *f.possible) {
			m.fail("acknowledged change lost", "%s is %q, want %q", key, got, f.value)
		}
		*f = fact{value: got}
	}
}
