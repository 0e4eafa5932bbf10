package engine

import (
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// policies remembers which topics are compacted: as in Kafka, they refuse a record without a key.
// What is not known is asked of the data plane once. The zero value knows nothing; safe
// for concurrent use.
type policies struct {
	mu        sync.RWMutex
	topics    map[string]bool // compacted or not
	inherited string          // log.cleanup.policy
	changes   uint64          // how often something was forgotten
	changed   chan struct{}   // signalled then, if there is room
}

const policyConfig = "cleanup.policy"

// compacted tells whether a topic is known to be compacted.
func (p *policies) compacted(topic string) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.topics[topic]
}

// unknown picks the topics of which nothing is known, and says of when that is.
func (p *policies) unknown(topics []string) (out []string, since uint64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, t := range topics {
		if _, ok := p.topics[t]; !ok {
			out = append(out, t)
		}
	}
	return out, p.changes
}

// forget drops what is known of a topic whose configs change, or that comes or goes.
func (p *policies) forget(topic string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.topics, topic)
	p.change()
}

// change counts a change. The caller holds p.mu.
func (p *policies) change() {
	p.changes++
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// inherit sets the policy of topics that have none of their own, and drops what is known.
func (p *policies) inherit(policy string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if policy != p.inherited {
		p.inherited, p.topics = policy, nil
		p.change()
	}
}

// learn takes in what the data plane said, unless something has changed since it was asked.
func (p *policies) learn(since uint64, described *kmsg.DescribeConfigsResponse) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changes != since {
		return
	}
	if p.topics == nil {
		p.topics = map[string]bool{}
	}
	for i := range described.Resources {
		r := &described.Resources[i]
		if r.ErrorCode != 0 {
			continue
		}
		policy := p.inherited
		for _, c := range r.Configs {
			if c.Name == policyConfig && c.Value != nil && c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				policy = *c.Value
			}
		}
		p.topics[r.ResourceName] = strings.Contains(policy, "compact")
	}
}

// askPolicies is the question about the topics of a request that nothing is known of; nil when there are none.
func (e *Engine) askPolicies(req *kmsg.ProduceRequest) (question *kmsg.DescribeConfigsRequest, since uint64) {
	names := make([]string, 0, len(req.Topics))
	for i := range req.Topics {
		name := req.Topics[i].Topic
		if req.Version >= link.FirstProduceByID {
			name, _ = e.topics.name(req.Topics[i].TopicID)
		}
		if _, there := e.topics.id(name); there {
			names = append(names, name)
		}
	}
	return e.policies.question(names)
}

// question asks for the policies of those topics that nothing is known of; it is nil when there are none.
func (p *policies) question(topics []string) (question *kmsg.DescribeConfigsRequest, since uint64) {
	names, since := p.unknown(topics)
	if len(names) == 0 {
		return nil, since
	}
	return describeTopics(names, policyConfig), since
}

// describeTopics builds the request for some configs of topics.
func describeTopics(topics []string, configs ...string) *kmsg.DescribeConfigsRequest {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 4
	for _, name := range topics {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = kmsg.ConfigResourceTypeTopic, name, configs
		req.Resources = append(req.Resources, r)
	}
	return req
}
