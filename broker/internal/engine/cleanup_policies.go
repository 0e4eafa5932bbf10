package engine

import (
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// cleanupPolicies caches which topics are compacted, because those reject records without a key, as in Kafka. The
// policy of a topic that is not cached is requested from kfake. The zero value is empty, and it is safe for concurrent
// use.
type cleanupPolicies struct {
	mu               sync.RWMutex
	compactedByTopic map[string]bool
	defaultPolicy    string        // log.cleanup.policy
	generation       uint64        // incremented at each invalidation
	changed          chan struct{} // gets a non-blocking send at each invalidation
}

const policyConfig = "cleanup.policy"

// isCompacted reports whether a topic is cached as compacted.
func (p *cleanupPolicies) isCompacted(topic string) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.compactedByTopic[topic]
}

// uncachedTopics returns those of topics that are not cached, and the cache's current generation.
func (p *cleanupPolicies) uncachedTopics(topics []string) (out []string, generation uint64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, t := range topics {
		if _, ok := p.compactedByTopic[t]; !ok {
			out = append(out, t)
		}
	}
	return out, p.generation
}

// invalidate removes a topic from the cache. It is called when the topic is created, deleted or reconfigured.
func (p *cleanupPolicies) invalidate(topic string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.compactedByTopic, topic)
	p.noteChange()
}

// noteChange starts a new generation and signals p.changed. The caller must hold p.mu.
func (p *cleanupPolicies) noteChange() {
	p.generation++
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// setDefault sets the policy of topics that have none of their own. If that changes it, the cache is cleared.
func (p *cleanupPolicies) setDefault(policy string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if policy != p.defaultPolicy {
		p.defaultPolicy, p.compactedByTopic = policy, nil
		p.noteChange()
	}
}

// store caches the policies from a DescribeConfigs response, unless there was an invalidation since generation.
func (p *cleanupPolicies) store(generation uint64, described *kmsg.DescribeConfigsResponse) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.generation != generation {
		return
	}
	if p.compactedByTopic == nil {
		p.compactedByTopic = map[string]bool{}
	}
	for i := range described.Resources {
		r := &described.Resources[i]
		if r.ErrorCode != 0 {
			continue
		}
		policy := p.defaultPolicy
		for _, c := range r.Configs {
			if c.Name == policyConfig && c.Value != nil && c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				policy = *c.Value
			}
		}
		p.compactedByTopic[r.ResourceName] = strings.Contains(policy, "compact")
	}
}

// describeUncachedPolicies returns the DescribeConfigs request for the existing topics of req whose policy is not
// cached, or nil if there are none. generation is for [cleanupPolicies.store].
func (e *Engine) describeUncachedPolicies(
	req *kmsg.ProduceRequest,
) (describe *kmsg.DescribeConfigsRequest, generation uint64) {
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
	return e.policies.describeUncached(names)
}

// describeUncached returns the DescribeConfigs request for those of topics that are not cached, or nil if there are
// none. generation is for [cleanupPolicies.store].
func (p *cleanupPolicies) describeUncached(topics []string) (describe *kmsg.DescribeConfigsRequest, generation uint64) {
	names, generation := p.uncachedTopics(topics)
	if len(names) == 0 {
		return nil, generation
	}
	return newDescribeTopicConfigsRequest(names, policyConfig), generation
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
