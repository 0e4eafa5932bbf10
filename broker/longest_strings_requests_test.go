package broker_test

import (
	"fmt"
	"maps"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// fieldValues holds values for the fields of a request, by field name. nil leaves a field at its default.
type fieldValues map[string]any

// acceptedValues returns values with which a broker accepts most requests, and so stores their strings.
func acceptedValues() fieldValues {
	return fieldValues{
		"Topic": "t", "ResourceName": "t", "Principal": "User:a", "Host": "*", "ProtocolType": "consumer",
		"ServerAssignor": "uniform", "ResourceType": 2, "ResourcePatternType": 3, "Operation": 3, "PermissionType": 3,
		"SessionTimeoutMillis": 60_000, "RebalanceTimeoutMillis": 1000, "TransactionTimeoutMillis": 60_000,
		"Acks": 1, "Records": batch("v"), "NumPartitions": 1, "ReplicationFactor": 1, "ReplicaAssignment": nil,
		"Iterations": 4096, "Salt": []byte("salt"), "SaltedPassword": make([]byte, 32), "IncludeSynonyms": true,
	}
}

// requestVariants returns the forms in which an API is tested, as changes to [acceptedValues].
func requestVariants(req kmsg.Request) []fieldValues {
	switch req.(type) {
	case *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest, *kmsg.DescribeConfigsRequest:
		return []fieldValues{
			{"Name": "retention.ms", "Value": "1"},
			{"Name": throttledReplicas, "Value": "1:1"},
			{"Name": throttledReplicas, "Value": "2:2", "Op": 2},
			{"ResourceType": 4, "ResourceName": "1", "Name": "max.connections", "Value": "1000"},
			{"ResourceType": 4, "ResourceName": "", "Name": "config.providers", "Op": 2},
			{"ResourceType": 8, "ResourceName": "1"},
			{"ResourceType": 16, "Name": "metrics"},
			{"ResourceType": 32, "Name": "share.auto.offset.reset", "Value": "earliest"},
		}
	case *kmsg.CreateTopicsRequest:
		return []fieldValues{{"Topic": "new", "Name": "retention.ms", "Value": "1"}, {"Topic": "new", "Name": throttledReplicas, "Value": "1:1"}}
	case *kmsg.DeleteACLsRequest:
		return []fieldValues{{"Operation": 4}} // matches none of the created ACLs
	case *kmsg.DeleteTopicsRequest:
		return []fieldValues{{"Topic": "missing"}}
	case *kmsg.JoinGroupRequest, *kmsg.OffsetCommitRequest:
		return []fieldValues{{"MemberID": ""}, {"MemberID": "", "InstanceID": nil}}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		none := []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		return []fieldValues{{"Topics": none}, {"Topics": none, "MemberID": ""}, {"Topics": none, "MemberID": "", "InstanceID": nil}}
	case *kmsg.AlterClientQuotasRequest:
		return []fieldValues{{"Type": "user", "Key": "producer_byte_rate", "Value": 1e9}}
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		return []fieldValues{{"Mechanism": 1, "Deletions": nil}, {"Mechanism": 1, "Upsertions": nil}}
	case *kmsg.UnregisterBrokerRequest:
		return []fieldValues{{"BrokerID": 99}}
	case *protocol.CloseConnectionsRequest:
		return []fieldValues{{"ValidateOnly": true}}
	}
	return []fieldValues{nil}
}

// filledRequest is a request with one element in each list, and a value in each string.
type filledRequest struct {
	req      kmsg.Request
	clientID string
	strings  []stringField // the client ID, and all strings of req
}

type stringField struct {
	path  string
	value reflect.Value
}

// emptyRequest is like [requestFor], but also knows PushConfig.
func emptyRequest(key, version int16) kmsg.Request {
	req := requestFor(key)
	if key == protocol.DefaultPushConfigKey {
		req = protocol.NewPtrPushConfigRequest()
	}
	req.SetVersion(version)
	return req
}

// newFilledRequest builds a request from a variant. Strings for which it has no value are set to name.
func newFilledRequest(key, version int16, variant fieldValues, name string) *filledRequest {
	f := &filledRequest{req: emptyRequest(key, version), clientID: name}
	f.strings = []stringField{{"client ID", reflect.ValueOf(&f.clientID).Elem()}}
	values := acceptedValues()
	maps.Copy(values, variant)
	f.fill("", reflect.ValueOf(f.req).Elem(), values, name)
	return f
}

func (f *filledRequest) fill(path string, v reflect.Value, values fieldValues, name string) {
	value, hasValue := values[path[strings.LastIndex(path, ".")+1:]]
	switch kind := v.Kind(); {
	case !v.CanSet(), hasValue && value == nil:
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(path, v.Elem(), values, name)
	case kind == reflect.String:
		v.SetString(name)
		if hasValue {
			v.SetString(fmt.Sprint(value))
		}
		f.strings = append(f.strings, stringField{path, v})
	case hasValue && reflect.ValueOf(value).CanConvert(v.Type()):
		v.Set(reflect.ValueOf(value).Convert(v.Type()))
	case kind == reflect.Struct:
		if d, ok := reflect.TypeAssert[interface{ Default() }](v.Addr()); ok && path != "" {
			d.Default()
		}
		for field, fieldValue := range v.Fields() {
			f.fill(path+"."+field.Name, fieldValue, values, name)
		}
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		f.fill(path, v.Index(0), values, name)
	}
}

// readRequests returns requests that list all that a broker stores, and describe what has one of the names.
func readRequests(names ...string) []kmsg.Request {
	configs := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
	for _, name := range append([]string{"", "1", "t", "new"}, names...) {
		for _, kind := range []kmsg.ConfigResourceType{2, 4, 16, 32} {
			configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name})
		}
	}
	reads := []kmsg.Request{
		configs, &kmsg.MetadataRequest{}, &kmsg.ListGroupsRequest{}, kmsg.NewPtrListTransactionsRequest(),
		&kmsg.ListConfigResourcesRequest{}, &kmsg.DescribeClientQuotasRequest{}, &kmsg.DescribeUserSCRAMCredentialsRequest{},
		&kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
		&kmsg.DescribeGroupsRequest{Groups: names}, &kmsg.ConsumerGroupDescribeRequest{Groups: names},
		&kmsg.ShareGroupDescribeRequest{GroupIDs: names}, &kmsg.DescribeTransactionsRequest{TransactionalIDs: names},
		protocol.NewPtrListClientConnectionsRequest(), protocol.NewPtrDescribeConnectionsRequest(),
		protocol.NewPtrDescribeClientConfigsRequest(), protocol.NewPtrDescribeLimitsRequest(),
	}
	for _, name := range names {
		reads = append(reads, &kmsg.OffsetFetchRequest{
			Group: name, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}},
			Groups: []kmsg.OffsetFetchRequestGroup{{Group: name, MemberEpoch: -1}},
		})
	}
	return reads
}
