package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// alterConfigs replaces all dynamic configs of each resource.
//
// Versions: 0-2.
// Needs: ALTER_CONFIGS on CLUSTER (brokers), on each TOPIC, on each GROUP.
// Differs from Kafka: listener settings (SASL mechanisms, users, client authentication, session lifetimes) apply
// immediately, where Kafka needs a restart. Values that cannot be applied are therefore refused. A proxy refuses the
// broker configs that only Kafka can apply.
func alterConfigs(c *call, req *kmsg.AlterConfigsRequest) {
	alter := alterRequest{call: c, validateOnly: req.ValidateOnly, replace: true}
	for i := range req.Resources {
		r := &req.Resources[i]
		change := resourceChange{kind: r.ResourceType, name: r.ResourceName}
		for _, config := range r.Configs {
			change.configs = append(change.configs, configChange{
				name: config.Name, op: kmsg.IncrementalAlterConfigOpSet, value: config.Value,
			})
		}
		alter.resources = append(alter.resources, change)
	}
	buildEngineRequest := func(indexes []int) kmsg.Request {
		engineReq := *req
		engineReq.Resources = pickByIndex(req.Resources, indexes)
		return &engineReq
	}
	readResult := func(engineResp kmsg.Response, i int) (code int16, message *string) {
		results := engineResp.(*kmsg.AlterConfigsResponse).Resources
		if i >= len(results) {
			return kerr.UnknownServerError.Code, nil
		}
		return results[i].ErrorCode, results[i].ErrorMessage
	}
	buildResponse := func() kmsg.Response {
		resp := kmsg.NewPtrAlterConfigsResponse()
		for _, r := range alter.resources {
			out := kmsg.NewAlterConfigsResponseResource()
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
