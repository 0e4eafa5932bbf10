package push

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

func newClient(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers("127.0.0.1:1"), kgo.DisableClientMetrics()}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// This test fails if a franz-go upgrade changes a default.
func TestTheTableHasTheDefaultsOfKgo(t *testing.T) {
	cl, err := kgo.NewClient()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	groupClient := newClient(t, kgo.ConsumerGroup("g"))
	table := options()
	for i := range table {
		o := &table[i]
		value, ok := o.value(cl, &Config{})
		if !ok {
			value, ok = o.value(groupClient, &Config{})
		}
		setByTest := o.name == "group.id" // groupClient sets group.id, so its value is not the default
		if ok && value != o.defaultValue && !setByTest || !ok && o.defaultValue != "" {
			t.Errorf("%s = %q, %v; want kgo's default, %q", o.name, value, ok, o.defaultValue)
		}
		for _, f := range o.kgoOptions {
			if cl.OptValues(f) == nil {
				t.Errorf("%s: kgo knows no option %s", o.name, kgoName(f))
			}
		}
		if configpush.Sensitive(o.name, o.typ) {
			t.Errorf("%s is in the table though it is never pushed", o.name)
		}
	}
}

func TestOptionsArePushedUnderKafkasNames(t *testing.T) {
	cl := newClient(
		t, kgo.ClientID("orders"), kgo.Rack("r1"), kgo.ConnIdleTimeout(time.Minute), kgo.MetadataMaxAge(2*time.Minute), kgo.RequestTimeoutOverhead(7*time.Second),
		kgo.DialTimeout(3*time.Second),
		kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(3), kgo.ProducerBatchMaxBytes(16384),
		kgo.MaxBufferedBytes(32<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression().WithLevel(7), kgo.NoCompression()), kgo.RecordDeliveryTimeout(2*time.Minute),
		kgo.ProducerLinger(5*time.Millisecond), kgo.BrokerMaxWriteBytes(2<<20), kgo.RecordRetries(9), kgo.TransactionTimeout(time.Minute),
		kgo.AllowAutoTopicCreation(), kgo.AutoCommitInterval(time.Second), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableFetchCRCValidation(),
		kgo.FetchMaxBytes(1<<20), kgo.FetchMaxWait(time.Second), kgo.FetchMinBytes(100), kgo.ConsumerGroup("billing"), kgo.InstanceID("i-1"),
		kgo.HeartbeatInterval(time.Second), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(4096), kgo.RebalanceTimeout(5*time.Minute),
		kgo.SessionTimeout(10*time.Second), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
	)
	entries, withheld := collectEntries(cl, &Config{})
	var got []string
	for _, e := range entries {
		if e.Default != (e.Key == "group.protocol") { // the only option that keeps its default
			t.Errorf("%s=%s is told as default: %v", e.Key, e.Value, e.Default)
		}
		got = append(got, e.Key+"="+e.Value)
	}
	want := []string{
		"client.id=orders", "client.rack=r1", "connections.max.idle.ms=60000", "metadata.max.age.ms=120000", "request.timeout.ms=7000",
		"socket.connection.setup.timeout.ms=3000", "enable.metrics.push=false",
		"acks=1", "batch.size=16384", "buffer.memory=33554432", "compression.type=zstd", "delivery.timeout.ms=120000", "enable.idempotence=false", "linger.ms=5",
		"max.in.flight.requests.per.connection=3", "max.request.size=2097152", "retries=9", "transaction.timeout.ms=60000",
		"allow.auto.create.topics=true", "auto.commit.interval.ms=1000", "auto.offset.reset=latest", "check.crcs=false", "enable.auto.commit=false",
		"fetch.max.bytes=1048576", "fetch.max.wait.ms=1000", "fetch.min.bytes=100", "group.id=billing", "group.instance.id=i-1", "group.protocol=classic", "heartbeat.interval.ms=1000",
		"isolation.level=read_committed", "max.partition.fetch.bytes=4096", "max.poll.interval.ms=300000", "session.timeout.ms=10000",
	}
	if !slices.Equal(got, want) || withheld != nil {
		t.Errorf("collectEntries() = %q, %q; want %q", got, withheld, want)
	}
}

func TestClientRoleSelectsTheKeyLists(t *testing.T) {
	for _, c := range []struct {
		name string
		opts []kgo.Opt
		want []keyList
	}{
		{"nothing set", nil, []keyList{listAll, listAdmin}},
		{"default topic", []kgo.Opt{kgo.DefaultProduceTopic("t")}, []keyList{listAll, listProducer}},
		{"producer's option", []kgo.Opt{kgo.ProducerLinger(0)}, []keyList{listAll, listProducer}},
		{"transactions", []kgo.Opt{kgo.TransactionalID("x")}, []keyList{listAll, listProducer}},
		{"topics", []kgo.Opt{kgo.ConsumeTopics("t")}, []keyList{listAll, listConsumer}},
		{"partitions", []kgo.Opt{kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset()}})}, []keyList{listAll, listConsumer}},
		{"share group", []kgo.Opt{kgo.ShareGroup("g"), kgo.ConsumeTopics("t")}, []keyList{listAll, listConsumer}},
		{"both", []kgo.Opt{kgo.ConsumerGroup("g"), kgo.RecordRetries(1)}, []keyList{listAll, listProducer, listConsumer}},
	} {
		if got := applicableLists(newClient(t, c.opts...), options()); !slices.Equal(got, c.want) {
			t.Errorf("%s: applicableLists() = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestValuesWithoutAKafkaEquivalentAreOmitted(t *testing.T) {
	for _, c := range []struct {
		key  string
		opt  kgo.Opt
		want string // "" for none
	}{
		{"auto.offset.reset", kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), "earliest"},
		{"auto.offset.reset", kgo.ConsumeResetOffset(kgo.NoResetOffset()), "none"},
		{"auto.offset.reset", kgo.ConsumeResetOffset(kgo.NewOffset().AfterMilli(5)), ""},
		{"auto.offset.reset", kgo.ClientID("as by default"), ""},
		{"compression.type", kgo.ProducerBatchCompression(), "none"},
		{"compression.type", kgo.ProducerBatchCompression(kgo.GzipCompression().WithLevel(3)), "gzip"},
		{"compression.type", kgo.ProducerBatchCompression(kgo.Lz4Compression()), "lz4"},
		{"delivery.timeout.ms", kgo.RecordDeliveryTimeout(0), ""},
		{"buffer.memory", kgo.MaxBufferedBytes(0), ""},
		{"buffer.memory", kgo.MaxBufferedBytes(8 << 30), "8589934592"},
		{"group.protocol", kgo.ConsumerGroup("g"), "classic"},
		{"group.protocol", kgo.ShareGroup("g"), ""},
		{"group.id", kgo.ShareGroup("g"), "g"},
		{"session.timeout.ms", kgo.ClientID("in no group"), ""},
		{"client.id", kgo.ClientID(""), "empty"},
		{"retries", kgo.RequestRetries(5), "5"},
		{"enable.config.push", kgo.ClientID("any"), "true"},
		{"config.push.allowed.keys", kgo.ClientID("any"), "config.push.allowed.keys,acks"},
		{"partition.assignment.strategy", kgo.ConsumerGroup("g"), "cooperative-sticky"},
	} {
		allowed := &Config{AllowedKeys: []string{c.key}}
		if c.key == AllowedKeysKey {
			allowed.AllowedKeys = append(allowed.AllowedKeys, "acks")
		}
		entries, _ := collectEntries(newClient(t, c.opt), allowed)
		got := ""
		if len(entries) > 0 {
			got = entries[0].Value
			if got == "" {
				got = "empty"
			}
		}
		if got != c.want {
			t.Errorf("%s = %q, want %q", c.key, got, c.want)
		}
	}
}

func TestThePackageDocumentationListsEveryOption(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	if want := optionTable(); !strings.Contains(string(doc), "//\n"+want+"//\n") {
		t.Errorf("the table in doc.go is out of date, want:\n%s", want)
	}
}

func optionTable() string {
	types := map[int8]string{
		protocol.ConfigTypeBoolean: "boolean", protocol.ConfigTypeString: "string", protocol.ConfigTypeInt: "int",
		protocol.ConfigTypeLong: "long", protocol.ConfigTypeList: "list",
	}
	var b strings.Builder
	const row = "//\t%-37s %-7s %-8s %-18s %s\n"
	fmt.Fprintf(&b, row, "NAME", "TYPE", "LIST", "DEFAULT", "KGO OPTION")
	all := options()
	for i := range all {
		o := &all[i]
		var names []string
		for _, f := range o.kgoOptions {
			names = append(names, kgoName(f))
		}
		if len(names) == 0 {
			names = []string{"push.Config"}
		}
		fmt.Fprintf(&b, row, o.name, types[o.typ], o.list, cmp.Or(o.defaultValue, "-"), strings.Join(names, ", "))
	}
	return b.String()
}

func kgoName(f any) string {
	name := runtime.FuncForPC(reflect.ValueOf(f).Pointer()).Name()
	return name[strings.LastIndexByte(name, '.')+1:]
}

func TestAnUnsetRackIsNotPushed(t *testing.T) {
	entries, _ := collectEntries(newClient(t, kgo.ProducerLinger(10*time.Millisecond)), &Config{AllowedKeys: []string{"client.rack", "linger.ms"}})
	if len(entries) != 1 || entries[0].Key != "linger.ms" || !entries[0].Default {
		t.Errorf("entries = %+v, want only linger.ms, as a default because it has the default's value", entries)
	}
}
