package admintest

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SingleRequests returns the names of the requests that [SendSingly] sends, in an order in which each succeeds.
func SingleRequests() []string {
	return []string{"CreateTopics", "IncrementalAlterConfigs", "DeleteTopics", "AlterClientQuotas"}
}

// SendSingly sends n requests of one of [SingleRequests], each for another topic or user, as a topic operator does.
func SendSingly(ctx context.Context, to kmsg.Requestor, request string, n int) error {
	for i := range n {
		name := "n" + strconv.Itoa(i)
		resp, err := to.Request(ctx, singleRequest(request, name))
		if err == nil {
			err = kerr.ErrorForCode(firstErrorCode(resp))
		}
		if err != nil {
			return fmt.Errorf("%s of %s: %w", request, name, err)
		}
	}
	return nil
}

func singleRequest(request, name string) kmsg.Request {
	switch request {
	case "CreateTopics":
		return &kmsg.CreateTopicsRequest{
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}},
		}
	case "IncrementalAlterConfigs":
		return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: new("3600000")}},
		}}}
	case "DeleteTopics":
		return &kmsg.DeleteTopicsRequest{TopicNames: []string{name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}}
	default:
		return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &name}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e6}},
		}}}
	}
}

func firstErrorCode(resp kmsg.Response) int16 {
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return r.Topics[0].ErrorCode
	case *kmsg.IncrementalAlterConfigsResponse:
		return r.Resources[0].ErrorCode
	case *kmsg.DeleteTopicsResponse:
		return r.Topics[0].ErrorCode
	case *kmsg.AlterClientQuotasResponse:
		return r.Entries[0].ErrorCode
	default:
		return kerr.UnknownServerError.Code
	}
}
