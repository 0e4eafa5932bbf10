package fidelity

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// proxyComparison sends the same requests to two equal Kafkas: to one directly, and to the other through a proxy.
type proxyComparison struct {
	direct, proxied *kafkaRoute
	newestVersions  map[string]int16 // by the name of each Kafka API that the proxy serves
}

func newProxyComparison(t *testing.T, kafkaProperties ...string) *proxyComparison {
	t.Helper()
	kit.Long(t, "it starts two Apache Kafkas of its own")
	c := &proxyComparison{
		direct: startDirectRoute(t, kafkaProperties...), proxied: startProxiedRoute(t, kafkaProperties...),
		newestVersions: map[string]int16{},
	}
	pair := brokerPair{brokerlab: c.proxied.entry, kafka: c.direct.kafka}
	for key, versions := range pair.commonVersions(t) {
		const listClientConnections = 93 // Kafka has another API with this key
		if key != listClientConnections {
			c.newestVersions[kmsg.NameForKey(key)] = versions[1]
		}
	}
	c.wantEqualStates(t)
	return c
}

func TestAProxyChangesKafkaAsADirectRequestDoesOrRefuses(t *testing.T) {
	c := newProxyComparison(t)
	forwarded := slices.Concat(topicSteps(), configSteps(), groupSteps(), shareGroupSteps(), transactionSteps())
	c.wantEveryAPICovered(t, slices.Concat(forwarded, refusedSteps()))
	c.run(t, forwarded...)
	t.Run("equal states", c.wantEqualStates)
	t.Run("described configs", c.wantKafkasConfigsDescribed)
	// These come last, because the direct Kafka applies them.
	c.run(t, refusedSteps()...)
	t.Run("described features", c.wantKafkasFeaturesDescribed)
}

func TestAProxyCreatesAndDeletesNoTopicIfKafkaForbidsIt(t *testing.T) {
	c := newProxyComparison(t, "auto.create.topics.enable=false", "delete.topic.enable=false")
	c.run(t, forbiddenSteps()...)
	c.wantEqualStates(t)
}

func (c *proxyComparison) wantEveryAPICovered(t *testing.T, steps []proxyStep) {
	t.Helper()
	covered := apisWithoutEffect()
	for _, exception := range proxyExceptions() {
		t.Logf("not compared: %s %v", exception.subject, exception.apis)
		covered = append(covered, exception.apis...)
	}
	for _, step := range steps {
		covered = append(covered, step.api)
	}
	for api := range c.newestVersions {
		if !slices.Contains(covered, api) {
			t.Errorf("the proxy serves %s, which has no step, and is neither read-only nor an exception", api)
		}
	}
}

func (c *proxyComparison) run(t *testing.T, steps ...proxyStep) {
	t.Helper()
	for _, step := range steps {
		t.Run(step.api+" "+step.name, func(t *testing.T) { c.compareStep(t, step) })
	}
}

// compareStep compares the changes of one step, so that an earlier difference does not fail it.
func (c *proxyComparison) compareStep(t *testing.T, step proxyStep) {
	t.Helper()
	version, served := c.newestVersions[step.api]
	if !served {
		t.Fatalf("the proxy does not serve %s", step.api)
	}
	directBefore := c.direct.kafka.readState(t)
	proxiedBefore := c.proxied.kafka.readState(t)
	directErrors := c.direct.send(t, step, version)
	proxiedErrors := c.proxied.send(t, step, version)
	step.checkErrors(t, directErrors, proxiedErrors)

	var direct, proxied kafkaState
	isAsExpected := kit.WaitFor(stateTimeout, func() bool {
		direct = c.direct.kafka.readState(t).changesSince(directBefore)
		proxied = c.proxied.kafka.readState(t).changesSince(proxiedBefore)
		return step.effect.matches(direct, proxied)
	})
	if !isAsExpected {
		t.Errorf("changes through the proxy = %v, directly = %v, want: %s", proxied, direct, step.effect)
	}
}

// stateTimeout limits the wait for a state after [kafkaRoute.settle]. Each failing step takes this long.
const stateTimeout = 20 * time.Second

func (s proxyStep) checkErrors(t *testing.T, direct, proxied []error) {
	t.Helper()
	if s.api == "Metadata" && s.effect == changesBoth {
		// Kafka creates the topic in the background, so the response may or may not have it.
		direct = slices.DeleteFunc(direct, kerr.IsRetriable)
		proxied = slices.DeleteFunc(proxied, kerr.IsRetriable)
	}
	if wantsError := s.effect == kafkaRefuses; (len(direct) > 0) != wantsError {
		t.Errorf("direct errors = %v, want: %s", direct, s.effect)
	}
	switch {
	case s.effect == proxyRefuses && len(proxied) == 0:
		t.Error("the proxy confirmed the request, want an error")
	case s.effect != proxyRefuses && !slices.Equal(proxied, direct):
		t.Errorf("errors through the proxy = %v, want %v", proxied, direct)
	}
}

func (c *proxyComparison) wantEqualStates(t *testing.T) {
	t.Helper()
	if differences := c.proxied.kafka.readState(t).changesSince(c.direct.kafka.readState(t)); len(differences) > 0 {
		t.Errorf("the Kafka behind the proxy differs in %v", differences)
	}
}

// wantKafkasConfigsDescribed checks that the proxy describes a config with Kafka's value or not at all. The exceptions
// are the broker configs for which the test has given the proxy its own listeners and files.
func (c *proxyComparison) wantKafkasConfigsDescribed(t *testing.T) {
	t.Helper()
	own := []string{
		"listeners", "listener.security.protocol.map", "controller.listener.names", "process.roles", "log.dirs",
		"ssl.keystore.location", "ssl.truststore.location",
	}
	for kind, name := range map[kmsg.ConfigResourceType]string{
		kmsg.ConfigResourceTypeBroker: "1", kmsg.ConfigResourceTypeTopic: "one",
		kmsg.ConfigResourceTypeGroupConfig: "configured", kmsg.ConfigResourceTypeClientMetrics: "configured",
	} {
		describe := func(p *brokerProcess) map[string]string {
			values := map[string]string{}
			for _, config := range p.requestAsRoot(t, describeConfigsRequest(kind, name)).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
				values[config.Name] = stringOrNull(config.Value)
			}
			return values
		}
		described := describe(c.proxied.entry)
		if len(described) == 0 {
			t.Errorf("the proxy describes no config of %v %s", kind, name)
		}
		for key, want := range describe(c.proxied.kafka) {
			got, isDescribed := described[key]
			if isDescribed && got != want && !slices.Contains(own, key) {
				t.Errorf("%s of %v %s = %s, want Kafka's %s", key, kind, name, got, want)
			}
		}
	}
}

func (c *proxyComparison) wantKafkasFeaturesDescribed(t *testing.T) {
	t.Helper()
	const safeDowngrade = 2
	kafka := c.proxied.kafka
	proxy := c.proxied.entry
	epochBefore := proxy.readAPIVersions(t).FinalizedFeaturesEpoch
	kafka.requestAsRoot(t, updateFeaturesRequest(2, false, featureUpdate("transaction.version", 1, safeDowngrade)))
	kafka.awaitFeatureLevel(t, "transaction.version", 1)
	want := kafka.readFeatures(t)
	if !kit.WaitFor(time.Minute, func() bool { return maps.Equal(proxy.readFeatures(t), want) }) {
		t.Errorf("features = %v, want Kafka's %v", proxy.readFeatures(t), want)
	}
	if epoch := proxy.readAPIVersions(t).FinalizedFeaturesEpoch; epoch <= epochBefore {
		t.Errorf("epoch of the features = %d, want more than %d", epoch, epochBefore)
	}
}
