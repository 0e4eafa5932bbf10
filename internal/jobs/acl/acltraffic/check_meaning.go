package acltraffic

import (
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
)

// meaning is what Kafka does if a logged check fails. With the zero value, it refuses the request.
type meaning struct {
	filters   bool          // it leaves something out of the response
	mayFilter bool          // it filters if the request is for all topics, and else refuses; the log shows both alike
	quiet     bool          // with mayFilter: it logs a filtered topic only at TRACE
	covered   bool          // it tries a check that other entries of the client imply
	onTopics  acl.Operation // it tries this on each topic of the request. If the check succeeds, the log does not name them
	anyTopic  bool          // since Kafka 2.8, it tries WRITE on any topic
	onCluster acl.Operation // this on the cluster is enough instead
}

// meaningOf looks a logged check up in package aclneeds. A log does not say which of an API's rows a request was, and old
// releases name no API at all. If the possible rows disagree, no fallback counts.
func meaningOf(api string, p aclneeds.Permission, k aclneeds.Kafka) meaning {
	var possible []meaning
	quiet := false
	for _, row := range aclneeds.Requests() {
		if api != "" && !strings.EqualFold(row.API, api) {
			continue
		}
		i := slices.IndexFunc(row.Checks, func(c aclneeds.Check) bool { return c.Permission == p || c.Or != nil && c.Or.Permission == p })
		if i < 0 {
			continue
		}
		if check := row.Checks[i]; check.Permission == p {
			possible = append(possible, meaningOfCheck(check, k))
			quiet = quiet || check.Denial == aclneeds.FiltersQuietly
		} else {
			possible = append(possible, meaningOfAlternative(check))
		}
	}
	possible = slices.Compact(possible)
	if len(possible) == 1 {
		return possible[0]
	}
	filters := func(m meaning) bool { return m.filters }
	return meaning{mayFilter: slices.ContainsFunc(possible, filters), quiet: quiet}
}

func meaningOfCheck(c aclneeds.Check, k aclneeds.Kafka) meaning {
	m := meaning{filters: c.Denial != aclneeds.Refuses}
	if !c.Or.In(k) {
		return m
	}
	resource := acl.ResourceType(c.Or.Resource)
	m.anyTopic = resource == acl.Topic
	if resource == acl.Cluster {
		m.onCluster = acl.Operation(c.Or.Operation)
	}
	return m
}

// meaningOfAlternative is for a log that shows the alternative of c. Without that permission, c decides.
func meaningOfAlternative(c aclneeds.Check) meaning {
	switch {
	case c.Denial != aclneeds.Refuses:
		return meaning{filters: true}
	case c.Permission == aclneeds.Of(acl.Describe, acl.Topic): // implied on the topics that the client reads
		return meaning{covered: true}
	case acl.ResourceType(c.Resource) == acl.Topic:
		return meaning{onTopics: acl.Operation(c.Operation)}
	}
	return meaning{}
}
