package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// DescribeACLs returns all ACLs of the cluster, with hosts as they are stored. It needs DESCRIBE on the cluster.
func (c *Client) DescribeACLs(ctx context.Context) ([]acl.Binding, error) {
	resp, err := DescribeACLsRequest(nil).RequestWith(ctx, c.cl)
	if err != nil {
		return nil, err
	}
	if err := errorOf(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	return DescribedACLs(resp), nil
}

// DescribeACLsRequest builds the request for the ACLs of one resource pattern, or for all ACLs if resource is nil.
func DescribeACLsRequest(resource *acl.Pattern) *kmsg.DescribeACLsRequest {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	if resource != nil {
		req.ResourceType, req.ResourceName = kmsg.ACLResourceType(resource.Type), &resource.Name
		req.ResourcePatternType = kmsg.ACLResourcePatternType(resource.Kind)
	}
	return req
}

// DescribedACLs returns the ACLs of a response. It does not check the error code.
func DescribedACLs(resp *kmsg.DescribeACLsResponse) []acl.Binding {
	var all []acl.Binding
	for _, r := range resp.Resources {
		p := acl.Pattern{Type: acl.ResourceType(r.ResourceType), Name: r.ResourceName, Kind: acl.PatternType(r.ResourcePatternType)}
		if resp.Version == 0 { // before Kafka 2.0 every pattern is literal
			p.Kind = acl.Literal
		}
		for _, e := range r.ACLs {
			all = append(all, acl.Binding{
				Pattern: p, Principal: e.Principal, Host: e.Host,
				Operation: acl.Operation(e.Operation), Permission: acl.Permission(e.PermissionType),
			})
		}
	}
	return all
}
