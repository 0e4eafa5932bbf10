package broker_test

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

const throttledReplicas = "leader.replication.throttled.replicas"

// listConfig identifies a config of type list.
type listConfig struct {
	kind           kmsg.ConfigResourceType
	resource, name string
}

func (c listConfig) request(version int16, op kmsg.IncrementalAlterConfigOp, value string) kmsg.Request {
	return &kmsg.IncrementalAlterConfigsRequest{Version: version, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: c.kind, ResourceName: c.resource,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.name, Op: op, Value: &value}},
	}}}
}

func (c listConfig) wantAppendResult(r *rawConn, version int16, value string, want error) {
	r.t.Helper()
	req := c.request(version, kmsg.IncrementalAlterConfigOpAppend, value)
	code := roundTrip[*kmsg.IncrementalAlterConfigsResponse](r, req).Resources[0].ErrorCode
	if got := kerr.ErrorForCode(code); !errors.Is(got, want) {
		r.t.Fatalf("APPEND v%d of %d bytes to %s = %v, want %v", version, len(value), c.name, got, want)
	}
}

// entries returns the described entries of the list.
func (c listConfig) entries(r *rawConn) []string {
	r.t.Helper()
	req := &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: c.kind, ResourceName: c.resource, ConfigNames: []string{c.name},
	}}}
	configs := roundTrip[*kmsg.DescribeConfigsResponse](r, req).Resources[0].Configs
	if len(configs) == 0 || configs[0].Value == nil {
		return nil
	}
	return strings.Split(*configs[0].Value, ",")
}

// awaitEntries waits until the list has these entries, in any order. Kafka and other brokers show a change with a delay.
func (c listConfig) awaitEntries(r *rawConn, want ...string) {
	r.t.Helper()
	testenv.Eventually(r.t, fmt.Sprintf("%s to have its %d entries", c.name, len(want)), func() bool {
		return slices.Equal(slices.Sorted(slices.Values(c.entries(r))), slices.Sorted(slices.Values(want)))
	})
}

// alterConcurrently applies op to each entry on a connection of its own, spread over the brokers.
func (c listConfig) alterConcurrently(t *testing.T, brokers []netip.AddrPort, op kmsg.IncrementalAlterConfigOp, entries []string) {
	t.Helper()
	conns := make([]*rawConn, len(entries))
	for i := range conns {
		conns[i] = dial(t, brokers[i%len(brokers)])
	}
	for i, r := range conns {
		r.send(c.request(1, op, entries[i]))
	}
	for i, r := range conns {
		result := decodeResponse[*kmsg.IncrementalAlterConfigsResponse](r, c.request(1, op, entries[i])).Resources[0]
		if result.ErrorCode != 0 {
			t.Fatalf("%v of %s to %s = error %d (%s), want 0", op, entries[i], c.name, result.ErrorCode, orNil(result.ErrorMessage))
		}
	}
}

// replicaEntries returns count different entries of 20 bytes each.
func replicaEntries(first, count int) []string {
	entries := make([]string, count)
	for i := range entries {
		entries[i] = fmt.Sprintf("%09d:1000000000", first+i)
	}
	return entries
}

// createTopicWithConfigs creates the topic "t".
func createTopicWithConfigs(r *rawConn, configs ...kmsg.CreateTopicsRequestTopicConfig) {
	r.t.Helper()
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "t", NumPartitions: 1, ReplicationFactor: 1, Configs: configs,
	}}}
	if code := roundTrip[*kmsg.CreateTopicsResponse](r, req).Topics[0].ErrorCode; code != 0 {
		r.t.Fatalf("CreateTopics = error %d, want 0", code)
	}
}

// checkListOperations checks that APPEND and SUBTRACT are atomic and bounded, and start from the default.
func checkListOperations(t *testing.T, brokers ...netip.AddrPort) {
	t.Helper()
	createTopicWithConfigs(dial(t, brokers[0]))
	for _, config := range []listConfig{
		{kmsg.ConfigResourceTypeTopic, "t", throttledReplicas},
		{kmsg.ConfigResourceTypeBroker, "", "config.providers"},
	} {
		t.Run(config.name, func(t *testing.T) {
			t.Parallel()
			r := dial(t, brokers[0])
			entries := replicaEntries(0, 21)
			config.alterConcurrently(t, brokers, kmsg.IncrementalAlterConfigOpSet, entries[:1])
			config.alterConcurrently(t, brokers, kmsg.IncrementalAlterConfigOpAppend, entries[1:])
			config.awaitEntries(r, entries...)
			config.alterConcurrently(t, brokers, kmsg.IncrementalAlterConfigOpSubtract, entries[1:])
			config.awaitEntries(r, entries[0])

			entries = replicaEntries(0, 1560) // 32,759 bytes
			config.wantAppendResult(r, 0, strings.Join(entries, ","), nil)
			for version := range int16(2) {
				config.wantAppendResult(r, version, "123456:1", kerr.InvalidConfig)
			}
			config.wantAppendResult(r, 0, "12345:1", nil)
			config.awaitEntries(r, append(entries, "12345:1")...)
		})
	}
	r := dial(t, brokers[0])
	policy := listConfig{kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy"}
	policy.wantAppendResult(r, 1, "compact", nil)
	policy.awaitEntries(r, "delete", "compact")
	policy.resource = "missing"
	policy.wantAppendResult(r, 1, "compact", kerr.UnknownTopicOrPartition)
}

func TestListOperationsAreAtomicAndBounded(t *testing.T) {
	t.Parallel()
	t.Run("standalone", func(t *testing.T) {
		t.Parallel()
		checkListOperations(t, start(t, plainConfig()).Addr("PLAINTEXT"))
	})
	t.Run("shared engine", func(t *testing.T) {
		t.Parallel()
		brokers, _ := startThreeProxies(t)
		checkListOperations(t, brokers[0].Addr("PLAINTEXT"), brokers[1].Addr("PLAINTEXT"), brokers[2].Addr("PLAINTEXT"))
	})
}

func TestLongListOperationsAreAtomicAndBoundedInFrontOfKafka(t *testing.T) {
	testenv.Long(t, "starts Apache Kafka")
	t.Parallel()
	cfg := configFromProperties(t, "node.id=1", "engine.bootstrap.servers="+startKafka(t))
	cfg.StartTimeout = 5 * time.Minute // Kafka may still be starting
	addr := start(t, cfg).Addr("PLAINTEXT")
	checkListOperations(t, addr)

	req := newFilledRequest(kmsg.AlterConfigs.Int16(), 2,
		fieldValues{"ResourceType": kmsg.ConfigResourceTypeGroupConfig, "Name": "share.auto.offset.reset", "Value": "earliest"}, "").req
	if code := roundTrip[*kmsg.AlterConfigsResponse](dial(t, addr), req).Resources[0].ErrorCode; code != 0 {
		t.Errorf("AlterConfigs of a group = error %d, want 0", code)
	}
}

func TestAProxyForwardsConfigChangesUnchanged(t *testing.T) {
	t.Parallel()
	cluster, properties := upstreamKafka(t)
	createTopicWithConfigs(dial(t, addrPort(t, cluster.ListenAddrs()[0])))
	received := make(chan kmsg.Request, 10)
	for _, key := range []kmsg.Key{kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs} {
		cluster.ControlKey(key.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			received <- req
			return nil, nil, false
		})
	}
	r := dial(t, start(t, configFromProperties(t, properties...)).Addr("PLAINTEXT"))
	policy := listConfig{kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy"}
	for req, want := range map[kmsg.Request]int16{
		policy.request(0, kmsg.IncrementalAlterConfigOpAppend, "compact"):  0,
		policy.request(1, kmsg.IncrementalAlterConfigOpSubtract, "delete"): 0,
		&kmsg.AlterConfigsRequest{Version: 2, Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		}}}: kerr.InvalidRequest.Code, // from kfake, which stands in for Kafka and has no AlterConfigs for groups
	} {
		resp := roundTrip[kmsg.Response](r, req)
		if got := innermostErrorCodes(reflect.ValueOf(resp).Elem()); !slices.Equal(got, []int16{want}) {
			t.Errorf("%+v = errors %v, want %d", req, got, want)
		}
		if len(received) != 1 {
			t.Fatalf("Kafka got %d requests for %+v, want 1", len(received), req)
		}
		if got := <-received; !slices.Equal(encodeRequest(got), encodeRequest(req)) {
			t.Errorf("Kafka got %+v, want %+v", got, req)
		}
	}
}
