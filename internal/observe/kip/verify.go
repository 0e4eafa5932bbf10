package kip

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/identity"
)

// Verify returns an error if a lab's broker lacks a KIP that it is said to have. Kafka ignores an unknown config, and
// stores an ACL with any host, so a limit or a DENY would otherwise go untested.
func (i Implemented) Verify(ctx context.Context, broker kmsg.Requestor, nodeID string) error {
	var problems []error
	if i.TLSLimit {
		problems = append(problems, verifyTLSLimit(ctx, broker, nodeID))
	}
	if i.CIDRACLs {
		problems = append(problems, verifyCIDRACLs(ctx, broker))
	}
	if i.ListingKey != 0 {
		problems = append(problems, i.verifyListing(ctx, broker))
	}
	return errors.Join(problems...)
}

func verifyTLSLimit(ctx context.Context, broker kmsg.Requestor, nodeID string) error {
	const config = "max.ssl.connections"
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: nodeID, ConfigNames: []string{config},
	}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return fmt.Errorf("describe %s: %w", config, err)
	}
	for _, resource := range resp.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return fmt.Errorf("describe %s: %w", config, err)
		}
		// Kafka hides the value of a config that it does not know.
		hasValue := func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return c.Name == config && c.Value != nil }
		if slices.ContainsFunc(resource.Configs, hasValue) {
			return nil
		}
	}
	return fmt.Errorf("this Kafka does not have KIP-1015: DescribeConfigs returns no value for %s", config)
}

// verifyCIDRACLs tries to create an ACL with an invalid range, which KIP-1276 refuses. So does a broker without an
// authorizer, where the KIP has no effect.
func verifyCIDRACLs(ctx context.Context, broker kmsg.Requestor) error {
	invalid := acl.Binding{
		Principal: "User:nobody", Host: "10.0.0.0/33", Operation: acl.Describe, Permission: acl.Deny,
		Pattern: acl.Pattern{Type: acl.Topic, Name: "none", Kind: acl.Literal},
	}
	refusals, err := admin.ACLs(broker).Create(ctx, invalid)
	switch {
	case err != nil:
		return fmt.Errorf("create an ACL: %w", err)
	case refusals[0] == nil:
		return fmt.Errorf("this Kafka does not have KIP-1276: it stores an ACL with the invalid host %s", invalid.Host)
	}
	return nil
}

func (i Implemented) verifyListing(ctx context.Context, broker kmsg.Requestor) error {
	const missing = "this Kafka does not have KIP-1329 with the API key %d: %w"
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName = "brokerlab"
	req.ClientSoftwareVersion = "1"
	versions, err := req.RequestWith(ctx, broker)
	if err != nil {
		return fmt.Errorf("request the API versions: %w", err)
	}
	if !identity.Lists(versions, i.ListingKey) {
		highest := int16(0)
		for _, api := range versions.ApiKeys {
			highest = max(highest, api.ApiKey)
		}
		return fmt.Errorf(missing, i.ListingKey, fmt.Errorf("ApiVersions does not list it (its highest key is %d)", highest))
	}
	if _, err := broker.Request(ctx, i.ListRequest()); err != nil {
		return fmt.Errorf(missing, i.ListingKey, fmt.Errorf("no valid response, so the key may be another API's: %w", err))
	}
	return nil
}

// ListRequest returns a ListClientConnections request without filters, with the build's API key. For the zero value it
// has the key of brokerlab's broker.
func (i Implemented) ListRequest() *protocol.ListClientConnectionsRequest {
	req := protocol.NewPtrListClientConnectionsRequest()
	req.SetKey(i.ListingKey)
	return req
}
