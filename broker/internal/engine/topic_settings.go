package engine

import (
	"maps"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

const (
	policyConfig        = "cleanup.policy"
	timestampTypeConfig = "message.timestamp.type"
	beforeMaxConfig     = "message.timestamp.before.max.ms"
	afterMaxConfig      = "message.timestamp.after.max.ms"
	createTime          = "CreateTime"
	logAppendTime       = "LogAppendTime"
)

// topicSettings holds the configs of a topic that the engine applies to requests, because kfake does not.
type topicSettings struct {
	policy        string // cleanup.policy
	timestampType string // message.timestamp.type
	// how many milliseconds a producer's timestamp may be before and after the broker's time
	beforeMax, afterMax int64
}

// settingNames returns the names of the topic configs in [topicSettings].
func settingNames() []string {
	return []string{policyConfig, timestampTypeConfig, beforeMaxConfig, afterMaxConfig}
}

// defaultSettings returns the settings of a topic that has no configs of its own.
func defaultSettings(levels dynamicconfig.Levels) topicSettings {
	var s topicSettings
	for _, name := range settingNames() {
		s = s.with(name, link.Deref(describeInherited(levels, topicConfigTable()[name]).Value))
	}
	return s
}

// with returns s with the value of a topic config, which has been validated.
func (s topicSettings) with(name, value string) topicSettings {
	value = strings.TrimSpace(value)
	switch name {
	case policyConfig:
		s.policy = value
	case timestampTypeConfig:
		s.timestampType = value
	case beforeMaxConfig:
		s.beforeMax, _ = strconv.ParseInt(value, 10, 64)
	case afterMaxConfig:
		s.afterMax, _ = strconv.ParseInt(value, 10, 64)
	}
	return s
}

// batchRules returns what the topic requires of the batches that arrive now.
func (s topicSettings) batchRules() batch.Rules {
	rules := batch.Rules{NeedsKeys: s.isCompacted(), Earliest: math.MinInt64, Latest: math.MaxInt64}
	if s.timestampType == createTime {
		now := time.Now().UnixMilli()
		rules.Earliest, rules.Latest = now-s.beforeMax, now+min(s.afterMax, math.MaxInt64-now)
	}
	return rules
}

// isCompacted reports whether the topic rejects records without a key, as in Kafka.
func (s topicSettings) isCompacted() bool { return strings.Contains(s.policy, "compact") }

// isOnlyCompacted reports whether the topic refuses DeleteRecords, as in Kafka.
func (s topicSettings) isOnlyCompacted() bool {
	return s.isCompacted() && !strings.Contains(s.policy, "delete")
}

func (s topicSettings) usesAppendTime() bool {
	return s.timestampType == logAppendTime
}

// settingsCache caches the settings of each topic. Callers request those of an uncached topic from kfake and store the
// result here. The zero value is an empty cache. It is safe for concurrent use.
type settingsCache struct {
	mu         sync.RWMutex
	byTopic    map[string]topicSettings
	defaults   topicSettings // from the broker's configs
	generation uint64        // incremented at each invalidation, so that store can discard an outdated response

	// These tell the retention goroutine what has changed. An engine without one has no channel, and records nothing.
	changed       chan struct{}   // signalled without blocking at each invalidation
	changedTopics map[string]bool // the topics that were invalidated since the last takeChanges
	allChanged    bool            // the defaults have changed since then
}

// lookUp adds the cached settings of the given topics to found. It returns the other topics, and the cache's current
// generation for [settingsCache.store].
func (c *settingsCache) lookUp(topics []string, found map[string]topicSettings) (uncached []string, generation uint64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, topic := range topics {
		if settings, ok := c.byTopic[topic]; ok {
			found[topic] = settings
		} else {
			uncached = append(uncached, topic)
		}
	}
	return uncached, c.generation
}

// invalidate removes a topic from the cache. It is called when the topic is created, deleted or reconfigured.
func (c *settingsCache) invalidate(topic string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byTopic, topic)
	if c.changed != nil {
		c.changedTopics[topic] = true
	}
	c.noteChange()
}

// takeChanges returns the topics that were invalidated since its last call, and whether all were.
func (c *settingsCache) takeChanges() (topics map[string]bool, all bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	topics, all = c.changedTopics, c.allChanged
	c.changedTopics, c.allChanged = map[string]bool{}, false
	return topics, all
}

// noteChange starts a new generation and signals c.changed. The caller must hold c.mu.
func (c *settingsCache) noteChange() {
	c.generation++
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// setDefaults sets the values for topics that have none of their own. If they change, the cache is cleared.
func (c *settingsCache) setDefaults(defaults topicSettings) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if defaults != c.defaults {
		c.defaults, c.byTopic = defaults, nil
		c.allChanged = true
		c.noteChange()
	}
}

// store adds the settings in the response to a [newSettingsRequest] to found. It also caches them, unless there has been
// an invalidation since the given generation: the response may then be outdated for later requests.
func (c *settingsCache) store(generation uint64, resp kmsg.Response, found map[string]topicSettings) {
	described, _ := resp.(*kmsg.DescribeConfigsResponse)
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range described.Resources {
		if r := &described.Resources[i]; r.ErrorCode == 0 {
			found[r.ResourceName] = c.defaults.overriddenBy(r.Configs)
		}
	}
	if c.generation != generation {
		return
	}
	if c.byTopic == nil {
		c.byTopic = map[string]topicSettings{}
	}
	maps.Copy(c.byTopic, found)
}

// overriddenBy returns s with the values that a topic sets itself.
func (s topicSettings) overriddenBy(configs []kmsg.DescribeConfigsResponseResourceConfig) topicSettings {
	for i := range configs {
		if c := &configs[i]; c.Value != nil && c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			s = s.with(c.Name, *c.Value)
		}
	}
	return s
}

// planWithSettings calls plan with the settings of the given topics, by name. If some are not cached, the returned plan
// first requests them from kfake. A topic that does not exist has no entry.
func (e *Engine) planWithSettings(
	topics []string, plan func(map[string]topicSettings) (requestPlan, error),
) (requestPlan, error) {
	settings := make(map[string]topicSettings, len(topics))
	uncached, generation := e.settings.lookUp(topics, settings)
	if len(uncached) == 0 {
		return plan(settings)
	}
	return requestPlan{req: newSettingsRequest(uncached), next: func(resp kmsg.Response) (requestPlan, error) {
		e.settings.store(generation, resp, settings)
		return plan(settings)
	}}, nil
}

// producedTopics returns the names of the existing topics of a Produce request.
func (e *Engine) producedTopics(req *kmsg.ProduceRequest) []string {
	names := make([]string, 0, len(req.Topics))
	for i := range req.Topics {
		name := req.Topics[i].Topic
		if req.Version >= link.FirstProduceByID {
			name, _ = e.topics.name(req.Topics[i].TopicID)
		}
		if _, exists := e.topics.id(name); exists {
			names = append(names, name)
		}
	}
	return names
}

// newSettingsRequest builds the DescribeConfigs request for the [topicSettings] of topics.
func newSettingsRequest(topics []string) *kmsg.DescribeConfigsRequest {
	return newDescribeTopicConfigsRequest(topics, settingNames()...)
}

// newDescribeTopicConfigsRequest builds a DescribeConfigs request for the given configs of topics.
func newDescribeTopicConfigsRequest(topics []string, configs ...string) *kmsg.DescribeConfigsRequest {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 4
	for _, name := range topics {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, name, configs
		req.Resources = append(req.Resources, r)
	}
	return req
}
