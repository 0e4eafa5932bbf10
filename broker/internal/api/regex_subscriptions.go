package api

import (
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// regexSubscriptions tracks the members of consumer groups that subscribe by a regular expression. Kafka's coordinator
// assigns only the matching topics that a member may describe, but the engine knows neither the ACLs nor the hidden
// topics. The broker therefore replaces the expression with one that lists exactly the allowed topics, and sends a new
// one when topics or ACLs change. It is safe for concurrent use.
type regexSubscriptions struct {
	mu             sync.Mutex
	members        map[string]*regexSubscription // keyed by memberKey
	sizeAfterSweep int                           // number of entries after expired ones were last removed
}

// regexSubscription holds the subscription of one member.
type regexSubscription struct {
	pattern   *regexp.Regexp  // the member's expression, anchored to match whole names
	sentRegex string          // the expression that the engine has
	inputs    expansionInputs // the inputs from which sentRegex was computed
	lastSeen  time.Time

	// The member's last rebalance timeout and owned partitions. The member sends them only when they change, but the
	// engine needs them with every new subscription.
	rebalanceTimeoutMillis int32
	owned                  []kmsg.ConsumerGroupHeartbeatRequestTopic
}

// expansionInputs holds the values that determine which topics a member's expression expands to.
type expansionInputs struct {
	topicChanges, aclChanges uint64
	principal                string
	address                  netip.Addr
}

const (
	// memberExpiry is the minimum time for which a group member's subscription and host are kept after its last
	// heartbeat.
	memberExpiry = 10 * time.Minute
	// matchNothing is a regular expression that matches no topic name.
	matchNothing = `[^\x00-\x{10FFFF}]`
)

// memberKey returns the key of the heartbeat's sender in [regexSubscriptions]: the group and member IDs, separated by a
// NUL byte.
func memberKey(req *kmsg.ConsumerGroupHeartbeatRequest) string {
	return req.Group + "\x00" + req.MemberID
}

// find returns a member's subscription, or nil if it has none.
func (s *regexSubscriptions) find(key string) *regexSubscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.members[key]
}

// store replaces a member's subscription, or deletes it if subscription is nil. Once the map is large, it also removes
// expired entries each time the map has doubled in size.
func (s *regexSubscriptions) store(key string, subscription *regexSubscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if subscription == nil {
		delete(s.members, key)
		return
	}
	if s.members == nil {
		s.members = map[string]*regexSubscription{}
	}
	s.members[key] = subscription
	const minSweepSize = 1000
	if len(s.members) > 2*max(s.sizeAfterSweep, minSweepSize) {
		maps.DeleteFunc(s.members, func(_ string, subscription *regexSubscription) bool {
			return time.Since(subscription.lastSeen) > memberExpiry
		})
		s.sizeAfterSweep = len(s.members)
	}
}

// expandRegex replaces a member's regular expression in req with an expression that lists the matching topics that the
// member may describe. A member sends its expression only once, so if the list has changed since, expandRegex adds the
// new list to a heartbeat that has no expression. The new state is kept in c.pendingSubscription until the engine
// accepts the heartbeat.
func (c *call) expandRegex(req *kmsg.ConsumerGroupHeartbeatRequest) {
	authorizer := c.server.opts.Authorizer
	if authorizer == nil && !c.server.opts.Engine.IsRemote() {
		return // there are no ACLs and no hidden topics
	}
	if req.MemberEpoch < 0 {
		return // the member is leaving
	}
	previous := c.server.subscriptions.find(memberKey(req))
	next := regexSubscription{lastSeen: time.Now()}
	regex := req.SubscribedTopicRegex
	switch {
	case regex != nil && *regex == "", regex == nil && previous == nil:
		return
	case regex != nil:
		pattern, err := regexp.Compile("^(?:" + *regex + ")$")
		if err != nil {
			return // the engine's request validation reports the error
		}
		next.pattern = pattern
	default:
		next.pattern = previous.pattern
		next.sentRegex = previous.sentRegex
		next.inputs = previous.inputs
	}
	// A timeout of -1 and nil partitions mean that they are unchanged since the previous heartbeat.
	next.rebalanceTimeoutMillis, next.owned = req.RebalanceTimeoutMillis, req.Topics
	if previous != nil && next.rebalanceTimeoutMillis == -1 {
		next.rebalanceTimeoutMillis = previous.rebalanceTimeoutMillis
	}
	if previous != nil && next.owned == nil {
		next.owned = previous.owned
	}
	inputs := expansionInputs{
		topicChanges: c.server.opts.Engine.TopicChanges(), principal: c.principal(), address: c.conn.Remote().Addr(),
	}
	if authorizer != nil {
		inputs.aclChanges = authorizer.Index.Changes()
	}
	// Expand the expression if it is new, or if the topics, the ACLs or the client have changed.
	if regex != nil || inputs != next.inputs {
		next.inputs = inputs
		expanded := c.authorizedTopicsRegex(next.pattern)
		if regex != nil || expanded != next.sentRegex {
			req.SubscribedTopicRegex = &expanded
			req.RebalanceTimeoutMillis = next.rebalanceTimeoutMillis
			req.Topics = next.owned
		}
		next.sentRegex = expanded
	}
	c.pendingSubscription = &next
}

// authorizedTopicsRegex returns a regular expression that lists the topics that match pattern and that the client may
// describe.
func (c *call) authorizedTopicsRegex(pattern *regexp.Regexp) string {
	names := slices.DeleteFunc(c.server.opts.Engine.TopicNames(), func(name string) bool {
		return !pattern.MatchString(name) || !c.isAuthorizedQuietly(acl.Describe, acl.Topic, name)
	})
	if len(names) == 0 {
		return matchNothing
	}
	slices.Sort(names)
	for i := range names {
		names[i] = regexp.QuoteMeta(names[i])
	}
	return strings.Join(names, "|")
}

// commitSubscription stores the member's new subscription if the engine has accepted the heartbeat. It deletes the
// subscription of a member that is leaving or has no regular expression.
func (c *call) commitSubscription(req *kmsg.ConsumerGroupHeartbeatRequest, resp *kmsg.ConsumerGroupHeartbeatResponse) {
	switch {
	case c.server.opts.Authorizer == nil && !c.server.opts.Engine.IsRemote():
	case resp.ErrorCode == 0 || req.MemberEpoch < 0:
		c.server.subscriptions.store(memberKey(req), c.pendingSubscription)
	// After an error, the stored subscription stays. Either the subscription is still valid, or the member will rejoin
	// and send a new one.
	default:
	}
}
