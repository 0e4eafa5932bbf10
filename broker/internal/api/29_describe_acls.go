package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// describeACLs lists ACLs.
//
// Versions: 1-3.
// Needs: DESCRIBE on CLUSTER.
// Differs from Kafka: nothing known.
func describeACLs(_ context.Context, c *call, req *kmsg.DescribeACLsRequest) (*kmsg.DescribeACLsResponse, error) {
	resp := kmsg.NewPtrDescribeACLsResponse()
	if c.server.opts.Authorizer == nil {
		resp.ErrorCode = kerr.SecurityDisabled.Code
		resp.ErrorMessage = nonEmpty("No Authorizer is configured on the broker")
		return resp, nil
	}
	filter := acl.Filter{
		Type: acl.ResourceType(req.ResourceType), Name: req.ResourceName,
		Kind:      acl.PatternType(req.ResourcePatternType),
		Principal: req.Principal, Host: req.Host, Operation: acl.Operation(req.Operation),
		Permission: acl.Permission(req.PermissionType),
	}
	if hasUnknownCode(int8(req.ResourceType), int8(req.ResourcePatternType),
		int8(req.Operation), int8(req.PermissionType)) {
		return nil, errUnknownACLCode
	}
	if !c.isAuthorized(acl.Describe, acl.Cluster, acl.ClusterName) {
		return nil, clusterAuthorizationError()
	}
	resp.ErrorMessage = new(string)
	resourceIndex := map[acl.Pattern]int{}
	for _, binding := range c.server.opts.Authorizer.Index.Select(filter) {
		i, ok := resourceIndex[binding.Pattern]
		if !ok {
			i = len(resp.Resources)
			resourceIndex[binding.Pattern] = i
			r := kmsg.NewDescribeACLsResponseResource()
			r.ResourceType = kmsg.ACLResourceType(binding.Type)
			r.ResourceName = binding.Name
			r.ResourcePatternType = kmsg.ACLResourcePatternType(binding.Kind)
			resp.Resources = append(resp.Resources, r)
		}
		a := kmsg.NewDescribeACLsResponseResourceACL()
		a.Principal = binding.Principal
		a.Host = binding.Host
		a.Operation = kmsg.ACLOperation(binding.Operation)
		a.PermissionType = kmsg.ACLPermissionType(binding.Permission)
		resp.Resources[i].ACLs = append(resp.Resources[i].ACLs, a)
	}
	return resp, nil
}

// errUnknownACLCode is the error for an ACL request with the code 0 (UNKNOWN) in a field. Kafka cannot parse such a
// request, so the connection is closed.
var errUnknownACLCode = &unknownACLCodeError{}

type unknownACLCodeError struct{}

func (*unknownACLCodeError) Error() string { return "an ACL field has the code 0 (UNKNOWN)" }

// hasUnknownCode reports whether any of the enum fields of an ACL has the code 0, which means UNKNOWN.
func hasUnknownCode(codes ...int8) bool { return slices.Contains(codes, 0) }
