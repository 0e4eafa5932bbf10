package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// incrementalAlterConfigs sets or deletes individual dynamic configs.
//
// Versions: 0-1.
// Needs: ALTER_CONFIGS on CLUSTER (brokers, loggers, client metrics), on each TOPIC, on each GROUP.
// Differs from Kafka: listener settings (SASL mechanisms, users, client authentication, session lifetimes) apply
// immediately, where Kafka needs a restart. Values that cannot be applied are therefore refused. There are no broker
// loggers to alter. Client metrics subscriptions are stored, but clients are never asked for metrics.
func incrementalAlterConfigs(c *call, req *kmsg.IncrementalAlterConfigsRequest) {
	alter := alterRequest{call: c, validateOnly: req.ValidateOnly}
	for i := range req.Resources {
		r := &req.Resources[i]
		change := resourceChange{kind: r.ResourceType, name: r.ResourceName}
		for _, config := range r.Configs {
			change.configs = append(change.configs, configChange{name: config.Name, op: config.Op, value: config.Value})
		}
		alter.resources = append(alter.resources, change)
	}
	buildEngineRequest := func(indexes []int) kmsg.Request {
		engineReq := *req
		engineReq.Resources = pickByIndex(req.Resources, indexes)
		for i := range engineReq.Resources {
			c.resolveListOperations(&engineReq.Resources[i])
		}
		return &engineReq
	}
	readResult := func(engineResp kmsg.Response, i int) (code int16, message *string) {
		results := engineResp.(*kmsg.IncrementalAlterConfigsResponse).Resources
		if i >= len(results) {
			return kerr.UnknownServerError.Code, nil
		}
		return results[i].ErrorCode, results[i].ErrorMessage
	}
	buildResponse := func() kmsg.Response {
		resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
		for _, r := range alter.resources {
			out := kmsg.NewIncrementalAlterConfigsResponseResource()
			out.ResourceType = r.kind
			out.ResourceName = r.name
			out.ErrorCode = r.code
			out.ErrorMessage = r.message
			resp.Resources = append(resp.Resources, out)
		}
		return resp
	}
	alter.run(buildEngineRequest, readResult, buildResponse)
}

// resolveListOperations rewrites each APPEND or SUBTRACT on a topic's list config as a SET of the resulting list. Like
// Kafka's controller, it starts from the topic's override or else the topic default, ignores the broker's value, and
// does not append an entry that is already present.
func (c *call) resolveListOperations(r *kmsg.IncrementalAlterConfigsRequestResource) {
	if r.ResourceType != kmsg.ConfigResourceTypeTopic {
		return
	}
	var overrides map[string]string
	r.Configs = slices.Clone(r.Configs) // The slice is shared with the client's request, which must not be modified.
	for i := range r.Configs {
		config := &r.Configs[i]
		isListOperation := config.Op == kmsg.IncrementalAlterConfigOpAppend ||
			config.Op == kmsg.IncrementalAlterConfigOpSubtract
		if !isListOperation || config.Value == nil {
			continue
		}
		list, ok := topicListDefault(config.Name)
		if !ok {
			continue
		}
		if overrides == nil {
			overrides = c.fetchTopicOverrides(r.ResourceName)
		}
		if override, has := overrides[config.Name]; has {
			list = override
		}
		config.Value = new(applyListOperation(list, config.Op, *config.Value))
		config.Op = kmsg.IncrementalAlterConfigOpSet
	}
}

// topicListDefault returns the default value of a topic config of type list. ok is false for any other config and for a
// list without a default.
func topicListDefault(name string) (value string, ok bool) {
	for _, row := range kafkaconfig.Topic() {
		if row.Name == name && row.Type == kafkaconfig.List && row.Default != nil {
			return *row.Default, true
		}
	}
	return "", false
}

// fetchTopicOverrides returns the configs that are set on the topic itself, or an empty map if the request fails. It
// blocks until the engine responds.
func (c *call) fetchTopicOverrides(topic string) map[string]string {
	overrides := map[string]string{}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 4
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, topic
	req.Resources = append(req.Resources, resource)
	resp, err := c.server.opts.Engine.Request(c.ctx, req)
	if err != nil {
		return overrides
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		for _, config := range r.Configs {
			if config.Source == kmsg.ConfigSourceDynamicTopicConfig && config.Value != nil {
				overrides[config.Name] = *config.Value
			}
		}
	}
	return overrides
}

// replaceGroupConfigs replaces all configs of a group and stores the result in r. The engine does not support
// AlterConfigs for groups, so it sends an IncrementalAlterConfigs that deletes every config that r does not name. It
// blocks until the engine responds.
func (c *call) replaceGroupConfigs(r *resourceChange, validateOnly bool) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	req.ValidateOnly = validateOnly
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = r.kind, r.name
	namedConfigs := map[string]bool{}
	for _, config := range r.configs {
		namedConfigs[config.name] = true
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: config.name, Op: kmsg.IncrementalAlterConfigOpSet, Value: config.value,
		})
	}
	for _, row := range kafkaconfig.Group() {
		if !namedConfigs[row.Name] {
			resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
				Name: row.Name, Op: kmsg.IncrementalAlterConfigOpDelete,
			})
		}
	}
	req.Resources = append(req.Resources, resource)
	resp, err := c.server.opts.Engine.Request(c.ctx, req)
	if err != nil {
		r.setError(kerr.UnknownServerError, "%s", kerr.UnknownServerError.Description)
		return
	}
	for _, result := range resp.(*kmsg.IncrementalAlterConfigsResponse).Resources {
		r.code, r.message = result.ErrorCode, result.ErrorMessage
	}
}
