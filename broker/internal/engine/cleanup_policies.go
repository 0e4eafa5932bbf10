package engine

import (
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// cleanupPolicies caches which topics have the cleanup policy "compact", because such topics reject records without a
// key, as in Kafka. Callers request the policy of an uncached topic from kfake and store the result here. The zero
// value is an empty cache. It is safe for concurrent use.
type cleanupPolicies struct {
	mu               sync.RWMutex
	compactedByTopic map[string]bool
	defaultPolicy    string        // the broker's log.cleanup.policy, which applies to topics that set no policy
	generation       uint64        // incremented at each invalidation, so that store can discard an outdated response
	changed          chan struct{} // signalled without blocking at each invalidation, to wake the retention goroutine
}

const policyConfig = "cleanup.policy"

// isCompacted reports whether a topic is cached as compacted.
func (p *cleanupPolicies) isCompacted(topic string) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.compactedByTopic[topic]
}

// uncachedTopics returns the given topics whose policy is not cached, and the cache's current generation.
func (p *cleanupPolicies) uncachedTopics(topics []string) (uncached []string, generation uint64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, t := range topics {
		if _, ok := p.compactedByTopic[t]; !ok {
			uncached = append(uncached, t)
		}
	}
	return uncached, p.generation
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

// setDefault sets the policy of topics that have none of their own. If the default changes, the cache is cleared.
func (p *cleanupPolicies) setDefault(policy string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if policy != p.defaultPolicy {
		p.defaultPolicy, p.compactedByTopic = policy, nil
		p.noteChange()
	}
}

// store caches the policies from a DescribeConfigs response. generation is the cache's generation when the request was
// built. If there has been an invalidation since then, the response may be outdated and is ignored.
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

// requestForUncachedPolicies returns a DescribeConfigs request for the existing topics of req whose cleanup policy is
// not cached, or nil if there are none. The caller passes generation to [cleanupPolicies.store] with the response.
func (e *Engine) requestForUncachedPolicies(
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
	return e.policies.requestForUncached(names)
}

// requestForUncached returns a DescribeConfigs request for the given topics whose cleanup policy is not cached, or nil
// if there are none. The caller passes generation to [cleanupPolicies.store] with the response.
func (p *cleanupPolicies) requestForUncached(
	topics []string,
) (describe *kmsg.DescribeConfigsRequest, generation uint64) {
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
