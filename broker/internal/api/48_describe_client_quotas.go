package api

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/inetaddress"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
)

// describeClientQuotas lists the client quotas that match an entity filter.
//
// Versions: 0-1.
// Needs: DESCRIBE_CONFIGS on CLUSTER.
// Differs from Kafka: an IP entity matches any notation of its address, and a host name that resolves to it.
func describeClientQuotas(
	ctx context.Context, c *call, req *kmsg.DescribeClientQuotasRequest,
) (*kmsg.DescribeClientQuotasResponse, error) {
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	if refused, errMsg := validateQuotaFilter(req.Components); refused != nil {
		resp.ErrorCode, resp.ErrorMessage = refused.Code, &errMsg
		return resp, nil //nolint:nilerr // the refusal is reported to the client in the response, so the handler itself has not failed
	}
	// The list is empty rather than null, because null would indicate an error.
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	resp.ErrorMessage = new(string)
	filter := quotaFilter{components: req.Components, strict: req.Strict, names: make([]string, len(req.Components))}
	for i, component := range req.Components {
		if component.MatchType == kmsg.QuotasMatchTypeExact {
			filter.names[i] = normalizeEntityName(ctx, metadata.EntityType(component.EntityType), *component.Match)
		}
	}
	for _, quota := range c.server.opts.Metadata.Image().Quotas() {
		if !filter.matches(quota.Entity) {
			continue
		}
		e := kmsg.NewDescribeClientQuotasResponseEntry()
		for _, part := range quota.Entity {
			p := kmsg.NewDescribeClientQuotasResponseEntryEntity()
			p.Type, p.Name = string(part.Type), part.Name
			e.Entity = append(e.Entity, p)
		}
		for _, key := range slices.Sorted(maps.Keys(quota.Values)) {
			v := kmsg.NewDescribeClientQuotasResponseEntryValue()
			v.Key, v.Value = key, quota.Values[key]
			e.Values = append(e.Values, v)
		}
		resp.Entries = append(resp.Entries, e)
	}
	return resp, nil
}

// validateQuotaFilter returns Kafka's error and message for an invalid filter (ClientQuotasImage.java), or nil.
func validateQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) (refused *kerr.Error, errMsg string) {
	seenTypes := map[metadata.EntityType]bool{}
	for _, component := range components {
		kind := metadata.EntityType(component.EntityType)
		switch {
		case kind == "":
			return kerr.InvalidRequest, "Invalid empty entity type."
		case seenTypes[kind]:
			return kerr.InvalidRequest, "Entity type " + component.EntityType +
				" cannot appear more than once in the filter."
		case kind != metadata.EntityUser && kind != metadata.EntityClientID && kind != metadata.EntityIP:
			return kerr.UnsupportedVersion, "Unsupported entity type " + component.EntityType
		case component.MatchType == kmsg.QuotasMatchTypeExact && component.Match == nil:
			return kerr.InvalidRequest, "Request specified MATCH_TYPE_EXACT, but set match string to null."
		case component.MatchType == kmsg.QuotasMatchTypeDefault && component.Match != nil:
			return kerr.InvalidRequest, "Request specified MATCH_TYPE_DEFAULT, but also specified a match string."
		case component.MatchType == kmsg.QuotasMatchTypeAny && component.Match != nil:
			return kerr.InvalidRequest, "Request specified MATCH_TYPE_SPECIFIED, but also specified a match string."
		case component.MatchType > kmsg.QuotasMatchTypeAny || component.MatchType < kmsg.QuotasMatchTypeExact:
			return kerr.InvalidRequest, "Unknown match type " + strconv.Itoa(int(component.MatchType))
		}
		seenTypes[kind] = true
	}
	if seenTypes[metadata.EntityIP] && len(seenTypes) > 1 {
		return kerr.InvalidRequest, "Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component."
	}
	return nil, ""
}

// normalizeEntityName returns name in the form in which quota entities are stored. The name of an IP entity is resolved
// to a canonical address. Other names, and those that cannot be resolved, are returned unchanged.
func normalizeEntityName(ctx context.Context, kind metadata.EntityType, name string) string {
	if kind != metadata.EntityIP || name == "" {
		return name
	}
	addr, err := inetaddress.Resolve(ctx, name)
	if err != nil {
		return name // Stored IP entities are addresses, so this name matches none of them.
	}
	return addr.String()
}

// quotaFilter is a validated DescribeClientQuotas filter.
type quotaFilter struct {
	components []kmsg.DescribeClientQuotasRequestComponent
	names      []string // for each component with an exact match, its normalized name
	strict     bool     // if set, an entity matches only if it has no parts besides the filter's components
}

// matches reports whether entity satisfies every component of the filter.
func (f *quotaFilter) matches(entity metadata.Entity) bool {
	if f.strict && len(entity) != len(f.components) {
		return false
	}
	for i, component := range f.components {
		index := slices.IndexFunc(entity, func(p metadata.EntityPart) bool {
			return string(p.Type) == component.EntityType
		})
		if index < 0 {
			return false
		}
		name := entity[index].Name
		if component.MatchType == kmsg.QuotasMatchTypeExact && (name == nil || *name != f.names[i]) ||
			component.MatchType == kmsg.QuotasMatchTypeDefault && name != nil {
			return false
		}
	}
	return true
}
