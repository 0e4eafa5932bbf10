package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Endpoint types of DescribeCluster.
const (
	endpointBrokers     = 1
	endpointControllers = 2
)

// describeCluster returns the brokers and the cluster ID.
//
// Versions: 0-2.
// Needs: nothing; DESCRIBE on CLUSTER for the authorized operations.
// Differs from Kafka: nothing known.
func describeCluster(
	_ context.Context, c *call, req *kmsg.DescribeClusterRequest,
) (*kmsg.DescribeClusterResponse, error) {
	resp := kmsg.NewPtrDescribeClusterResponse()
	endpointType := int8(endpointBrokers)
	if req.Version >= 1 {
		endpointType = req.EndpointType
	}
	resp.EndpointType = endpointType
	switch endpointType {
	case endpointBrokers:
	case endpointControllers:
		resp.ErrorCode = kerr.MismatchedEndpointType.Code
		resp.ErrorMessage = nonEmpty("The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER")
		return resp, nil
	default:
		resp.ErrorCode = kerr.UnsupportedEndpointType.Code
		resp.ErrorMessage = nonEmpty(fmt.Sprintf("Unsupported endpoint type %d", endpointType))
		return resp, nil
	}
	brokers := c.brokerView()
	for _, broker := range brokers.withListener {
		if broker.fenced && !req.IncludeFencedBrokers {
			continue
		}
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID = broker.id
		b.Host = broker.endpoint.Host
		b.Port = broker.endpoint.Port
		b.Rack = broker.rack
		b.IsFenced = broker.fenced
		resp.Brokers = append(resp.Brokers, b)
	}
	resp.ClusterID, resp.ControllerID = c.server.opts.ClusterID, brokers.controller()
	resp.ClusterAuthorizedOperations = c.authorizedClusterOperations(req.IncludeClusterAuthorizedOperations)
	return resp, nil
}
