package engine

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestATopicInheritsTheBrokerConfigWithTheHighestPrecedence(t *testing.T) {
	t.Parallel()
	type values = map[string]string
	for _, test := range []struct {
		static  values
		dynamic DynamicConfigs
		name    string
		want    string
	}{
		{nil, DynamicConfigs{}, "retention.ms", "604800000 DEFAULT_CONFIG"},
		{values{"log.retention.hours": "100"}, DynamicConfigs{}, "retention.ms", "360000000 DEFAULT_CONFIG"},
		{values{"log.retention.hours": "-1"}, DynamicConfigs{}, "retention.ms", "-1 DEFAULT_CONFIG"},
		{values{"log.retention.hours": "100", "log.retention.minutes": "2"}, DynamicConfigs{}, "retention.ms", "120000 DEFAULT_CONFIG"},
		{values{"log.retention.minutes": "2", "log.retention.ms": " 7 "}, DynamicConfigs{}, "retention.ms", "7 STATIC_BROKER_CONFIG"},
		{values{"log.retention.hours": "1"}, DynamicConfigs{ClusterWide: values{"log.retention.ms": "-5"}}, "retention.ms", "-1 DYNAMIC_DEFAULT_BROKER_CONFIG"},
		{
			values{"log.retention.bytes": "1"},
			DynamicConfigs{ClusterWide: values{"log.retention.bytes": "2"}, PerBroker: values{"log.retention.bytes": "3"}},
			"retention.bytes", "3 DYNAMIC_BROKER_CONFIG",
		},
		{values{"log.cleanup.policy": "compact"}, DynamicConfigs{}, "cleanup.policy", "compact STATIC_BROKER_CONFIG"},
		{values{"message.max.bytes": "200000000"}, DynamicConfigs{}, "max.message.bytes", "200000000 STATIC_BROKER_CONFIG"},
	} {
		e := openEngine(t, Options{NodeID: 1, BrokerConfigs: test.static, Dynamic: test.dynamic})
		createTopic(t, e, "t", 1)
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Version = 4
		req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ConfigNames: []string{test.name}}}
		configs := mustRequest[*kmsg.DescribeConfigsResponse](t, e, req).Resources[0].Configs
		if len(configs) != 1 {
			t.Fatalf("described %d configs, want only %s", len(configs), test.name)
		}
		if got := fmt.Sprint(*configs[0].Value, " ", configs[0].Source); got != test.want {
			t.Errorf("with %v and %v, %s = %s, want %s", test.static, test.dynamic, test.name, got, test.want)
		}
	}
}
