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
	isAutomatic  bool // a broker has created topics for it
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
		c.isAutomatic = true
	case s.Type == acl.Cluster:
		c.onCluster += s.Count
	case s.Operation == acl.DescribeConfigs:
		c.described += s.Count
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

// sendsCreateTopics reports whether the requests are known to be the client's own, so that it may read their responses.
func (c *creator) sendsCreateTopics() bool { return !c.isAutomatic }
