package admin

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// ACLClient creates, lists and deletes ACLs. Each call sends one request. The host of an ACL is sent exactly as given,
// without normalizing it.
//
// Apache Kafka responds to a change before its brokers have applied it. Poll [ACLClient.Describe] before you rely on a
// change.
type ACLClient struct{ requestor kmsg.Requestor }

// ACLs returns a client that sends its requests through requestor, which is a kgo client or one of its brokers.
func ACLs(requestor kmsg.Requestor) ACLClient { return ACLClient{requestor} }

// ACLError is an error code in a response to an ACL request. It wraps the matching error of package kerr.
type ACLError struct {
	Code    int16
	Message *string // nil if the broker sent none
}

func (e *ACLError) Error() string { return responseError(e.Code, e.Message).Error() }

func (e *ACLError) Unwrap() error { return responseError(e.Code, nil) }

// newACLError returns an [ACLError], or nil if code is 0.
func newACLError(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	return &ACLError{code, message}
}

// Create creates ACLs. The refused result has one entry per ACL: nil if it was created, and otherwise an [ACLError].
// Creating an ACL that already exists is not an error. If err is not nil, it is unknown which ACLs were created. Kafka
// accepts at most 10,000 ACLs in a request. The call needs ALTER on the cluster.
func (c ACLClient) Create(ctx context.Context, acls ...acl.Binding) (refused []error, err error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, b := range acls {
		creation := kmsg.NewCreateACLsRequestCreation()
		creation.ResourceType, creation.ResourceName = kmsg.ACLResourceType(b.Type), b.Name
		creation.ResourcePatternType = kmsg.ACLResourcePatternType(b.Kind)
		creation.Principal, creation.Host = b.Principal, b.Host
		creation.Operation = kmsg.ACLOperation(b.Operation)
		creation.PermissionType = kmsg.ACLPermissionType(b.Permission)
		req.Creations = append(req.Creations, creation)
	}
	resp, err := req.RequestWith(ctx, c.requestor)
	if err != nil {
		return nil, err
	}
	if len(resp.Results) != len(acls) {
		return nil, fmt.Errorf("the CreateAcls response has %d results for %d ACLs", len(resp.Results), len(acls))
	}
	refused = make([]error, len(acls))
	for i := range resp.Results {
		refused[i] = newACLError(resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage)
	}
	return refused, nil
}

// Describe returns the ACLs that f selects. If the broker refuses the request, the error is an [ACLError]. The call
// needs DESCRIBE on the cluster.
func (c ACLClient) Describe(ctx context.Context, f acl.Filter) ([]acl.Binding, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourceName = kmsg.ACLResourceType(f.Type), f.Name
	req.ResourcePatternType = kmsg.ACLResourcePatternType(f.Kind)
	req.Principal, req.Host = f.Principal, f.Host
	req.Operation, req.PermissionType = kmsg.ACLOperation(f.Operation), kmsg.ACLPermissionType(f.Permission)
	resp, err := req.RequestWith(ctx, c.requestor)
	if err != nil {
		return nil, err
	}
	if err := newACLError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	var bindings []acl.Binding
	for _, resource := range resp.Resources {
		pattern := toPattern(resp.Version, resource.ResourceType, resource.ResourceName, resource.ResourcePatternType)
		for _, entry := range resource.ACLs {
			bindings = append(bindings, acl.Binding{
				Pattern: pattern, Principal: entry.Principal, Host: entry.Host,
				Operation: acl.Operation(entry.Operation), Permission: acl.Permission(entry.PermissionType),
			})
		}
	}
	return bindings, nil
}

// Delete deletes the ACLs that any of the filters selects, and returns them. If the broker refuses some filters or
// ACLs, Delete returns the ACLs that were deleted, together with an [ACLError] for the first refusal. The call needs
// ALTER on the cluster.
func (c ACLClient) Delete(ctx context.Context, filters ...acl.Filter) (deleted []acl.Binding, err error) {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, f := range filters {
		filter := kmsg.NewDeleteACLsRequestFilter()
		filter.ResourceType, filter.ResourceName = kmsg.ACLResourceType(f.Type), f.Name
		filter.ResourcePatternType = kmsg.ACLResourcePatternType(f.Kind)
		filter.Principal, filter.Host = f.Principal, f.Host
		filter.Operation, filter.PermissionType = kmsg.ACLOperation(f.Operation), kmsg.ACLPermissionType(f.Permission)
		req.Filters = append(req.Filters, filter)
	}
	resp, err := req.RequestWith(ctx, c.requestor)
	if err != nil {
		return nil, err
	}
	if len(resp.Results) != len(filters) {
		return nil, fmt.Errorf("the DeleteAcls response has %d results for %d filters", len(resp.Results), len(filters))
	}
	for _, result := range resp.Results {
		err = cmp.Or(err, newACLError(result.ErrorCode, result.ErrorMessage)) // keeps the first error
		for i := range result.MatchingACLs {
			match := &result.MatchingACLs[i]
			err = cmp.Or(err, newACLError(match.ErrorCode, match.ErrorMessage))
			if match.ErrorCode == 0 {
				deleted = append(deleted, acl.Binding{
					Pattern: toPattern(resp.Version, match.ResourceType, match.ResourceName,
						match.ResourcePatternType),
					Principal: match.Principal, Host: match.Host,
					Operation: acl.Operation(match.Operation), Permission: acl.Permission(match.PermissionType),
				})
			}
		}
	}
	return deleted, err
}

// toPattern converts the resource fields of a response to a pattern. Version 0, from before Kafka 2.0, has only literal
// patterns.
func toPattern(
	version int16, resourceType kmsg.ACLResourceType, name string, kind kmsg.ACLResourcePatternType,
) acl.Pattern {
	if version == 0 {
		kind = kmsg.ACLResourcePatternTypeLiteral
	}
	return acl.Pattern{Type: acl.ResourceType(resourceType), Name: name, Kind: acl.PatternType(kind)}
}

// DescribeACLs returns all ACLs of the cluster. See [ACLs] for filters and changes.
func (c *Client) DescribeACLs(ctx context.Context) ([]acl.Binding, error) {
	return ACLs(c.cl).Describe(ctx, acl.AnyFilter())
}
