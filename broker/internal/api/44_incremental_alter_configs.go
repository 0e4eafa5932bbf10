package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// incrementalAlterConfigs sets or deletes individual dynamic configs.
//
// Versions: 0-1.
// Needs: ALTER_CONFIGS on CLUSTER (brokers, loggers, client metrics), on each TOPIC, on each GROUP.
// Differs from Kafka: listener settings (SASL mechanisms, users, client authentication, session lifetimes) apply
// immediately, where Kafka needs a restart. Values that cannot be applied are therefore refused. There are no broker
// loggers to alter. Client metrics subscriptions are stored, but clients are never asked for metrics. A proxy refuses
// the broker configs that only Kafka can apply.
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

// replaceGroupConfigs replaces all configs of a group and stores the result in r. kfake does not support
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
