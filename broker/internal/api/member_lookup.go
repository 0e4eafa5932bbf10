package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// When a group member subscribes with a regular expression, a remote engine receives only the list of matching topics,
// so only this broker knows the expression. The expression is lost when the broker restarts or the group moves here
// from another coordinator. A member sends its expression only once, and would then keep the same topics forever,
// despite later changes of topics or ACLs. The broker therefore looks up any unknown member that is not joining, and
// forces a rejoin if the member subscribes by a regular expression.

// lookUpUnknownMember returns true if the heartbeat can proceed now. If the engine is remote and the heartbeat is from
// an existing member that this broker has not seen, the function returns false and describes the group asynchronously.
// A member that subscribes by a regular expression then gets FENCED_MEMBER_EPOCH. For any other member, the heartbeat
// is handled again.
func (c *call) lookUpUnknownMember(req *kmsg.ConsumerGroupHeartbeatRequest) bool {
	s := c.server
	// No lookup is needed for a member that is joining (epoch 0), is leaving (below 0) or sends its expression.
	skipLookup := req.MemberEpoch <= 0 || req.SubscribedTopicRegex != nil
	if c.memberLookedUp || skipLookup || !s.opts.Engine.IsRemote() ||
		s.memberHosts.host(req.Group, req.MemberID) != "" {
		return true
	}
	c.memberLookedUp = true
	client := c.engineClient()
	if client == nil {
		return false // the connection is closed
	}
	engineReq := kmsg.NewPtrConsumerGroupDescribeRequest()
	engineReq.Version = 1
	engineReq.Groups = []string{req.Group}
	client.Do(engineReq, func(resp kmsg.Response, err error) {
		defer c.recoverPanic()
		switch {
		case errors.Is(err, link.ErrUnavailable), errors.Is(err, link.ErrClosed):
			c.handleError(req, err)
		case err == nil && kerr.IsRetriable(describeError(resp)):
			// The heartbeat could succeed a moment later, and the member would then never be looked up again.
			c.handleError(req, describeError(resp))
		case err == nil && subscribesByRegex(resp, req.MemberID):
			c.respondError(req, kerr.FencedMemberEpoch, "")
		default:
			c.continueOnWorker(func() { c.api.handle(c, req) })
		}
	})
	return false
}

// describeError returns the error of the described group, or nil.
func describeError(described kmsg.Response) error {
	resp, _ := described.(*kmsg.ConsumerGroupDescribeResponse)
	if len(resp.Groups) == 0 {
		return nil
	}
	return kerr.ErrorForCode(resp.Groups[0].ErrorCode)
}

// subscribesByRegex reports whether a member of the described group subscribes by a regular expression. Kafka returns
// the expression. With brokerlab's engine, such a member is recognized by having no subscribed topic names.
func subscribesByRegex(described kmsg.Response, member string) bool {
	resp, _ := described.(*kmsg.ConsumerGroupDescribeResponse)
	for i := range resp.Groups {
		for j := range resp.Groups[i].Members {
			if m := &resp.Groups[i].Members[j]; m.MemberID == member {
				return m.SubscribedTopicRegex != nil && *m.SubscribedTopicRegex != "" || len(m.SubscribedTopics) == 0
			}
		}
	}
	return false
}
