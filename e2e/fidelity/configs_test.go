package fidelity

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// These are short names for the config resource types and for the operations of IncrementalAlterConfigs.
const (
	topicResource   = kmsg.ConfigResourceTypeTopic
	brokerResource  = kmsg.ConfigResourceTypeBroker
	loggerResource  = kmsg.ConfigResourceTypeBrokerLogger
	metricsResource = kmsg.ConfigResourceType(16)
	groupResource   = kmsg.ConfigResourceType(32)

	opSet      = kmsg.IncrementalAlterConfigOpSet
	opDelete   = kmsg.IncrementalAlterConfigOpDelete
	opAppend   = kmsg.IncrementalAlterConfigOpAppend
	opSubtract = kmsg.IncrementalAlterConfigOpSubtract
)

// configChange is one config entry of an IncrementalAlterConfigs or AlterConfigs request.
type configChange struct {
	op    kmsg.IncrementalAlterConfigOp
	name  string
	value *string
}

// setTo returns a change that sets a config to a value.
func setTo(name, value string) configChange { return configChange{opSet, name, &value} }

// incrementalAlter returns an IncrementalAlterConfigs request for one resource. If validateOnly is set, the broker
// checks the changes without applying them.
func incrementalAlter(validateOnly bool, kind kmsg.ConfigResourceType, name string, changes ...configChange) *kmsg.IncrementalAlterConfigsRequest {
	r := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r.Version, r.ValidateOnly = 1, validateOnly
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kind, name
	for _, c := range changes {
		config := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		config.Name, config.Op, config.Value = c.name, c.op, c.value
		resource.Configs = append(resource.Configs, config)
	}
	r.Resources = append(r.Resources, resource)
	return r
}

// legacyAlter returns an AlterConfigs request for one resource, which replaces all of the resource's dynamic configs.
func legacyAlter(validateOnly bool, kind kmsg.ConfigResourceType, name string, changes ...configChange) *kmsg.AlterConfigsRequest {
	r := kmsg.NewPtrAlterConfigsRequest()
	r.Version, r.ValidateOnly = 2, validateOnly
	resource := kmsg.NewAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kind, name
	for _, c := range changes {
		config := kmsg.NewAlterConfigsRequestResourceConfig()
		config.Name, config.Value = c.name, c.value
		resource.Configs = append(resource.Configs, config)
	}
	r.Resources = append(r.Resources, resource)
	return r
}

// describeConfigsRequest returns a DescribeConfigs request for one resource, with synonyms and documentation. Without
// names, it requests all configs.
func describeConfigsRequest(kind kmsg.ConfigResourceType, resourceName string, configNames ...string) *kmsg.DescribeConfigsRequest {
	r := kmsg.NewPtrDescribeConfigsRequest()
	r.Version = 4
	r.IncludeDocumentation = true
	r.IncludeSynonyms = true
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName, resource.ConfigNames = kind, resourceName, configNames
	r.Resources = append(r.Resources, resource)
	return r
}

// configsView sends req as root and returns the view of the response, with the configs indexed by name. Of each
// config's documentation it keeps only whether there is any, and it leaves out the configs of a logger resource. If
// there is no response, it returns a text that describes the failure.
func (p *brokerProcess) configsView(t *testing.T, req *kmsg.DescribeConfigsRequest) any {
	t.Helper()
	resp, err := p.requestAs(t, "root", req)
	if err != nil {
		return err.Error()
	}
	described, _ := resp.(*kmsg.DescribeConfigsResponse)
	var observed []any
	for i := range described.Resources {
		resource, _ := p.view(described.Resources[i]).(map[string]any)
		list, _ := resource["Configs"].([]any)
		for _, c := range list {
			c, _ := c.(map[string]any)
			if d, ok := c["Documentation"].(string); ok {
				c["Documentation"] = d != ""
			}
		}
		resource["Configs"] = indexByName(list)
		// Kafka lists the Java classes that have logged so far, which cannot be compared.
		if described.Resources[i].ResourceType == loggerResource {
			resource["Configs"] = nil
		}
		observed = append(observed, resource)
	}
	return observed
}

// dynamicValue returns the value that is set on the resource itself, and reports whether there is one. Inherited and
// default values do not count.
func (p *brokerProcess) dynamicValue(t *testing.T, kind kmsg.ConfigResourceType, resource, name string) (string, bool) {
	t.Helper()
	described, _ := p.requestAsRoot(t, describeConfigsRequest(kind, resource, name)).(*kmsg.DescribeConfigsResponse)
	sources := map[kmsg.ConfigResourceType][]kmsg.ConfigSource{
		topicResource: {kmsg.ConfigSourceDynamicTopicConfig}, brokerResource: {kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig},
		metricsResource: {kmsg.ConfigSourceClientMetricsConfig}, groupResource: {kmsg.ConfigSourceGroupConfig},
	}[kind]
	if resource == "" {
		sources = sources[1:] // the cluster-wide resource has only the dynamic default
	}
	for _, r := range described.Resources {
		for _, c := range r.Configs {
			// A single broker inherits the cluster-wide default, which is not its own value.
			inherited := resource != "" && kind == brokerResource && c.Source != sources[0]
			if c.Name == name && slices.Contains(sources, c.Source) && !inherited {
				return stringOrNull(c.Value), true
			}
		}
	}
	return "", false
}

// awaitConfig waits until p describes a config with the value want, because a Kafka broker learns of a change only
// after the controller has responded. want is "-" if the resource has no value of its own, and "null" for a sensitive
// value. A timeout is only logged, because the comparison that follows shows the wrong value.
func (p *brokerProcess) awaitConfig(t *testing.T, kind kmsg.ConfigResourceType, resource, name, want string) {
	t.Helper()
	var current string
	if !kit.WaitFor(time.Minute, func() bool {
		var has bool
		if current, has = p.dynamicValue(t, kind, resource, name); !has {
			current = "-"
		}
		return current == want
	}) {
		t.Logf("%s describes %s of %q as %s, not as %s", p.name, name, resource, current, want)
	}
}

// listConfigs returns the names of a resource's configs that are not read-only, and the names of all its configs.
func (p *brokerProcess) listConfigs(t *testing.T, kind kmsg.ConfigResourceType, name string) (mutable, all []string) {
	t.Helper()
	described, _ := p.requestAsRoot(t, describeConfigsRequest(kind, name)).(*kmsg.DescribeConfigsResponse)
	for _, c := range described.Resources[0].Configs {
		all = append(all, c.Name)
		if !c.ReadOnly {
			mutable = append(mutable, c.Name)
		}
	}
	return mutable, all
}

// sampleValues returns the values that are tried for every config. nil stands for null.
func sampleValues() []*string {
	all := []*string{nil}
	for _, v := range []string{
		"", "abc", "-2", "0", "1", "1.5", " 7 ", "100000", "2147483648", "9223372036854775808", "TRUE", "a,a", ",", "1:0,2:1",
	} {
		all = append(all, &v)
	}
	return all
}

// quoteOrNull returns *v in quotes, or "null" if v is nil.
func quoteOrNull(v *string) string {
	if v == nil {
		return "null"
	}
	return strconv.Quote(*v)
}

// compareValidation tries each value with each operation on the named configs of a resource, and compares the results.
// The requests are validate-only, so nothing changes.
func (b *brokerPair) compareValidation(t *testing.T, area string, kind kmsg.ConfigResourceType, resource string, names []string, ops []kmsg.IncrementalAlterConfigOp, values []*string) {
	t.Helper()
	for _, name := range names {
		b.compare(t, area+"/"+name, func(t *testing.T, p *brokerProcess) any {
			observed := map[string]any{}
			for _, value := range values {
				for _, op := range ops {
					key := quoteOrNull(value)
					if len(ops) > 1 {
						key = op.String() + " " + key
					}
					observed[key] = p.alterResult(t, incrementalAlter(true, kind, resource, configChange{op, name, value}))
				}
			}
			return observed
		})
	}
}

// alterResult sends a request that alters configs, as the user root. If the response has one resource, it returns that
// resource's error code and message. Otherwise it returns the view of the whole response, or a text that describes the
// failure if there is no response.
func (p *brokerProcess) alterResult(t *testing.T, req kmsg.Request) any {
	t.Helper()
	resp, err := p.requestAs(t, "root", req)
	if err != nil {
		return err.Error()
	}
	switch resp := resp.(type) {
	case *kmsg.IncrementalAlterConfigsResponse:
		if len(resp.Resources) == 1 {
			return fmt.Sprintf("%d %s", resp.Resources[0].ErrorCode, p.normalizeMessage(stringOrNull(resp.Resources[0].ErrorMessage)))
		}
	case *kmsg.AlterConfigsResponse:
		if len(resp.Resources) == 1 {
			return fmt.Sprintf("%d %s", resp.Resources[0].ErrorCode, p.normalizeMessage(stringOrNull(resp.Resources[0].ErrorMessage)))
		}
	}
	return p.view(resp)
}

// normalizeMessage replaces the ports and the directory of p in s with placeholders, and removes Kafka's controller
// listener.
func (p *brokerProcess) normalizeMessage(s string) string {
	for name, port := range p.ports {
		s = strings.ReplaceAll(s, ":"+strconv.Itoa(port), ":("+name+")")
	}
	s = strings.ReplaceAll(s, p.dir, "(folder)")
	s = strings.ReplaceAll(s, ", CONTROLLER://127.0.0.1:(CONTROLLER)", "")
	return strings.ReplaceAll(s, ",CONTROLLER://127.0.0.1:(CONTROLLER)", "")
}

// uncomparableConfigs returns the configs that the cases leave out: the settings of Kafka's controller, which brokerlab
// accepts but does not use, and the settings that differ between the two processes.
func uncomparableConfigs() []string {
	return []string{
		"process.roles", "controller.listener.names", "controller.quorum.voters", "listener.security.protocol.map", "listeners", "log.dirs",
		"sasl.mechanism.controller.protocol", "sasl.mechanism.inter.broker.protocol", "listener.name.controller.sasl.enabled.mechanisms",
		"listener.name.controller.plain.sasl.jaas.config", "ssl.keystore.location", "ssl.truststore.location",
	}
}

func TestConfigsAreDescribedLikeKafka(t *testing.T) {
	b := sharedPair(t)
	for _, p := range b.brokers() {
		p.createTopics(t, 1, "configs.t")
	}
	describe := func(name string, req *kmsg.DescribeConfigsRequest) {
		b.compare(t, "configs/describe/"+name, func(t *testing.T, p *brokerProcess) any {
			observed := p.configsView(t, req)
			list, _ := observed.([]any)
			for _, one := range list {
				one, _ := one.(map[string]any)
				configs, _ := one["Configs"].(map[string]any)
				for _, name := range uncomparableConfigs() {
					delete(configs, name)
				}
			}
			return observed
		})
	}
	version := func(v int16, req *kmsg.DescribeConfigsRequest) *kmsg.DescribeConfigsRequest {
		req.Version = v
		return req
	}
	for v := int16(1); v <= 4; v++ {
		describe(fmt.Sprintf("broker v%d", v), version(v, describeConfigsRequest(brokerResource, "1")))
		describe(fmt.Sprintf("topic v%d", v), version(v, describeConfigsRequest(topicResource, "configs.t")))
		describe(fmt.Sprintf("group v%d", v), version(v, describeConfigsRequest(groupResource, "g")))
	}
	plain := describeConfigsRequest(brokerResource, "1")
	plain.IncludeDocumentation, plain.IncludeSynonyms = false, false
	describe("broker without synonyms", plain)
	describe("all brokers", describeConfigsRequest(brokerResource, ""))
	for _, name := range []string{"0", "2", "x", "01", "-1", "+1", " 1", "1 ", "2147483648", "1.0"} {
		describe(fmt.Sprintf("broker %q", name), describeConfigsRequest(brokerResource, name))
		describe(fmt.Sprintf("logger %q", name), describeConfigsRequest(loggerResource, name))
	}
	describe("logger of this broker", describeConfigsRequest(loggerResource, "1"))
	describe("logger of none", describeConfigsRequest(loggerResource, ""))
	for _, name := range []string{"nosuch", "no such", "", ".", strings.Repeat("x", 250)} {
		describe(fmt.Sprintf("topic %.20q", name), describeConfigsRequest(topicResource, name))
	}
	for _, name := range []string{"", "nosuch", "a b"} {
		describe(fmt.Sprintf("group %q", name), describeConfigsRequest(groupResource, name))
		describe(fmt.Sprintf("client metrics %q", name), describeConfigsRequest(metricsResource, name))
	}
	for _, kind := range []kmsg.ConfigResourceType{-1, 0, 1, 3, 64, 99, 127} {
		describe(fmt.Sprintf("resource type %d", kind), describeConfigsRequest(kind, "x"))
	}
	describe("some names", describeConfigsRequest(brokerResource, "1", "max.connections", "nosuch", "ssl.keystore.password", "max.connections"))
	describe("a name that is not there", describeConfigsRequest(brokerResource, "1", "nosuch"))
	describe("names of a topic", describeConfigsRequest(topicResource, "configs.t", "segment.ms", "nosuch", ""))
	none := describeConfigsRequest(brokerResource, "1")
	none.Resources[0].ConfigNames = []string{}
	describe("no names", none)
	twice := describeConfigsRequest(brokerResource, "1", "max.connections")
	twice.Resources = append(twice.Resources, twice.Resources[0])
	describe("a resource twice", twice)
	mixed := describeConfigsRequest(topicResource, "configs.t", "segment.ms")
	mixed.Resources = append(mixed.Resources, describeConfigsRequest(brokerResource, "9").Resources[0], describeConfigsRequest(topicResource, "nosuch").Resources[0], describeConfigsRequest(groupResource, "g", "nosuch").Resources[0])
	describe("several", mixed)
	nothing := describeConfigsRequest(topicResource, "configs.t")
	nothing.Resources = nil
	describe("nothing", nothing)
	b.compare(t, "configs/describe/denied", func(t *testing.T, p *brokerProcess) any {
		observed := map[string]any{}
		for name, req := range map[string]*kmsg.DescribeConfigsRequest{
			"broker": describeConfigsRequest(brokerResource, "1"), "other broker": describeConfigsRequest(brokerResource, "2"), "no broker": describeConfigsRequest(brokerResource, "x"), "topic": describeConfigsRequest(topicResource, "configs.t"),
			"no topic": describeConfigsRequest(topicResource, "nosuch"), "group": describeConfigsRequest(groupResource, "g"), "metrics": describeConfigsRequest(metricsResource, "m"), "type": describeConfigsRequest(99, "x"), "logger": describeConfigsRequest(loggerResource, "1"),
		} {
			resp, err := p.requestAs(t, "alice", req)
			if err != nil {
				observed[name] = err.Error()
			} else {
				observed[name] = p.view(resp)
			}
		}
		return observed
	})
	for v := range int16(2) {
		for name, kinds := range map[string][]int8{
			"all": nil, "topics": {2}, "brokers": {4}, "loggers": {8}, "metrics": {16}, "groups": {32}, "unknown": {99}, "zero": {0}, "two": {32, 16}, "one twice": {2, 2},
		} {
			if v == 0 && kinds != nil {
				continue
			}
			b.compare(t, fmt.Sprintf("configs/list v%d/%s", v, name), func(t *testing.T, p *brokerProcess) any {
				req := kmsg.NewPtrListConfigResourcesRequest()
				req.Version, req.ResourceTypes = v, kinds
				resp, err := p.requestAs(t, "root", req)
				if err != nil {
					return err.Error()
				}
				described, _ := resp.(*kmsg.ListConfigResourcesResponse)
				described.ConfigResources = slices.DeleteFunc(described.ConfigResources, func(r kmsg.ListConfigResourcesResponseConfigResource) bool {
					return r.Type == int8(topicResource) && r.Name != "configs.t" || r.Type == int8(groupResource)
				})
				return sortListsNamed(p.view(described), "ConfigResources")
			})
		}
	}
}

// This test tries many values for every config that Kafka describes as alterable.
func TestConfigValuesAreValidatedLikeKafka(t *testing.T) {
	kit.Long(t, "it tries many values of each config")
	b := sharedPair(t)
	for _, p := range b.brokers() {
		p.createTopics(t, 1, "configs.t")
	}
	setOnly := []kmsg.IncrementalAlterConfigOp{opSet}
	brokerConfigs, allBrokerConfigs := b.kafka.listConfigs(t, brokerResource, "1")
	topicConfigs, _ := b.kafka.listConfigs(t, topicResource, "configs.t")
	groupConfigs, _ := b.kafka.listConfigs(t, groupResource, "g")
	isUncomparable := func(name string) bool { return slices.Contains(uncomparableConfigs(), name) }
	brokerConfigs, allBrokerConfigs = slices.DeleteFunc(brokerConfigs, isUncomparable), slices.DeleteFunc(allBrokerConfigs, isUncomparable)
	b.compareValidation(t, "configs/broker", brokerResource, "1", brokerConfigs, setOnly, sampleValues())
	b.compareValidation(t, "configs/all brokers", brokerResource, "", brokerConfigs, setOnly, []*string{new("abc"), new("1")})
	b.compareValidation(t, "configs/topic", topicResource, "configs.t", topicConfigs, setOnly, sampleValues())
	b.compareValidation(t, "configs/group", groupResource, "g", groupConfigs, setOnly, append(sampleValues(), new("5000"), new("45000"), new("60001"), new("earliest"), new("by_duration:PT1H"), new("none"), new("read_committed")))
	b.compareValidation(t, "configs/metrics", metricsResource, "m", []string{"interval.ms", "metrics", "match", "nosuch"}, setOnly,
		append(sampleValues(), new("99"), new("100"), new("3600000"), new("3600001"), new("*"), new("client_id=a"), new("client_id=[a"), new("nosuch=a"), new("a=b,c=d")))
	otherOps := []kmsg.IncrementalAlterConfigOp{opDelete, opAppend, opSubtract}
	fewValues := []*string{nil, new("1"), new("a")}
	b.compareValidation(t, "configs/ops on broker", brokerResource, "1", append(brokerConfigs, "nosuch"), otherOps, []*string{nil, new("a")})
	readOnlyConfigs := slices.DeleteFunc(allBrokerConfigs, func(name string) bool { return slices.Contains(brokerConfigs, name) })
	b.compareValidation(t, "configs/fixed", brokerResource, "1", readOnlyConfigs, []kmsg.IncrementalAlterConfigOp{opSet, opDelete}, []*string{new("1")})
	b.compareValidation(t, "configs/ops on topic", topicResource, "configs.t", append(topicConfigs, "nosuch"), otherOps, append(fewValues, new("compact"), new("delete,compact"), new("*"), new("0:1"), new("")))
	b.compareValidation(t, "configs/ops on group", groupResource, "g", append(groupConfigs, "nosuch"), otherOps, fewValues)
	b.compareValidation(t, "configs/ops on metrics", metricsResource, "m", []string{"interval.ms", "metrics", "match", "nosuch"}, otherOps, fewValues)
}
