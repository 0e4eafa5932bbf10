package engine

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// planAlterConfigs validates the names and values of topic and group configs, which kfake would accept unchecked. On a
// [Host] it also handles the cluster-wide defaults that brokers send.
func planAlterConfigs(e *Engine, req *kmsg.AlterConfigsRequest) (requestPlan, error) {
	if resp := e.handleClusterConfigs(req); resp != nil {
		return requestPlan{response: resp}, nil
	}
	out := *req
	out.Resources = make([]kmsg.AlterConfigsRequestResource, 0, len(req.Resources))
	refused := map[int]kmsg.AlterConfigsResponseResource{}
	for i := range req.Resources {
		r := &req.Resources[i]
		values := make(map[string]*string, len(r.Configs))
		names := make([]string, len(r.Configs))
		for j, c := range r.Configs {
			values[c.Name], names[j] = c.Value, c.Name
		}
		rejected := checkResourceConfigs(r.ResourceType, r.ResourceName, names, values)
		if rejected.err == nil {
			out.Resources = append(out.Resources, *r)
			continue
		}
		failure := kmsg.NewAlterConfigsResponseResource()
		failure.ResourceType, failure.ResourceName = r.ResourceType, r.ResourceName
		failure.ErrorCode, failure.ErrorMessage = rejected.err.Code, &rejected.message
		refused[i] = failure
	}
	return requestPlan{req: &out, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.AlterConfigsResponse)
		r.Resources = interleave(len(req.Resources), refused, r.Resources)
		for i := range r.Resources {
			c := &r.Resources[i]
			e.policies.invalidate(c.ResourceName)
			c.ErrorMessage = missingTopicMessage(c.ErrorCode, c.ResourceName, c.ErrorMessage)
		}
		return r, nil
	}}, nil
}

// planIncrementalAlterConfigs is the incremental counterpart of [planAlterConfigs]. It also saves group configs.
// Deleting an unknown config succeeds, but is not passed to kfake.
func planIncrementalAlterConfigs(e *Engine, req *kmsg.IncrementalAlterConfigsRequest) (requestPlan, error) {
	out := *req
	out.Resources = make([]kmsg.IncrementalAlterConfigsRequestResource, 0, len(req.Resources))
	refused := map[int]kmsg.IncrementalAlterConfigsResponseResource{}
	for i := range req.Resources {
		r, rejected := checkConfigChanges(req.Resources[i])
		if rejected.err == nil {
			out.Resources = append(out.Resources, r)
			continue
		}
		failure := kmsg.NewIncrementalAlterConfigsResponseResource()
		failure.ResourceType, failure.ResourceName = r.ResourceType, r.ResourceName
		failure.ErrorCode, failure.ErrorMessage = rejected.err.Code, &rejected.message
		refused[i] = failure
	}
	return requestPlan{req: &out, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.IncrementalAlterConfigsResponse)
		r.Resources = interleave(len(req.Resources), refused, r.Resources)
		for i := range r.Resources {
			c := &r.Resources[i]
			e.policies.invalidate(c.ResourceName)
			c.ErrorMessage = missingTopicMessage(c.ErrorCode, c.ResourceName, c.ErrorMessage)
		}
		if err := e.groupConfigs.alter(req, r); err != nil {
			return nil, fmt.Errorf("save group configs: %w", err)
		}
		return r, nil
	}}, nil
}

// checkConfigChanges validates the changes to one resource, and returns the resource with only the changes that kfake
// needs. It omits deletions of unknown configs, and group configs that kfake does not know, which [groupConfigs] stores
// instead.
func checkConfigChanges(
	r kmsg.IncrementalAlterConfigsRequestResource,
) (kmsg.IncrementalAlterConfigsRequestResource, rejection) {
	changes := r.Configs
	r.Configs = nil
	configs, _ := resourceConfigs(r.ResourceType)
	values := map[string]*string{}
	var names []string
	for _, c := range changes {
		config, known := configs[c.Name]
		switch {
		case c.Op == kmsg.IncrementalAlterConfigOpDelete && !known:
			continue
		case c.Op == kmsg.IncrementalAlterConfigOpDelete:
		case (c.Op == kmsg.IncrementalAlterConfigOpAppend || c.Op == kmsg.IncrementalAlterConfigOpSubtract) &&
			// Kafka does not treat any group config as a list
			(config.Type != kafkaconfig.List || r.ResourceType != kmsg.ConfigResourceTypeTopic):
			verb := map[kmsg.IncrementalAlterConfigOp]string{
				kmsg.IncrementalAlterConfigOpAppend: "APPEND", kmsg.IncrementalAlterConfigOpSubtract: "SUBTRACT",
			}[c.Op]
			return r, rejection{
				kerr.InvalidConfig, fmt.Sprintf("Can't %s to key %s because its type is not LIST.", verb, c.Name),
			}
		case c.Op == kmsg.IncrementalAlterConfigOpSubtract: // a value that is being removed needs no validation
		default:
			names = append(names, c.Name)
			values[c.Name] = c.Value
		}
		if r.ResourceType == kmsg.ConfigResourceTypeGroupConfig && !isKfakeGroupConfig(c.Name) {
			continue
		}
		r.Configs = append(r.Configs, c)
	}
	return r, checkResourceConfigs(r.ResourceType, r.ResourceName, names, values)
}

// checkResourceConfigs validates in Kafka's order: the resource type, the resource name, the config names, and the
// values. kfake checks afterwards whether a topic exists.
func checkResourceConfigs(
	resourceType kmsg.ConfigResourceType, name string, names []string, values map[string]*string,
) rejection {
	configs, kind := resourceConfigs(resourceType)
	switch {
	case configs == nil:
		return rejection{kerr.InvalidRequest, fmt.Sprintf("Unhandled resource type %d", resourceType)}
	case name == "": // an empty name means the defaults, which topics and groups do not have
		return rejection{kerr.InvalidRequest, fmt.Sprintf("Default %s resources are not allowed.", kind)}
	}
	if message := kafkaconfig.CheckTopicName(name); resourceType == kmsg.ConfigResourceTypeTopic && message != "" {
		return rejection{kerr.InvalidTopicException, message}
	}
	for _, n := range names {
		if _, known := configs[n]; !known {
			return rejection{kerr.InvalidConfig, checkConfig(configs, kind, n, nil)}
		}
	}
	for _, n := range names {
		if message := checkConfig(configs, kind, n, values[n]); message != "" {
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

// missingTopicMessage returns Kafka's message for an unknown topic if kfake sent that error without one. Otherwise it
// returns message.
func missingTopicMessage(code int16, name string, message *string) *string {
	if code == kerr.UnknownTopicOrPartition.Code && message == nil {
		return new(fmt.Sprintf("The topic '%s' does not exist.", name))
	}
	return message
}
