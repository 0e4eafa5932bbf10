package fidelity

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This test compares the validation of whole requests, such as those with duplicate or unknown resources and keys.
func TestAlterConfigsRequestsAreValidatedLikeKafka(t *testing.T) {
	b := sharedPair(t)
	for _, p := range b.brokers() {
		p.createTopics(t, 1, "configs.t")
	}
	combine := func(a, b *kmsg.IncrementalAlterConfigsRequest) *kmsg.IncrementalAlterConfigsRequest {
		a.Resources = append(a.Resources, b.Resources...)
		return a
	}
	long := strings.Repeat("v", 40_000)
	for name, req := range map[string]kmsg.Request{
		"nothing":                        incrementalAlter(true, brokerResource, "1"),
		"no resources":                   withVersion(kmsg.NewPtrIncrementalAlterConfigsRequest(), 1),
		"no resources legacy":            withVersion(kmsg.NewPtrAlterConfigsRequest(), 2),
		"a resource twice":               combine(incrementalAlter(true, brokerResource, "1", setTo("max.connections", "5")), incrementalAlter(true, brokerResource, "1", setTo("max.connections", "6"))),
		"a topic twice":                  combine(incrementalAlter(true, topicResource, "configs.t", setTo("segment.ms", "5")), incrementalAlter(true, topicResource, "configs.t")),
		"good and bad":                   combine(incrementalAlter(true, brokerResource, "1", setTo("max.connections", "50")), incrementalAlter(true, topicResource, "configs.t", setTo("segment.ms", "x"))),
		"brokers and topics":             combine(incrementalAlter(true, topicResource, "configs.t", setTo("segment.ms", "50000")), incrementalAlter(true, brokerResource, "", setTo("max.connections", "50"))),
		"a key twice":                    incrementalAlter(true, brokerResource, "1", setTo("max.connections", "50"), setTo("max.connections", "51")),
		"a key set and deleted":          incrementalAlter(true, topicResource, "configs.t", setTo("segment.ms", "50000"), configChange{opDelete, "segment.ms", nil}),
		"a null among others":            incrementalAlter(true, brokerResource, "1", setTo("max.connections", "50"), configChange{opSet, "background.threads", nil}, configChange{opSet, "num.io.threads", nil}),
		"appended null":                  incrementalAlter(true, topicResource, "configs.t", configChange{opAppend, "cleanup.policy", nil}),
		"deleted with a value":           incrementalAlter(true, topicResource, "configs.t", configChange{opDelete, "segment.ms", new("5")}),
		"an empty key":                   incrementalAlter(true, brokerResource, "1", setTo("", "5")),
		"an empty key of a topic":        incrementalAlter(true, topicResource, "configs.t", setTo("", "5")),
		"a key with blanks":              incrementalAlter(true, brokerResource, "1", setTo(" max.connections", "5")),
		"an unknown key":                 incrementalAlter(true, brokerResource, "1", setTo("no.such", "5")),
		"an unknown key deleted":         incrementalAlter(true, brokerResource, "1", configChange{opDelete, "no.such", nil}),
		"an unknown key appended to":     incrementalAlter(true, brokerResource, "1", configChange{opAppend, "no.such", new("5")}),
		"an unknown key of a topic":      incrementalAlter(true, topicResource, "configs.t", setTo("no.such", "5")),
		"unknown deleted of a topic":     incrementalAlter(true, topicResource, "configs.t", configChange{opDelete, "no.such", nil}),
		"an unknown key of a group":      incrementalAlter(true, groupResource, "g", setTo("no.such", "5")),
		"read-only":                      incrementalAlter(true, brokerResource, "1", setTo("node.id", "5"), setTo("log.dirs", "/x"), setTo("max.connections", "5")),
		"read-only in the cluster":       incrementalAlter(true, brokerResource, "", setTo("zookeeper.connect", "x"), setTo("broker.rack", "r")),
		"per broker in the cluster":      incrementalAlter(true, brokerResource, "", setTo("listeners", "PLAINTEXT://:1"), setTo("max.connections", "5")),
		"security without a prefix":      incrementalAlter(true, brokerResource, "1", setTo("ssl.keystore.location", "/x"), setTo("ssl.keystore.password", "x"), setTo("ssl.truststore.location", "/x")),
		"security in the cluster":        incrementalAlter(true, brokerResource, "", setTo("ssl.keystore.location", "/x")),
		"a prefix in the cluster":        incrementalAlter(true, brokerResource, "", setTo("listener.name.plaintext.max.connections", "5"), setTo("listener.name.ssl.ssl.keystore.location", "/x")),
		"a limit of a listener":          incrementalAlter(true, brokerResource, "1", setTo("listener.name.plaintext.max.connections", "500")),
		"a limit of no listener":         incrementalAlter(true, brokerResource, "1", setTo("listener.name.nosuch.max.connections", "500")),
		"a bad limit of a listener":      incrementalAlter(true, brokerResource, "1", setTo("listener.name.plaintext.max.connections", "x")),
		"no limit of a listener":         incrementalAlter(true, brokerResource, "1", setTo("listener.name.plaintext.max.connections", "0")),
		"rate 0 of a listener":           incrementalAlter(true, brokerResource, "1", setTo("listener.name.plaintext.max.connection.creation.rate", "0")),
		"rate below 0":                   incrementalAlter(true, brokerResource, "1", setTo("max.connection.creation.rate", "-1")),
		"an upper-case prefix":           incrementalAlter(true, brokerResource, "1", setTo("listener.name.PLAINTEXT.max.connections", "500")),
		"a prefix of nothing":            incrementalAlter(true, brokerResource, "1", setTo("listener.name.plaintext", "500"), setTo("listener.name..max.connections", "5")),
		"threads of a listener":          incrementalAlter(true, brokerResource, "1", setTo("listener.name.plaintext.num.network.threads", "4")),
		"many threads of a listener":     incrementalAlter(true, brokerResource, "1", setTo("listener.name.plaintext.num.network.threads", "400")),
		"an idle time of a listener":     incrementalAlter(true, brokerResource, "1", setTo("listener.name.plaintext.connections.max.idle.ms", "400")),
		"no store":                       incrementalAlter(true, brokerResource, "1", setTo("listener.name.ssl.ssl.keystore.location", "/no/such/store")),
		"a store of no type":             incrementalAlter(true, brokerResource, "1", setTo("listener.name.ssl.ssl.keystore.type", "NOSUCH")),
		"client authentication":          incrementalAlter(true, brokerResource, "1", setTo("listener.name.ssl.ssl.client.auth", "required")),
		"bad client authentication":      incrementalAlter(true, brokerResource, "1", setTo("listener.name.ssl.ssl.client.auth", "perhaps")),
		"addresses":                      incrementalAlter(true, brokerResource, "1", setTo("max.connections.per.ip.overrides", "127.0.0.1:5,localhost:6")),
		"an address without a number":    incrementalAlter(true, brokerResource, "1", setTo("max.connections.per.ip.overrides", "127.0.0.1")),
		"a listener without a protocol":  incrementalAlter(true, brokerResource, "1", setTo("listener.security.protocol.map", "PLAINTEXT")),
		"an address that is none":        incrementalAlter(true, brokerResource, "1", setTo("max.connections.per.ip.overrides", "a b:5")),
		"an address's number":            incrementalAlter(true, brokerResource, "1", setTo("max.connections.per.ip.overrides", "127.0.0.1:x")),
		"an IPv6 address":                incrementalAlter(true, brokerResource, "1", setTo("max.connections.per.ip.overrides", "::1:5")),
		"none per address":               incrementalAlter(true, brokerResource, "1", setTo("max.connections.per.ip", "0")),
		"none per address but one":       incrementalAlter(true, brokerResource, "1", setTo("max.connections.per.ip", "0"), setTo("max.connections.per.ip.overrides", "127.0.0.1:500")),
		"another broker":                 incrementalAlter(true, brokerResource, "2", setTo("max.connections", "5")),
		"no broker":                      incrementalAlter(true, brokerResource, "x", setTo("max.connections", "5")),
		"a broker with a sign":           incrementalAlter(true, brokerResource, "+1", setTo("max.connections", "5")),
		"a broker with zeros":            incrementalAlter(true, brokerResource, "01", setTo("max.connections", "5")),
		"no topic":                       incrementalAlter(true, topicResource, "nosuch", setTo("segment.ms", "5")),
		"a topic's bad name":             incrementalAlter(true, topicResource, "no such", setTo("segment.ms", "5")),
		"a topic without a name":         incrementalAlter(true, topicResource, "", setTo("segment.ms", "5")),
		"no topic and a bad value":       incrementalAlter(true, topicResource, "nosuch", setTo("segment.ms", "x")),
		"a group without a name":         incrementalAlter(true, groupResource, "", setTo("consumer.session.timeout.ms", "50000")),
		"metrics without a name":         incrementalAlter(true, metricsResource, "", setTo("interval.ms", "5000")),
		"a logger":                       incrementalAlter(true, loggerResource, "1", setTo("no.such.Logger", "DEBUG")),
		"a logger of another":            incrementalAlter(true, loggerResource, "2", setTo("root", "DEBUG")),
		"a logger of nobody":             incrementalAlter(true, loggerResource, "", setTo("root", "DEBUG")),
		"type 3":                         incrementalAlter(true, 3, "x", setTo("a", "b")),
		"type 0":                         incrementalAlter(true, 0, "x", setTo("a", "b")),
		"type -1":                        incrementalAlter(true, -1, "x", setTo("a", "b")),
		"a long value":                   incrementalAlter(true, brokerResource, "1", setTo("max.connections.per.ip.overrides", long)),
		"a long value of a topic":        incrementalAlter(true, topicResource, "configs.t", setTo("follower.replication.throttled.replicas", long)),
		"two problems":                   incrementalAlter(true, brokerResource, "1", setTo("node.id", "5"), setTo("max.connections", "x")),
		"two bad values":                 incrementalAlter(true, brokerResource, "1", setTo("max.connections", "x"), setTo("background.threads", "y")),
		"two bad values of a topic":      incrementalAlter(true, topicResource, "configs.t", setTo("segment.ms", "x"), setTo("retention.ms", "y")),
		"replica of the cluster":         incrementalAlter(true, brokerResource, "", setTo("min.insync.replicas", "1")),
		"replica of the cluster gone":    incrementalAlter(true, brokerResource, "", configChange{opDelete, "min.insync.replicas", nil}),
		"threads doubled":                incrementalAlter(true, brokerResource, "1", setTo("num.io.threads", "16")),
		"threads more than doubled":      incrementalAlter(true, brokerResource, "1", setTo("num.io.threads", "17")),
		"threads less than half":         incrementalAlter(true, brokerResource, "1", setTo("num.io.threads", "3")),
		"local retention over whole":     incrementalAlter(true, brokerResource, "1", setTo("log.local.retention.ms", "604800001")),
		"reporters":                      incrementalAlter(true, brokerResource, "1", setTo("metric.reporters", "no.such.Class")),
		"legacy topic":                   legacyAlter(true, topicResource, "configs.t", setTo("segment.ms", "50000")),
		"legacy topic bad":               legacyAlter(true, topicResource, "configs.t", setTo("segment.ms", "x")),
		"legacy topic unknown":           legacyAlter(true, topicResource, "configs.t", setTo("no.such", "x")),
		"legacy topic null":              legacyAlter(true, topicResource, "configs.t", configChange{opSet, "segment.ms", nil}),
		"legacy topic twice":             legacyAlter(true, topicResource, "configs.t", setTo("segment.ms", "50000"), setTo("segment.ms", "50001")),
		"legacy no topic":                legacyAlter(true, topicResource, "nosuch", setTo("segment.ms", "50000")),
		"legacy broker":                  legacyAlter(true, brokerResource, "1", setTo("max.connections", "500")),
		"legacy broker bad":              legacyAlter(true, brokerResource, "1", setTo("max.connections", "x")),
		"legacy broker read-only":        legacyAlter(true, brokerResource, "1", setTo("node.id", "5")),
		"legacy all brokers":             legacyAlter(true, brokerResource, "", setTo("max.connections", "500")),
		"legacy all brokers with all":    legacyAlter(true, brokerResource, "", setTo("max.connections", "500"), setTo("min.insync.replicas", "1")),
		"legacy another broker":          legacyAlter(true, brokerResource, "7", setTo("max.connections", "500")),
		"legacy group":                   legacyAlter(true, groupResource, "g", setTo("consumer.session.timeout.ms", "50000")),
		"legacy group bad":               legacyAlter(true, groupResource, "g", setTo("consumer.session.timeout.ms", "1")),
		"legacy metrics":                 legacyAlter(true, metricsResource, "m", setTo("interval.ms", "5000")),
		"legacy logger":                  legacyAlter(true, loggerResource, "1", setTo("root", "DEBUG")),
		"legacy type":                    legacyAlter(true, 3, "x", setTo("a", "b")),
		"legacy nothing":                 legacyAlter(true, topicResource, "configs.t"),
		"a dead-letter queue of a group": incrementalAlter(true, groupResource, "g", setTo("errors.deadletterqueue.topic.name", "no such")),
	} {
		b.compare(t, "configs/request/"+name, func(t *testing.T, p *brokerProcess) any { return p.alterResult(t, req) })
	}
	b.compare(t, "configs/request/denied", func(t *testing.T, p *brokerProcess) any {
		observed := map[string]any{}
		for name, req := range map[string]kmsg.Request{
			"broker": incrementalAlter(true, brokerResource, "1", setTo("max.connections", "5")), "another": incrementalAlter(true, brokerResource, "7", setTo("max.connections", "5")),
			"topic": incrementalAlter(true, topicResource, "configs.t", setTo("segment.ms", "x")), "no topic": incrementalAlter(true, topicResource, "nosuch", setTo("segment.ms", "x")),
			"group": incrementalAlter(true, groupResource, "g", setTo("no.such", "x")), "metrics": incrementalAlter(true, metricsResource, "m", setTo("interval.ms", "x")), "logger": incrementalAlter(true, loggerResource, "1", setTo("a", "b")),
			"type": incrementalAlter(true, 3, "1", setTo("a", "b")), "null": incrementalAlter(true, brokerResource, "1", configChange{opSet, "a", nil}), "twice": incrementalAlter(true, brokerResource, "1", setTo("a", "b"), setTo("a", "b")),
			"legacy broker": legacyAlter(true, brokerResource, "1", setTo("max.connections", "5")), "legacy topic": legacyAlter(true, topicResource, "configs.t", setTo("segment.ms", "x")),
		} {
			resp, err := p.requestAs(t, "alice", req)
			observed[name] = p.view(resp)
			if err != nil {
				observed[name] = err.Error()
			}
		}
		return observed
	})
}

// alterStep is one step in a series of config changes to a resource. After req has been sent, DescribeConfigs should
// return the value in want for the config named in key. A want of "-" means that the resource has no value of its own.
type alterStep struct {
	name string
	req  kmsg.Request
	key  string
	want string
}

// This test applies series of config changes, and compares the DescribeConfigs responses after each step.
func TestAlteredConfigsAreDescribedLikeKafka(t *testing.T) {
	b := sharedPair(t)
	for _, p := range b.brokers() {
		p.createTopics(t, 1, "configs.told")
	}
	runSteps := func(kind kmsg.ConfigResourceType, resource, area string, steps ...alterStep) {
		for i, s := range steps {
			b.compare(t, fmt.Sprintf("configs/altered/%s/%02d %s", area, i, s.name), func(t *testing.T, p *brokerProcess) any {
				observed := []any{p.alterResult(t, s.req)}
				p.awaitConfig(t, kind, resource, s.key, s.want)
				var keys []string
				switch req := s.req.(type) {
				case *kmsg.IncrementalAlterConfigsRequest:
					for _, c := range req.Resources[0].Configs {
						keys = append(keys, c.Name)
					}
				case *kmsg.AlterConfigsRequest:
					for _, c := range req.Resources[0].Configs {
						keys = append(keys, c.Name)
					}
				}
				observed = append(observed, p.configsView(t, describeConfigsRequest(kind, resource, append(keys, s.key)...)))
				if kind == brokerResource {
					observed = append(observed, p.configsView(t, describeConfigsRequest(brokerResource, "1", append(keys, s.key)...)))
				}
				return observed
			})
		}
	}
	topic := func(changes ...configChange) kmsg.Request {
		return incrementalAlter(false, topicResource, "configs.told", changes...)
	}
	runSteps(topicResource, "configs.told", "topic",
		alterStep{"set", topic(setTo("segment.ms", "5000"), setTo("retention.ms", " 60000 ")), "segment.ms", "5000"},
		alterStep{"append", topic(configChange{opAppend, "cleanup.policy", new("compact")}), "cleanup.policy", "delete,compact"},
		alterStep{"append again", topic(configChange{opAppend, "cleanup.policy", new("compact")}), "cleanup.policy", "delete,compact"},
		alterStep{"subtract", topic(configChange{opSubtract, "cleanup.policy", new("delete")}), "cleanup.policy", "compact"},
		alterStep{"subtract the last", topic(configChange{opSubtract, "cleanup.policy", new("compact")}), "cleanup.policy", ""},
		alterStep{"set twice the same", topic(setTo("cleanup.policy", "delete,delete")), "cleanup.policy", "delete"},
		alterStep{"throttled", topic(configChange{opAppend, "leader.replication.throttled.replicas", new("0:1,0:2")}), "leader.replication.throttled.replicas", "0:1,0:2"},
		alterStep{"throttled less", topic(configChange{opSubtract, "leader.replication.throttled.replicas", new("0:1")}), "leader.replication.throttled.replicas", "0:2"},
		alterStep{"bad and good", topic(setTo("segment.ms", "7000"), setTo("retention.ms", "x")), "segment.ms", "5000"},
		alterStep{"upper case", topic(setTo("preallocate", "TRUE")), "preallocate", "true"},
		alterStep{"validated", incrementalAlter(true, topicResource, "configs.told", setTo("segment.ms", "9000")), "segment.ms", "5000"},
		alterStep{"deleted", topic(configChange{opDelete, "segment.ms", nil}), "segment.ms", "-"},
		alterStep{"deleted again", topic(configChange{opDelete, "segment.ms", nil}), "segment.ms", "-"},
		alterStep{"replaced", legacyAlter(false, topicResource, "configs.told", setTo("flush.ms", "1234")), "flush.ms", "1234"},
		alterStep{"after a replacement", topic(setTo("max.message.bytes", "1000000"), configChange{opDelete, "retention.ms", nil}), "max.message.bytes", "1000000"},
		alterStep{"replaced by nothing", legacyAlter(false, topicResource, "configs.told"), "flush.ms", "-"},
	)
	group := func(changes ...configChange) kmsg.Request {
		return incrementalAlter(false, groupResource, "configs.g", changes...)
	}
	runSteps(groupResource, "configs.g", "group",
		alterStep{"set", group(setTo("consumer.session.timeout.ms", "50000"), setTo("share.isolation.level", "read_committed")), "consumer.session.timeout.ms", "50000"},
		alterStep{"set what streams have", group(setTo("streams.num.standby.replicas", "1"), setTo("streams.rack.aware.assignment.tags", "a,b")), "streams.num.standby.replicas", "1"},
		alterStep{"out of range", group(setTo("consumer.session.timeout.ms", "1")), "consumer.session.timeout.ms", "50000"},
		alterStep{"deleted", group(configChange{opDelete, "consumer.session.timeout.ms", nil}, configChange{opDelete, "streams.num.standby.replicas", nil}), "consumer.session.timeout.ms", "-"},
		alterStep{"replaced", legacyAlter(false, groupResource, "configs.g", setTo("share.heartbeat.interval.ms", "6000")), "share.heartbeat.interval.ms", "6000"},
		alterStep{"gone", legacyAlter(false, groupResource, "configs.g"), "share.heartbeat.interval.ms", "-"},
	)
	metrics := func(changes ...configChange) kmsg.Request {
		return incrementalAlter(false, metricsResource, "configs.m", changes...)
	}
	runSteps(metricsResource, "configs.m", "metrics",
		alterStep{"set", metrics(setTo("interval.ms", "5000"), setTo("metrics", "a,b")), "interval.ms", "5000"},
		alterStep{"match", metrics(setTo("match", "client_id=a.*,client_software_name=b")), "match", "client_id=a.*,client_software_name=b"},
		alterStep{"deleted", metrics(configChange{opDelete, "interval.ms", nil}, configChange{opDelete, "metrics", nil}, configChange{opDelete, "match", nil}), "interval.ms", "-"},
	)
	broker := func(changes ...configChange) kmsg.Request {
		return incrementalAlter(false, brokerResource, "1", changes...)
	}
	allBrokers := func(changes ...configChange) kmsg.Request {
		return incrementalAlter(false, brokerResource, "", changes...)
	}
	runSteps(brokerResource, "", "all brokers",
		alterStep{"set", allBrokers(setTo("max.connections", "5000"), setTo("log.cleaner.io.max.bytes.per.second", "1e6")), "max.connections", "5000"},
		alterStep{"of a listener", allBrokers(setTo("listener.name.ssl.max.connections", "4000"), setTo("listener.name.nosuch.max.connections", "7")), "listener.name.ssl.max.connections", "4000"},
		alterStep{"custom", allBrokers(setTo("no.such.config", "secret")), "no.such.config", "null"},
	)
	runSteps(brokerResource, "1", "broker",
		alterStep{"over that of all", broker(setTo("max.connections", "4500")), "max.connections", "4500"},
		alterStep{"units", broker(setTo("log.retention.ms", "86400000"), setTo("log.roll.ms", "3600000")), "log.retention.ms", "86400000"},
		alterStep{"a list", broker(setTo("log.cleanup.policy", "compact,delete")), "log.cleanup.policy", "compact,delete"},
		alterStep{"a list less", broker(configChange{opSubtract, "log.cleanup.policy", new("compact")}), "log.cleanup.policy", "delete"},
		alterStep{"blanks", broker(setTo("num.recovery.threads.per.data.dir", " 3 "), setTo("message.max.bytes", " 1000000")), "message.max.bytes", "1000000"},
		alterStep{"of a listener", broker(setTo("listener.name.ssl.max.connections", "3000")), "listener.name.ssl.max.connections", "3000"},
		alterStep{"a secret", broker(setTo("listener.name.nosuch.ssl.key.password", "secret")), "listener.name.nosuch.ssl.key.password", "null"},
		alterStep{"custom", broker(setTo("no.such.config", "mine")), "no.such.config", "null"},
		alterStep{"overrides", broker(setTo("max.connections.per.ip.overrides", "10.0.0.1:5, localhost:60000")), "max.connections.per.ip.overrides", "10.0.0.1:5, localhost:60000"},
		alterStep{"refused", broker(setTo("max.connections", "0")), "max.connections", "4500"},
		alterStep{"validated", incrementalAlter(true, brokerResource, "1", setTo("max.connections", "4400")), "max.connections", "4500"},
		alterStep{"deleted", broker(configChange{opDelete, "max.connections", nil}), "max.connections", "-"},
		alterStep{"replaced", legacyAlter(false, brokerResource, "1", setTo("background.threads", "12")), "background.threads", "12"},
		alterStep{"after a replacement", broker(setTo("background.threads", "11"), configChange{opDelete, "log.retention.ms", nil}), "background.threads", "11"},
		alterStep{"gone", legacyAlter(false, brokerResource, "1"), "background.threads", "-"},
	)
	runSteps(brokerResource, "", "all brokers again",
		alterStep{"deleted", allBrokers(configChange{opDelete, "max.connections", nil}, configChange{opDelete, "log.cleaner.io.max.bytes.per.second", nil}), "max.connections", "-"},
		alterStep{"rest", allBrokers(configChange{opDelete, "listener.name.ssl.max.connections", nil}, configChange{opDelete, "listener.name.nosuch.max.connections", nil}, configChange{opDelete, "no.such.config", nil}), "no.such.config", "-"},
	)
}
