package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// initProducerID gives a producer its id and epoch.
//
// Versions: 0-5.
// Needs: WRITE on TRANSACTIONAL_ID; without one, IDEMPOTENT_WRITE on CLUSTER or WRITE on any TOPIC.
// Differs from Kafka: nothing known.
func initProducerID() forwardHooks[*kmsg.InitProducerIDRequest, *kmsg.InitProducerIDResponse] {
	return forwardHooks[*kmsg.InitProducerIDRequest, *kmsg.InitProducerIDResponse]{
		authorize: func(c *call, req *kmsg.InitProducerIDRequest) bool {
			if req.TransactionalID != nil {
				return c.authorize(req, permission{acl.Write, acl.TransactionalID, "TransactionalID"})
			}
			if c.isAuthorizedQuietly(acl.IdempotentWrite, acl.Cluster, acl.ClusterName) ||
				c.server.opts.Authorizer.AuthorizeByType(c.principal(), c.conn.Remote().Addr(), acl.Write, acl.Topic) {
				return true
			}
			c.respondUnauthorized(req, acl.Cluster)
			return false
		},
	}
}
