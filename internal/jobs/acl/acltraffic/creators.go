package acltraffic

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// creator is what the logs show of the topics that one principal creates.
//
// If CREATE is allowed on the cluster, Kafka does not check it on the topics. The controller still names each topic, in a check of
// DESCRIBE_CONFIGS, but logs no denial of that. A broker that creates a topic automatically sends CreateTopics in the client's name.
type creator struct {
	topics       []string
	onCluster    int  // CreateTopics requests that the cluster resource allowed
	described    int  // checks of DESCRIBE_CONFIGS
	isRestricted bool // it may have been denied that on other topics
	automatic    int  // checks by a broker before it creates topics

	describedIn, automaticIn kafkalog.Periods
	lookups                  []*kafkalog.Series // of topics in Metadata

	sendsCreateTopics bool // itself, and so may read a response
}

func creatorsOf(allowed []*kafkalog.Series) map[string]*creator {
	creators := map[string]*creator{}
	for _, s := range allowed {
		if creators[s.Principal] == nil {
			creators[s.Principal] = &creator{}
		}
		creators[s.Principal].add(s)
	}
	for _, c := range creators {
		c.sendsCreateTopics = !c.isAutomatic()
	}
	return creators
}

func (c *creator) add(s *kafkalog.Series) {
	switch {
	case s.Request == "Metadata" && s.Operation == acl.Describe:
		c.lookups = append(c.lookups, s)
	case s.Request != "CreateTopics" && s.Operation == acl.Create:
		c.automatic += s.Count
		c.automaticIn = append(c.automaticIn, s.Periods...)
	case s.Request != "CreateTopics":
	case s.Type == acl.Cluster:
		c.onCluster += s.Count
	case s.Operation == acl.DescribeConfigs:
		c.described += s.Count
		c.describedIn = append(c.describedIn, s.Periods...)
		c.isRestricted = c.isRestricted || !isUnrestricted(&s.Decision)
		for check := range s.Checks() {
			c.topics = append(c.topics, check.Name)
		}
	}
}

// allTopics returns the created topics, or nil if the logs may lack some.
func (c *creator) allTopics() []string {
	if c.isRestricted || c.described < c.onCluster {
		return nil
	}
	return c.topics
}

// isAutomatic reports whether automatic creation accounts for all topics, by their number, times and names.
func (c *creator) isAutomatic() bool {
	const forwardingSeconds = 2
	if c.described > c.automatic || !c.automaticIn.Cover(c.describedIn, forwardingSeconds) {
		return false
	}
	for _, topic := range c.topics {
		if !slices.ContainsFunc(c.lookups, func(s *kafkalog.Series) bool { return s.Has(topic) }) {
			return false
		}
	}
	return true
}
