package broker_test

import (
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

// Records are consumed with either group protocol, and then written and committed in a transaction, across several
// proxy brokers.
func TestTransactionsAndGroupsOfBothProtocolsPassThroughProxies(t *testing.T) {
	t.Parallel()
	brokers, _ := startThreeProxies(t)
	ctx := testContext(t)
	producer := client(t, brokers[0].Addr("PLAINTEXT"), kgo.DefaultProduceTopic("in"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	adm := kadm.NewClient(producer)
	if _, err := adm.CreateTopics(ctx, 6, 1, nil, "in", "out-classic", "out-consumer"); err != nil {
		t.Fatal(err)
	}
	const n = 60
	for i := range n {
		if err := producer.ProduceSync(ctx, kgo.StringRecord(strconv.Itoa(i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for name, options := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		s, err := kgo.NewGroupTransactSession(append(options, kgo.SeedBrokers(brokers[1].Addr("PLAINTEXT").String()), kgo.TransactionalID(name), kgo.ConsumerGroup(name),
			kgo.ConsumeTopics("in"), kgo.DefaultProduceTopic("out-"+name), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
		if err != nil {
			t.Fatal(err)
		}
		for moved := 0; moved < n; {
			fetches := s.PollFetches(ctx)
			if err = fetches.Err(); err != nil {
				t.Fatalf("%s: poll after %d records: %v", name, moved, err)
			}
			if err = s.Begin(); err != nil {
				t.Fatal(err)
			}
			fetches.EachRecord(func(r *kgo.Record) { s.Produce(ctx, &kgo.Record{Value: r.Value}, nil) })
			committed, endErr := s.End(ctx, kgo.TryCommit)
			if endErr != nil {
				t.Fatalf("%s: end: %v", name, endErr)
			}
			if committed {
				moved += fetches.NumRecords()
			}
		}
		groups, err := adm.ListGroups(ctx)
		if err != nil || groups[name].GroupType != name {
			t.Errorf("ListGroups = %+v, %v, want %s of that type", groups, err, name)
		}
		s.Close()
		if lag, err := adm.Lag(ctx, name); err != nil || lag[name].Lag.Total() != 0 {
			t.Errorf("group %s lags by %d, %v, want 0", name, lag[name].Lag.Total(), err)
		}
		reader := client(t, brokers[2].Addr("PLAINTEXT"), kgo.ConsumeTopics("out-"+name), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		read := map[string]int{}
		for len(read) < n {
			fetches := reader.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatalf("%s: %d of %d records are committed: %v", name, len(read), n, err)
			}
			fetches.EachRecord(func(r *kgo.Record) { read[string(r.Value)]++ })
		}
		for value, times := range read {
			if times != 1 {
				t.Errorf("%s: record %s is there %d times", name, value, times)
			}
		}
	}
}

// Several requests are pipelined. No acks=0 request may be lost, and none may get a response.
func TestAcksZeroProducePassesThroughAProxy(t *testing.T) {
	t.Parallel()
	brokers, _ := startThreeProxies(t)
	ctx := testContext(t)
	if _, err := kadm.NewClient(client(t, brokers[0].Addr("PLAINTEXT"))).CreateTopic(ctx, 1, 1, nil, "silent"); err != nil {
		t.Fatal(err)
	}
	leader := fetchMetadata(dial(t, brokers[0].Addr("PLAINTEXT")), "silent").Topics[0].Partitions[0].Leader
	r := dial(t, brokers[leader-1].Addr("PLAINTEXT"))
	checkAcksZero(t, r, "silent", 5)
}

// An upstream cluster may throttle clients, and the proxy passes its throttle time on. The upstream cluster may also
// use API key 93 for something other than ListClientConnections, and the proxy must not advertise those versions.
func TestProxyForwardsThrottleTimeButNotUpstreamKey93(t *testing.T) {
	t.Parallel()
	const throttleMillis = 1234
	kafka := startFakeKafka(t)
	kafka.ControlKey(kmsg.ListGroups.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		return &kmsg.ListGroupsResponse{Version: req.GetVersion(), ThrottleMillis: throttleMillis}, nil, true
	})
	kafka.ControlKey(kmsg.ApiVersions.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		resp := &kmsg.ApiVersionsResponse{Version: req.GetVersion(), ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: 93, MaxVersion: 5}}}
		for key, maxVersion := range map[kmsg.Key]int16{kmsg.Metadata: 12, kmsg.ApiVersions: 4, kmsg.ListGroups: 4, kmsg.DescribeACLs: 3} {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: maxVersion})
		}
		return resp, nil, true
	})
	_, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	for _, extraProperties := range [][]string{nil, {"list.client.connections.api.key=96"}} {
		b, stop := startStoppable(t, proxyConfig(t, 0, kafka.ListenAddrs()[0], metadata, extraProperties...))
		r := dial(t, b.Addr("PLAINTEXT"))
		if resp := roundTrip[*kmsg.ListGroupsResponse](r, &kmsg.ListGroupsRequest{Version: 4}); resp.ThrottleMillis != throttleMillis {
			t.Errorf("ListGroups tells to wait for %d ms, want %d", resp.ThrottleMillis, throttleMillis)
		}
		maxVersion := map[int16]int16{}
		for _, k := range roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3)).ApiKeys {
			maxVersion[k.ApiKey] = k.MaxVersion
		}
		if version, offered := maxVersion[93]; offered != (extraProperties == nil) || version != 0 {
			t.Errorf("with %q key 93 is offered: %t, up to version %d; want ours or none", extraProperties, offered, version)
		}
		if _, offered := maxVersion[kmsg.JoinGroup.Int16()]; offered || maxVersion[kmsg.ListGroups.Int16()] != 4 {
			t.Errorf("with %q versions go up to %v, want what the engine has", extraProperties, maxVersion)
		}
		stop()
	}
}
