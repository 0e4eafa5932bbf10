package acltraffic

import (
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/snapshot/kafkalog"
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

	describedIn, automaticIn kafkalog.Period
}

func creatorsOf(allowed []*kafkalog.Series) map[string]*creator {
	creators := map[string]*creator{}
	for _, s := range allowed {
		if s.Request != "CreateTopics" && s.Operation != acl.Create {
			continue
		}
		if creators[s.Principal] == nil {
			creators[s.Principal] = &creator{}
		}
		creators[s.Principal].add(s)
	}
	return creators
}

func (c *creator) add(s *kafkalog.Series) {
	switch {
	case s.Request != "CreateTopics":
		c.automatic += s.Count
		c.automaticIn.Extend(s.Period)
	case s.Type == acl.Cluster:
		c.onCluster += s.Count
	case s.Operation == acl.DescribeConfigs:
		c.described += s.Count
		c.describedIn.Extend(s.Period)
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

// sendsCreateTopics reports whether automatic creation does not account for all requests, so that the client may read a response.
func (c *creator) sendsCreateTopics() bool {
	const forwardingSeconds = 2
	return c.described > c.automatic || !c.automaticIn.Contains(c.describedIn, forwardingSeconds)
}
