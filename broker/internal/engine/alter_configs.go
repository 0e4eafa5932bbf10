package engine

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// planAlterConfigs validates the names and values of topic and group configs, which kfake would accept unchecked, and
// forwards the valid resources. After the response it drops the cached cleanup policies of the resources. A request
// with which a broker sends its cluster-wide defaults to a [Host] is handled by [Engine.handleClusterConfigs] instead.
func planAlterConfigs(e *Engine, req *kmsg.AlterConfigsRequest) (requestPlan, error) {
	if resp := e.handleClusterConfigs(req); resp != nil {
		return requestPlan{response: resp}, nil
	}
	forwarded := *req
	forwarded.Resources = make([]kmsg.AlterConfigsRequestResource, 0, len(req.Resources))
	refused := map[int]kmsg.AlterConfigsResponseResource{}
	for i := range req.Resources {
		r := &req.Resources[i]
		values := make(map[string]*string, len(r.Configs))
		names := make([]string, len(r.Configs))
		for j, config := range r.Configs {
			values[config.Name] = config.Value
			names[j] = config.Name
		}
		rejected := checkResourceConfigs(r.ResourceType, r.ResourceName, names, values)
		if rejected.err == nil {
			forwarded.Resources = append(forwarded.Resources, *r)
			continue
		}
		failure := kmsg.NewAlterConfigsResponseResource()
		failure.ResourceType, failure.ResourceName = r.ResourceType, r.ResourceName
		failure.ErrorCode, failure.ErrorMessage = rejected.err.Code, &rejected.message
		refused[i] = failure
	}
	return requestPlan{req: &forwarded, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.AlterConfigsResponse)
		r.Resources = interleave(len(req.Resources), refused, r.Resources)
		for i := range r.Resources {
			config := &r.Resources[i]
			e.settings.invalidate(config.ResourceName)
			config.ErrorMessage = missingTopicMessage(config.ErrorCode, config.ResourceName, config.ErrorMessage)
		}
		return r, nil
	}}, nil
}

// planIncrementalAlterConfigs validates the changes of an IncrementalAlterConfigs request, which kfake would accept
// unchecked, and forwards the valid ones. After the response it drops the cached cleanup policies of the resources and
// saves the group configs. Deleting an unknown config succeeds, but is not passed to kfake.
func planIncrementalAlterConfigs(e *Engine, req *kmsg.IncrementalAlterConfigsRequest) (requestPlan, error) {
	forwarded := *req
	forwarded.Resources = make([]kmsg.IncrementalAlterConfigsRequestResource, 0, len(req.Resources))
	refused := map[int]kmsg.IncrementalAlterConfigsResponseResource{}
	for i := range req.Resources {
		r, rejected, err := e.prepareConfigChanges(req.Resources[i])
		if err != nil {
			return requestPlan{}, err
		}
		if rejected.err == nil {
			forwarded.Resources = append(forwarded.Resources, r)
			continue
		}
		failure := kmsg.NewIncrementalAlterConfigsResponseResource()
		failure.ResourceType, failure.ResourceName = r.ResourceType, r.ResourceName
		failure.ErrorCode, failure.ErrorMessage = rejected.err.Code, &rejected.message
		refused[i] = failure
	}
	return requestPlan{req: &forwarded, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.IncrementalAlterConfigsResponse)
		r.Resources = interleave(len(req.Resources), refused, r.Resources)
		for i := range r.Resources {
			result := &r.Resources[i]
			e.settings.invalidate(result.ResourceName)
			result.ErrorMessage = missingTopicMessage(result.ErrorCode, result.ResourceName, result.ErrorMessage)
		}
		if err := e.stopIfWriteFailed(e.groupConfigs.alter(req, r)); err != nil {
			return nil, fmt.Errorf("save group configs: %w", err)
		}
		return r, nil
	}}, nil
}

// checkConfigChanges validates the changes to one resource, and returns the resource with only the changes that kfake
// needs. It omits deletions of unknown configs, and group configs that kfake does not know, which [groupConfigs] stores
// instead.
func checkConfigChanges(
	resource kmsg.IncrementalAlterConfigsRequestResource,
) (kmsg.IncrementalAlterConfigsRequestResource, rejection) {
	changes := resource.Configs
	resource.Configs = nil
	configs, _ := resourceConfigs(resource.ResourceType)
	values := map[string]*string{}
	var names []string
	for _, change := range changes {
		_, known := configs[change.Name]
		switch {
		case change.Op == kmsg.IncrementalAlterConfigOpDelete && !known:
			continue
		case change.Op == kmsg.IncrementalAlterConfigOpDelete: // a deletion has no value to validate
		// Operations on a topic's lists are resolved already, and Kafka treats no group config as a list.
		case dynamicconfig.IsListOperation(change.Op):
			verb := map[kmsg.IncrementalAlterConfigOp]string{
				kmsg.IncrementalAlterConfigOpAppend: "APPEND", kmsg.IncrementalAlterConfigOpSubtract: "SUBTRACT",
			}[change.Op]
			return resource, rejection{
				kerr.InvalidConfig, fmt.Sprintf("Can't %s to key %s because its type is not LIST.", verb, change.Name),
			}
		default:
			names = append(names, change.Name)
			values[change.Name] = change.Value
		}
		if resource.ResourceType == kmsg.ConfigResourceTypeGroupConfig && !isKfakeGroupConfig(change.Name) {
			continue
		}
		resource.Configs = append(resource.Configs, change)
	}
	return resource, checkResourceConfigs(resource.ResourceType, resource.ResourceName, names, values)
}

// checkResourceConfigs validates the configs of one resource, and returns the first problem in Kafka's order: the
// resource type, the resource name, the config names, and then the values. It does not check whether a topic exists;
// kfake does that afterwards.
func checkResourceConfigs(
	resourceType kmsg.ConfigResourceType, resourceName string, configNames []string, values map[string]*string,
) rejection {
	configs, kind := resourceConfigs(resourceType)
	switch {
	case configs == nil:
		return rejection{kerr.InvalidRequest, fmt.Sprintf("Unhandled resource type %d", resourceType)}
	case resourceName == "": // an empty resource name selects default configs, which exist only for brokers
		return rejection{kerr.InvalidRequest, fmt.Sprintf("Default %s resources are not allowed.", kind)}
	}
	if resourceType == kmsg.ConfigResourceTypeTopic {
		if message := kafkaconfig.CheckTopicName(resourceName); message != "" {
			return rejection{kerr.InvalidTopicException, message}
		}
	}
	for _, configName := range configNames {
		if _, known := configs[configName]; !known {
			return rejection{kerr.InvalidConfig, checkConfig(configs, kind, configName, nil)}
		}
	}
	for _, configName := range configNames {
		if message := checkConfig(configs, kind, configName, values[configName]); message != "" {
			return rejection{kerr.InvalidConfig, message}
		}
	}
	return rejection{}
}

// resourceConfigs returns the config definitions of a resource type, and the type's name in Kafka's error messages. It
// returns nil for any type other than topic and group.
func resourceConfigs(
	resourceType kmsg.ConfigResourceType,
) (configs map[string]kafkaconfig.ResourceConfig, kind string) {
	switch resourceType {
	case kmsg.ConfigResourceTypeTopic:
		return topicConfigTable(), "topic"
	case kmsg.ConfigResourceTypeGroupConfig:
		return groupConfigTable(), "group"
	default:
		return nil, ""
	}
}

// missingTopicMessage returns Kafka's message for an unknown topic if code is UNKNOWN_TOPIC_OR_PARTITION and the
// message parameter is nil. Otherwise it returns that parameter unchanged.
func missingTopicMessage(code int16, name string, message *string) *string {
	if code == kerr.UnknownTopicOrPartition.Code && message == nil {
		return new(fmt.Sprintf("The topic '%s' does not exist.", name))
	}
	return message
}
