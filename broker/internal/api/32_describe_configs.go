package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// describeConfigs returns configs with their sources and synonyms.
//
// Versions: 1-4.
// Needs: DESCRIBE_CONFIGS on CLUSTER (brokers, loggers, client metrics), on each TOPIC, on each GROUP.
// Differs from Kafka: there are no broker loggers to describe. A proxy omits the broker configs that only Kafka can
// apply.
func describeConfigs(c *call, req *kmsg.DescribeConfigsRequest) {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	resp.Resources = make([]kmsg.DescribeConfigsResponseResource, len(req.Resources))
	engineReq := *req
	engineReq.Resources = nil
	isUnsupported := func(r kmsg.DescribeConfigsRequestResource) bool { return !hasConfigs(r.ResourceType) }
	if slices.ContainsFunc(req.Resources, isUnsupported) {
		c.respondError(req, kerr.InvalidRequest, malformedRequestMessage)
		return
	}
	var indexes []int // positions in resp of the resources that the engine describes
	for i := range req.Resources {
		resource := &req.Resources[i]
		kind, name := aclResourceForConfigs(resource.ResourceType, resource.ResourceName)
		isTopic := resource.ResourceType == kmsg.ConfigResourceTypeTopic
		isGroup := resource.ResourceType == kmsg.ConfigResourceTypeGroupConfig
		switch {
		// Authorize first, so that the response does not reveal whether the resource exists.
		case !c.isAuthorized(acl.DescribeConfigs, kind, name):
			resp.Resources[i] = refusedDescription(resource, authorizationError(kind), authorizationMessage(kind))
		case c.server.isHiddenResource(resource.ResourceType, resource.ResourceName):
			unknown := kerr.UnknownTopicOrPartition
			resp.Resources[i] = refusedDescription(resource, unknown, unknown.Description)
		case isGroup && resource.ResourceName == "":
			resp.Resources[i] = refusedDescription(resource, kerr.InvalidRequest, "Group name must not be empty")
		case isTopic, isGroup, c.server.isForwardedUnchecked(resource.ResourceType):
			engineReq.Resources = append(engineReq.Resources, *resource)
			indexes = append(indexes, i)
		default:
			resp.Resources[i] = c.describeLocalResource(req, resource)
		}
	}
	if len(indexes) == 0 {
		respondDescribeConfigs(c, resp)
		return
	}
	c.sendToEngine(&engineReq, func(engineResp kmsg.Response) {
		described := engineResp.(*kmsg.DescribeConfigsResponse).Resources
		for i, index := range indexes {
			if i >= len(described) {
				break
			}
			resp.Resources[index] = described[i]
		}
		respondDescribeConfigs(c, resp)
	})
}

// refusedDescription returns the result for a resource that is not described.
func refusedDescription(
	resource *kmsg.DescribeConfigsRequestResource, err *kerr.Error, message string,
) kmsg.DescribeConfigsResponseResource {
	return kmsg.DescribeConfigsResponseResource{
		ResourceType: resource.ResourceType, ResourceName: resource.ResourceName,
		ErrorCode: err.Code, ErrorMessage: &message,
	}
}

// respondDescribeConfigs replaces null error messages with empty strings and sends resp.
func respondDescribeConfigs(c *call, resp *kmsg.DescribeConfigsResponse) {
	for i := range resp.Resources {
		if r := &resp.Resources[i]; r.ErrorMessage == nil {
			r.ErrorMessage = new(string)
		}
	}
	c.respond(resp)
}

// malformedRequestMessage is Kafka's default message for INVALID_REQUEST.
const malformedRequestMessage = "This most likely occurs because of a request being malformed by the client library or the message was sent to an " +
	"incompatible broker. See the broker logs for more details."

// hasConfigs reports whether DescribeConfigs supports a resource type.
func hasConfigs(resourceType kmsg.ConfigResourceType) bool {
	switch resourceType {
	case kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeClientMetrics,
		kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
		return true
	default:
		return false
	}
}

// completeSynonyms makes the effective value the first synonym of config, as Kafka does. requested is false if the
// client does not want synonyms, and all synonyms are then removed instead.
func completeSynonyms(config *kmsg.DescribeConfigsResponseResourceConfig, requested bool) {
	if !requested {
		config.ConfigSynonyms = nil
		return
	}
	if len(config.ConfigSynonyms) > 0 && config.ConfigSynonyms[0].Source == config.Source {
		return
	}
	effective := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
	effective.Name, effective.Value, effective.Source = config.Name, config.Value, config.Source
	config.ConfigSynonyms = append([]kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{effective},
		config.ConfigSynonyms...)
}

// describeLocalResource describes a config resource that the broker manages instead of the engine: a broker, a broker's
// loggers or a client metrics subscription.
func (c *call) describeLocalResource(
	req *kmsg.DescribeConfigsRequest, resource *kmsg.DescribeConfigsRequestResource,
) kmsg.DescribeConfigsResponseResource {
	out := kmsg.NewDescribeConfigsResponseResource()
	out.ResourceType, out.ResourceName = resource.ResourceType, resource.ResourceName
	refuse := func(message string) kmsg.DescribeConfigsResponseResource {
		return refusedDescription(resource, kerr.InvalidRequest, message)
	}
	switch resource.ResourceType {
	case kmsg.ConfigResourceTypeBroker:
		if resource.ResourceName != "" {
			const wrongIDFormat = "Unexpected broker id, expected %d or empty string, but received %s"
			if errMsg := c.validateNodeID("Broker", resource.ResourceName, wrongIDFormat); errMsg != "" {
				return refuse(errMsg)
			}
		}
		out.Configs = c.server.brokerConfigs().describe(resource, req.IncludeSynonyms, req.IncludeDocumentation)
		out.Configs = slices.DeleteFunc(out.Configs, func(config kmsg.DescribeConfigsResponseResourceConfig) bool {
			return c.server.isLeftToKafka(config.Name)
		})
	case kmsg.ConfigResourceTypeClientMetrics:
		c.server.describeSubscription(&out, resource, req.IncludeSynonyms, req.IncludeDocumentation)
	case kmsg.ConfigResourceTypeBrokerLogger:
		if resource.ResourceName == "" {
			return refuse("Broker id must not be empty")
		}
		const wrongIDFormat = "Unexpected broker id, expected %d but received %s"
		if errMsg := c.validateNodeID("Broker", resource.ResourceName, wrongIDFormat); errMsg != "" {
			return refuse(errMsg)
		}
	default:
		return refuse("Unsupported resource type: " + resource.ResourceType.String())
	}
	return out
}
