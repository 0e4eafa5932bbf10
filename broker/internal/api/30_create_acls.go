package api

import (
	"context"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// noAuthorizerMessage is the error message for a change of ACLs on a broker without an authorizer.
const noAuthorizerMessage = "No Authorizer is configured."

// maxACLsPerRequest is how many ACLs one request may add or remove (Kafka's QuorumController.MAX_RECORDS_PER_USER_OP).
const maxACLsPerRequest = 10_000

// createACLs creates ACLs. A refused entry does not affect the others.
//
// Versions: 1-3.
// Needs: ALTER on CLUSTER.
// Differs from Kafka: ANY and MATCH are refused per entry, where Kafka fails the whole request with
// UNKNOWN_SERVER_ERROR.
func createACLs(ctx context.Context, c *call, req *kmsg.CreateACLsRequest) (*kmsg.CreateACLsResponse, error) {
	if c.server.opts.Authorizer == nil {
		return newCreateACLsResponse(req, func(r *kmsg.CreateACLsResponseResult, _ int) {
			r.ErrorCode, r.ErrorMessage = kerr.SecurityDisabled.Code, nonEmpty(noAuthorizerMessage)
		}), nil
	}
	bindings := make([]acl.Binding, len(req.Creations))
	for i := range req.Creations {
		creation := &req.Creations[i]
		if hasUnknownCode(int8(creation.ResourceType), int8(creation.ResourcePatternType),
			int8(creation.Operation), int8(creation.PermissionType)) {
			return nil, errUnknownACLCode
		}
		bindings[i] = acl.Binding{
			Pattern: acl.Pattern{
				Type: acl.ResourceType(creation.ResourceType),
				Name: creation.ResourceName,
				Kind: acl.PatternType(creation.ResourcePatternType),
			},
			Principal: creation.Principal, Host: creation.Host, Operation: acl.Operation(creation.Operation),
			Permission: acl.Permission(creation.PermissionType),
		}
	}
	if !c.isAuthorized(acl.Alter, acl.Cluster, acl.ClusterName) {
		return nil, clusterAuthorizationError()
	}
	refusals := make([]*acl.Refusal, len(bindings))
	added := 0
	err := c.server.opts.Metadata.Update(ctx, func(image *metadata.Image) ([]metadata.Record, error) {
		var records []metadata.Record
		addedBindings := map[acl.Binding]bool{}
		level := image.Feature(feature.MetadataVersion)
		for i, binding := range bindings {
			refusals[i] = acl.Validate(binding, level)
			if refusals[i] != nil || addedBindings[binding] || c.server.opts.Authorizer.Index.Has(binding) {
				continue
			}
			addedBindings[binding] = true
			records = append(records, metadata.AddACL{Binding: binding})
		}
		added = len(records)
		if added > maxACLsPerRequest {
			return nil, kerr.PolicyViolation
		}
		return records, nil
	})
	if err == kerr.PolicyViolation { //nolint:errorlint // the Update callback above returns this error unwrapped, so == finds it
		return newCreateACLsResponse(req, func(r *kmsg.CreateACLsResponseResult, _ int) {
			r.ErrorCode = kerr.PolicyViolation.Code
			r.ErrorMessage = nonEmpty("Unable to perform excessively large batch operation.")
		}), nil
	}
	if err != nil {
		return nil, err
	}
	if added > 0 {
		c.server.opts.Log.Info("created ACLs", slog.Int("acls", added), slog.String("principal", c.principal()))
	}
	if slices.ContainsFunc(refusals, hasOversizedMessage) {
		return newCreateACLsResponse(req, func(r *kmsg.CreateACLsResponseResult, _ int) {
			r.ErrorCode = kerr.UnknownServerError.Code
		}), nil
	}
	return newCreateACLsResponse(req, func(r *kmsg.CreateACLsResponseResult, i int) {
		r.ErrorMessage = new(string)
		if cause := refusals[i]; cause != nil {
			r.ErrorCode, r.ErrorMessage = cause.Code, &cause.Message
		}
	}), nil
}

// hasOversizedMessage reports whether r has an error message that is too long to encode. In that case a Kafka broker
// cannot read its controller's response, and the whole request fails.
func hasOversizedMessage(r *acl.Refusal) bool {
	return r != nil && len(r.Message) > wire.MaxStringLength
}

// newCreateACLsResponse returns a response with one result for each ACL in req. It calls fill to set the i-th result.
func newCreateACLsResponse(
	req *kmsg.CreateACLsRequest, fill func(r *kmsg.CreateACLsResponseResult, i int),
) *kmsg.CreateACLsResponse {
	resp := kmsg.NewPtrCreateACLsResponse()
	for i := range req.Creations {
		r := kmsg.NewCreateACLsResponseResult()
		fill(&r, i)
		resp.Results = append(resp.Results, r)
	}
	return resp
}
