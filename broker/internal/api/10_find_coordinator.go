package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Coordinator types of FindCoordinator.
const (
	coordinatorGroup       = 0
	coordinatorTransaction = 1
	coordinatorShare       = 2
)

// findCoordinator returns the coordinator of a group or transactional ID.
//
// Versions: 0-6.
// Needs: DESCRIBE on GROUP or TRANSACTIONAL_ID; CLUSTER_ACTION on CLUSTER for a share group's key.
// Differs from Kafka: nothing known.
func findCoordinator() forwardHooks[*kmsg.FindCoordinatorRequest, *kmsg.FindCoordinatorResponse] {
	const firstVersionWithShareGroups = 6
	return forwardHooks[*kmsg.FindCoordinatorRequest, *kmsg.FindCoordinatorResponse]{
		authorize: func(c *call, req *kmsg.FindCoordinatorRequest) bool {
			required := permission{acl.Describe, acl.Group, ""}
			switch req.CoordinatorType {
			case coordinatorGroup:
			case coordinatorTransaction:
				required.resourceType = acl.TransactionalID
			case coordinatorShare:
				if req.Version >= firstVersionWithShareGroups {
					return c.authorize(req, clusterPermission(acl.ClusterAction))
				}
				message := ""
				if req.Version < firstBatchedFindCoordinatorVersion {
					message = malformedRequestMessage
				}
				c.respondError(req, kerr.InvalidRequest, message)
				return false
			default: // An unknown coordinator type is refused before authorization.
				c.respondError(req, kerr.InvalidRequest, malformedRequestMessage)
				return false
			}
			required.field = "CoordinatorKeys"
			if req.Version < firstBatchedFindCoordinatorVersion {
				required.field = "CoordinatorKey"
			}
			return c.authorize(req, required)
		},
		after: func(c *call, _ *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) {
			c.setCoordinatorAddresses(resp)
		},
	}
}

// firstBatchedFindCoordinatorVersion is the first FindCoordinator version in which a request can have several keys.
const firstBatchedFindCoordinatorVersion = 4

// setCoordinatorAddresses fills in the advertised address of each coordinator in resp.
func (c *call) setCoordinatorAddresses(resp *kmsg.FindCoordinatorResponse) {
	brokers := c.brokerView()
	if c.header.Version < firstBatchedFindCoordinatorVersion {
		brokers.setCoordinatorAddress(&resp.ErrorCode, &resp.ErrorMessage, &resp.NodeID, &resp.Host, &resp.Port)
		if resp.ErrorCode == 0 {
			resp.ErrorMessage = nonEmpty("NONE")
		}
	}
	for i := range resp.Coordinators {
		coordinator := &resp.Coordinators[i]
		brokers.setCoordinatorAddress(&coordinator.ErrorCode, &coordinator.ErrorMessage, &coordinator.NodeID,
			&coordinator.Host, &coordinator.Port)
		if coordinator.ErrorMessage == nil {
			coordinator.ErrorMessage = new(string)
		}
	}
}

// setCoordinatorAddress sets host and port to the advertised address of the coordinator node. If code is 0 but the
// client cannot reach that node, it sets COORDINATOR_NOT_AVAILABLE. After any error, it sets node and port to -1 and
// host to "".
func (v brokerView) setCoordinatorAddress(code *int16, message **string, node *int32, host *string, port *int32) {
	broker, ok := v.findLive(*node)
	if *code == 0 && !ok {
		*code, *message = kerr.CoordinatorNotAvailable.Code, nonEmpty(kerr.CoordinatorNotAvailable.Description)
	}
	if *code != 0 {
		*node, *host, *port = noNode, "", noNode
		return
	}
	*node, *host, *port = broker.id, broker.endpoint.Host, broker.endpoint.Port
}
