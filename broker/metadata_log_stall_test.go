package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// Metadata changes block while the metadata log is unresponsive. Other requests must not be delayed by them.
func TestChangesBlockedOnMetadataLogDoNotDelayOtherRequests(t *testing.T) {
	t.Parallel()
	bootstrap, _, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0"})
	metadata, _, stopLog := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0"})
	b, _ := startStoppable(t, proxyConfig(t, 1, bootstrap, metadata, "num.io.threads=2",
		"authorizer.class.name="+broker.StandardAuthorizer, "super.users=User:ANONYMOUS"))
	r := dial(t, b.Addr("INTERNAL"))
	changes := []kmsg.Request{
		&kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:x", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}},
		&kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}}},
		&kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "max.connections", Value: new("100")}},
		}}},
		&kmsg.AlterClientQuotasRequest{Version: 1, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "ip"}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "connection_creation_rate", Value: 5}},
		}}},
		&kmsg.UpdateFeaturesRequest{Version: 1, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "group.version", MaxVersionLevel: 0, UpgradeType: 2}}},
		&kmsg.UnregisterBrokerRequest{BrokerID: 7},
	}
	var waiting []*rawConn
	for range changes {
		conn := dial(t, b.Addr("INTERNAL"))
		// ensures that the connection is admitted before the broker can be fenced
		roundTrip[*kmsg.ApiVersionsResponse](conn, versionsRequest(3))
		waiting = append(waiting, conn)
	}
	stopLog()
	for i, req := range changes {
		waiting[i].send(req)
	}
	for range 20 { // more requests than the broker has I/O threads
		if resp := fetchMetadata(r); len(resp.Brokers) != 1 {
			t.Fatalf("Metadata = %+v", resp)
		}
	}
}

func TestAChangeThatNeverReachesTheMetadataLogTimesOutAndIsNotApplied(t *testing.T) {
	testenv.Long(t, "it waits for a timeout")
	t.Parallel()
	bootstrap, _, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0"})
	metadata, _, stopLog := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0"})
	b, _ := startStoppable(t, proxyConfig(t, 1, bootstrap, metadata, "max.connections=50"))
	r := dial(t, b.Addr("INTERNAL"))
	roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
	stopLog()
	code, message := alterBrokerConfigs(r, "1", map[string]*string{"max.connections": new("100")})
	if code != kerr.RequestTimedOut.Code {
		t.Errorf("the change = error %d %q, want REQUEST_TIMED_OUT", code, message)
	}
	if got := orNil(describeBrokerConfigs(r, "1")["max.connections"].Value); got != orNil(new("50")) {
		t.Errorf("max.connections = %s, want 50", got)
	}
}
