package api

import (
	"context"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
)

// deleteACLs deletes the ACLs that match the filters. An ACL that matches two filters is reported for both.
//
// Versions: 1-3.
// Needs: ALTER on CLUSTER.
// Differs from Kafka: nothing known.
func deleteACLs(ctx context.Context, c *call, req *kmsg.DeleteACLsRequest) (*kmsg.DeleteACLsResponse, error) {
	results := make([]kmsg.DeleteACLsResponseResult, len(req.Filters))
	newResponse := func() *kmsg.DeleteACLsResponse {
		resp := kmsg.NewPtrDeleteACLsResponse()
		resp.Results = results
		return resp
	}
	refuseAll := func(err *kerr.Error, message string) (*kmsg.DeleteACLsResponse, error) {
		for i := range results {
			results[i] = kmsg.NewDeleteACLsResponseResult()
			results[i].ErrorCode, results[i].ErrorMessage = err.Code, &message
		}
		return newResponse(), nil
	}
	if c.server.opts.Authorizer == nil {
		return refuseAll(kerr.SecurityDisabled, noAuthorizerMessage)
	}
	for i := range req.Filters {
		f := &req.Filters[i]
		if hasUnknownCode(int8(f.ResourceType), int8(f.ResourcePatternType),
			int8(f.Operation), int8(f.PermissionType)) {
			return nil, errUnknownACLCode
		}
	}
	if !c.isAuthorized(acl.Alter, acl.Cluster, acl.ClusterName) {
		return nil, clusterAuthorizationError()
	}
	deleted := map[acl.Binding]bool{}
	err := c.server.opts.Metadata.Update(ctx, func(*metadata.Image) ([]metadata.Record, error) {
		clear(deleted)
		var records []metadata.Record
		for i := range req.Filters {
			results[i] = c.matchDeleteFilter(&req.Filters[i], func(binding acl.Binding) {
				if !deleted[binding] {
					deleted[binding] = true
					records = append(records, metadata.RemoveACL{Binding: binding})
				}
			})
		}
		if len(records) > maxACLsPerRequest {
			return nil, kerr.PolicyViolation
		}
		return records, nil
	})
	if err == kerr.PolicyViolation { //nolint:errorlint // the Update callback above returns this error unwrapped, so == finds it
		return refuseAll(kerr.InvalidRequest, "Cannot remove more than 10000 acls in a single delete operation.")
	}
	if err != nil {
		return nil, err
	}
	if len(deleted) > 0 {
		c.server.opts.Log.Info("deleted ACLs", slog.Int("acls", len(deleted)), slog.String("principal", c.principal()))
	}
	return newResponse(), nil
}

// matchDeleteFilter returns the result for one DeleteAcls filter, which lists the matching ACLs, and calls remove for
// each of them. A filter with an unknown code gets INVALID_REQUEST instead.
func (c *call) matchDeleteFilter(
	reqFilter *kmsg.DeleteACLsRequestFilter, remove func(acl.Binding),
) kmsg.DeleteACLsResponseResult {
	result := kmsg.NewDeleteACLsResponseResult()
	filter := acl.Filter{
		Type: acl.ResourceType(reqFilter.ResourceType), Name: reqFilter.ResourceName,
		Kind:      acl.PatternType(reqFilter.ResourcePatternType),
		Principal: reqFilter.Principal, Host: reqFilter.Host, Operation: acl.Operation(reqFilter.Operation),
		Permission: acl.Permission(reqFilter.PermissionType),
	}
	// String returns this name for a code that Kafka does not define.
	const unknownCodeName = "UNKNOWN"
	switch {
	case filter.Type.String() == unknownCodeName, filter.Kind.String() == unknownCodeName:
		result.ErrorCode, result.ErrorMessage = kerr.InvalidRequest.Code, nonEmpty("Unknown patternFilter.")
		return result
	case filter.Operation.String() == unknownCodeName, filter.Permission.String() == unknownCodeName:
		result.ErrorCode, result.ErrorMessage = kerr.InvalidRequest.Code, nonEmpty("Unknown entryFilter.")
		return result
	}
	for _, binding := range c.server.opts.Authorizer.Index.Select(filter) {
		match := kmsg.NewDeleteACLsResponseResultMatchingACL()
		match.ResourceType = kmsg.ACLResourceType(binding.Type)
		match.ResourceName = binding.Name
		match.ResourcePatternType = kmsg.ACLResourcePatternType(binding.Kind)
		match.Principal = binding.Principal
		match.Host = binding.Host
		match.Operation = kmsg.ACLOperation(binding.Operation)
		match.PermissionType = kmsg.ACLPermissionType(binding.Permission)
		result.MatchingACLs = append(result.MatchingACLs, match)
		remove(binding)
	}
	return result
}
