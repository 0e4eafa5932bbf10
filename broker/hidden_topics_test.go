package broker_test

import (
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

func TestADeniedHiddenTopicGetsTheErrorsOfAnyDeniedTopic(t *testing.T) {
	t.Parallel()
	bootstrap, _, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Nodes: 1})
	for mode, engine := range map[string]string{"standalone": "", "shared engine": bootstrap} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			b := start(t, configFromProperties(t, authorizedConfig("engine.bootstrap.servers="+engine)...))
			root := login(t, b.Addr("SASL_PLAINTEXT"), "root")
			var creations []kmsg.CreateACLsRequestCreation
			for _, kind := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId} {
				creations = append(creations, kmsg.CreateACLsRequestCreation{
					ResourceType: kind, ResourceName: "*", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
					Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
				})
			}
			root.createACLs(creations...)
			alice := login(t, b.Addr("SASL_PLAINTEXT"), "alice")
			codesFor := func(key, version int16, topic string) []int16 {
				values := fieldValues{"Topic": topic, "TopicNames": topic, "SubscribedTopicNames": topic, "ResourceName": topic, "Configs": nil}
				resp := roundTrip[kmsg.Response](alice, newFilledRequest(key, version, values, "g").req)
				return innermostErrorCodes(reflect.ValueOf(resp).Elem())
			}
			deniedAPIs := map[string]bool{}
			for _, api := range roundTrip[*kmsg.ApiVersionsResponse](alice, versionsRequest(4)).ApiKeys {
				for version := api.MinVersion; version <= api.MaxVersion; version++ {
					if !namesATopic(api.ApiKey, version) {
						continue
					}
					got, want := codesFor(api.ApiKey, version, broker.DefaultMetadataTopic), codesFor(api.ApiKey, version, "other")
					if !slices.Equal(got, want) {
						t.Errorf("%s v%d of a hidden topic = %v, want %v", kmsg.NameForKey(api.ApiKey), version, got, want)
					}
					if slices.Contains(got, kerr.TopicAuthorizationFailed.Code) {
						deniedAPIs[kmsg.NameForKey(api.ApiKey)] = true
					}
				}
			}
			if !deniedAPIs["CreateTopics"] || len(deniedAPIs) < 20 {
				t.Errorf("denied APIs = %v, want at least 20, with CreateTopics", slices.Sorted(maps.Keys(deniedAPIs)))
			}
			if created := roundTrip[*kmsg.CreateTopicsResponse](root, newFilledRequest(kmsg.CreateTopics.Int16(), 7,
				fieldValues{"Topic": broker.DefaultMetadataTopic, "Configs": nil}, "").req); created.Topics[0].ErrorCode != kerr.InvalidTopicException.Code {
				t.Errorf("a super user's CreateTopics = %+v, want INVALID_TOPIC_EXCEPTION", created)
			}
		})
	}
}

// namesATopic reports whether the broker supports a request, and some version of it has a field for a topic's name.
func namesATopic(key, version int16) bool {
	if key == kmsg.Produce.Int16() && version < 3 { // as in Kafka, these versions are advertised but not supported
		return false
	}
	const marker = "a topic"
	values := fieldValues{"Topic": marker, "SubscribedTopicNames": marker, "ResourceName": marker}
	hasMarker := func(f stringField) bool { return f.value.String() == marker }
	return slices.ContainsFunc(newFilledRequest(key, version, values, "").strings, hasMarker)
}
