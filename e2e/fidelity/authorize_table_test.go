package fidelity

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// requestsFile has lines of the form "API version {fields, named as in kmsg}". Each indented line below such a line is
// one set of ACLs with which the request is sent. A "-" stands for no ACLs.
const requestsFile = "../../broker/testdata/authorize.txt"

// tableRequest is one request of requestsFile with one set of ACLs.
type tableRequest struct {
	api, body, acls string
	version         int16
	user            string // the user who sends the request; each set of ACLs has its own user
}

// label returns the key of this request in a case's result.
func (r tableRequest) label(version int16) string {
	return fmt.Sprintf("v%d %s [%s]", version, r.body, r.acls)
}

// perRequestTopics matches the names of topics that a request creates or deletes. Each request gets its own suffix for
// them.
var perRequestTopics = regexp.MustCompile(`\b(gone|fresh2?)\b`)

// readRequests parses requestsFile. It skips the ACL APIs, which have their own cases.
func readRequests(t *testing.T) []tableRequest {
	t.Helper()
	f, err := os.Open(requestsFile)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var requests []tableRequest
	var current tableRequest
	scanner := bufio.NewScanner(f)
	scanner.Buffer(nil, 1<<20)
	for scanner.Scan() {
		line := scanner.Text()
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
		case !strings.HasPrefix(line, " "):
			words := strings.SplitN(line, " ", 3)
			current = tableRequest{api: words[0], body: words[2]}
			if _, err := fmt.Sscan(words[1], &current.version); err != nil {
				t.Fatal(line, err)
			}
		case !strings.HasSuffix(current.api, "ACLs"):
			entry := current
			n := len(requests)
			entry.user = fmt.Sprintf("u%d", n)
			uniqueName := func(name string) string { return fmt.Sprintf("%s-%d", name, n) }
			entry.body = perRequestTopics.ReplaceAllStringFunc(entry.body, uniqueName)
			entry.acls = perRequestTopics.ReplaceAllStringFunc(strings.TrimSpace(line), uniqueName)
			if entry.acls == "-" {
				entry.acls = ""
			}
			requests = append(requests, entry)
		}
	}
	return requests
}

// parseACLs returns the ACLs with which the request is sent. They are for the request's user unless they name another.
func (r tableRequest) parseACLs(t *testing.T) []aclCreation {
	t.Helper()
	var acls []aclCreation
	for text := range strings.SplitSeq(r.acls, ";") {
		words := strings.Fields(text)
		if len(words) == 0 {
			continue
		}
		if len(words) > 4 { // the fifth word names a user
			words[4] = "User:" + words[4]
		}
		acls = append(acls, parseACL(t, strings.Join(words, " "), "User:"+r.user))
	}
	return acls
}

// build returns the request for broker p, with that broker's topic IDs. A topic name such as "id:one" is sent as an ID
// without a name. A Records field with the text "plain" or "transactional" is replaced by a record batch of that kind.
func (r tableRequest) build(t *testing.T, p *brokerProcess, version int16) kmsg.Request {
	t.Helper()
	req := newRequest(t, r.api)
	req.SetVersion(version)
	var fields any
	if err := json.Unmarshal([]byte(r.body), &fields); err != nil {
		t.Fatalf("%s %s: %v", r.api, r.body, err)
	}
	setFromJSON(t, reflect.ValueOf(req).Elem(), fields)
	p.fillIDsAndRecords(reflect.ValueOf(req).Elem())
	return req
}

// newRequest returns an empty request of the API that kmsg knows by the name api. It fails t if there is no such API.
func newRequest(t *testing.T, api string) kmsg.Request {
	t.Helper()
	const keyLimit int16 = 200 // above every API key in kmsg
	for key := range keyLimit {
		if kmsg.NameForKey(key) == api {
			return kmsg.RequestForKey(key)
		}
	}
	t.Fatalf("no API %s", api)
	return nil
}

// setFromJSON sets the fields of a kmsg struct from decoded JSON, and leaves the other fields at their defaults.
// encoding/json cannot be used, because it expects names for kmsg's enums and the table has numbers.
func setFromJSON(t *testing.T, v reflect.Value, from any) {
	t.Helper()
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	if d, ok := reflect.TypeAssert[interface{ Default() }](v.Addr()); ok {
		d.Default()
	}
	switch from := from.(type) {
	case map[string]any:
		for name, value := range from {
			field := v.FieldByName(name)
			if !field.IsValid() {
				t.Fatalf("%s has no field %s", v.Type(), name)
			}
			setFromJSON(t, field, value)
		}
	case []any:
		v.Set(reflect.MakeSlice(v.Type(), len(from), len(from)))
		for i := range from {
			setFromJSON(t, v.Index(i), from[i])
		}
	case float64:
		if v.CanFloat() {
			v.SetFloat(from)
		} else {
			v.SetInt(int64(from))
		}
	case string:
		if v.Kind() == reflect.Slice {
			v.SetBytes([]byte(from))
		} else {
			v.SetString(from)
		}
	case bool:
		v.SetBool(from)
	}
}

// fillIDsAndRecords walks through the request value v, and fills in the broker's topic IDs and real record batches.
func (p *brokerProcess) fillIDsAndRecords(v reflect.Value) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			p.fillIDsAndRecords(v.Index(i))
		}
	case reflect.Struct:
		if records := v.FieldByName("Records"); records.IsValid() {
			records.SetBytes(singleRecordBatch(string(records.Bytes())))
		}
		p.fillTopicID(v)
		for _, field := range v.Fields() {
			p.fillIDsAndRecords(field)
		}
	default:
	}
}

// fillTopicID sets the TopicID field of the struct v, if it has one, from its Topic field. A name with the prefix "id:"
// is cleared, so that only the ID is sent. An optional name without that prefix gets no ID. An unknown topic gets a
// made-up ID, and a struct without a Topic field gets the ID of the topic "one".
func (p *brokerProcess) fillTopicID(v reflect.Value) {
	id, name := v.FieldByName("TopicID"), v.FieldByName("Topic")
	if !id.IsValid() {
		return
	}
	if !name.IsValid() {
		if id.Type() == reflect.TypeFor[[16]byte]() {
			id.Set(reflect.ValueOf(p.topicID("one")))
		}
		return
	}
	var text string
	switch {
	case name.Kind() == reflect.String:
		text = name.String()
	case !name.IsNil():
		text = name.Elem().String()
	}
	topic, idOnly := strings.CutPrefix(text, "id:")
	topicID := p.topicID(topic)
	if topicID == ([16]byte{}) && text != "" {
		topicID = [16]byte{1, 2, 3}
	}
	if idOnly || name.Kind() == reflect.String {
		id.Set(reflect.ValueOf(topicID))
	}
	if idOnly {
		name.SetZero()
	}
}

// singleRecordBatch returns an encoded batch with one record. The kind parameter is "plain" or "transactional". If it
// is empty, the result is nil.
func singleRecordBatch(kind string) []byte {
	if kind == "" {
		return nil
	}
	record := kmsg.Record{Length: 7, Value: []byte("v")}
	// Use the current time, because Kafka would delete an old record at its first retention check, 30 s after its
	// start.
	now := time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: record.AppendTo(nil),
		FirstTimestamp: now, MaxTimestamp: now,
	}
	if kind == "transactional" {
		batch.Attributes = 1 << 4 // the transactional flag
	}
	return encodeBatch(batch)
}

// readOnlyAPIs lists the APIs whose requests change nothing, so they can be sent in every version that both brokers
// support.
var readOnlyAPIs = []string{
	"Fetch", "ListOffsets", "Metadata", "OffsetFetch", "FindCoordinator", "DescribeGroups", "ListGroups", "DescribeConfigs", "DescribeLogDirs",
	"OffsetForLeaderEpoch", "DescribeCluster", "DescribeProducers", "DescribeTransactions", "ListTransactions", "ConsumerGroupDescribe",
	"DescribeTopicPartitions", "ListConfigResources", "DescribeClientQuotas", "DescribeQuorum", "ShareGroupDescribe", "DescribeShareGroupOffsets",
}

// commonVersions returns, by API key, the lowest and the highest version that both brokers and kmsg support.
func (b *brokerPair) commonVersions(t *testing.T) map[int16][2]int16 {
	t.Helper()
	common := map[int16][2]int16{}
	for i, p := range b.brokers() {
		req := kmsg.NewPtrApiVersionsRequest()
		req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 3, "fidelity", "1"
		next := map[int16][2]int16{}
		for _, key := range p.requestAsRoot(t, req).(*kmsg.ApiVersionsResponse).ApiKeys {
			kmsgRequest := kmsg.RequestForKey(key.ApiKey)
			if kmsgRequest == nil {
				continue
			}
			low, high := key.MinVersion, min(key.MaxVersion, kmsgRequest.MaxVersion())
			// For the first broker, keep every API. For the second broker, keep only the APIs that the first broker has
			// too.
			if previous, ok := common[key.ApiKey]; ok || i == 0 {
				if ok {
					low, high = max(low, previous[0]), min(high, previous[1])
				}
				next[key.ApiKey] = [2]int16{low, high}
			}
		}
		common = next
	}
	return common
}

// volatileFields lists the response fields that differ from run to run, such as member and producer IDs, timestamps,
// sizes and offsets.
var volatileFields = []string{
	"MemberID", "ProducerID", "ProducerEpoch", "StartTimestamp", "Timestamp", "LogAppendTime", "BaseOffset", "HighWatermark", "LastStableOffset",
	"EndOffset", "Offset", "LogEndOffset", "Size", "TotalBytes", "UsableBytes", "LogDir", "Epoch", "RecordBatches", "AbortedTransactions", "LastTimestamp",
	"Nodes", "CurrentVoters", "Observers", "HeartbeatIntervalMillis", "StateTimestamp", "Documentation",
}

// This test sends each request as a principal with its own set of ACLs, and compares the responses. Each API is one
// case.
func TestRequestsAreAuthorizedLikeKafka(t *testing.T) {
	b := aclPair(t)
	entries := readRequests(t)
	if len(entries) > plainUserCount {
		t.Fatalf("%d questions, and users for %d", len(entries), plainUserCount)
	}
	versions := b.commonVersions(t)
	var acls []aclCreation
	for _, entry := range entries {
		acls = append(acls, entry.parseACLs(t)...)
	}
	b.prepare(t, func(p *brokerProcess) {
		p.mustCreateACLs(t, acls...)
		p.createTopics(t, 1, "one", "two")
		p.awaitCoordinators(t)
		p.commitOffsets(t)
		p.beginTransactions(t)
	})
	var apis []string
	for _, entry := range entries {
		if !slices.Contains(apis, entry.api) {
			apis = append(apis, entry.api)
		}
	}
	for _, api := range apis {
		b.compare(t, "authorize/requests/"+api, func(t *testing.T, p *brokerProcess) any {
			observed := map[string]any{}
			key := newRequest(t, api).Key()
			for _, entry := range entries {
				if entry.api != api {
					continue
				}
				low, high := entry.version, entry.version
				if slices.Contains(readOnlyAPIs, api) {
					high = max(entry.version, versions[key][1])
					if !strings.Contains(entry.body, "id:") {
						low = min(entry.version, versions[key][0])
					}
					if api == "Metadata" {
						low = max(low, min(entry.version, 4)) // older versions would auto-create the topics that they name
					}
				}
				if strings.Contains(entry.body, "gone-") {
					p.createTopics(t, 1, strings.Replace(entry.user, "u", "gone-", 1))
				}
				for version := low; version <= high; version++ {
					resp, err := p.requestAs(t, entry.user, entry.build(t, p, version))
					if err != nil {
						observed[entry.label(version)] = err.Error()
						continue
					}
					observed[entry.label(version)] = sortAllLists(withoutInternalTopics(p.view(resp, volatileFields...)))
				}
				if api == "DeleteGroups" || api == "OffsetDelete" {
					p.commitOffsets(t)
				}
			}
			return observed
		})
	}
	b.prepare(t, func(p *brokerProcess) { p.clearACLs(t) })
}

// withoutInternalTopics removes Kafka's internal topics from a view, because brokerlab stores offsets and transactions
// elsewhere.
func withoutInternalTopics(view any) any {
	switch v := view.(type) {
	case map[string]any:
		for name := range v {
			v[name] = withoutInternalTopics(v[name])
		}
	case []any:
		kept := []any{}
		for _, element := range v {
			fields, _ := element.(map[string]any)
			internal := func(field string) bool {
				return slices.Contains([]any{"__consumer_offsets", "__transaction_state", "__share_group_state"}, fields[field])
			}
			if !internal("Topic") && !internal("Name") {
				kept = append(kept, withoutInternalTopics(element))
			}
		}
		return kept
	}
	return view
}

// sortAllLists sorts every list, at any depth, in a result of [brokerProcess.view].
func sortAllLists(view any) any {
	switch v := view.(type) {
	case map[string]any:
		for name := range v {
			v[name] = sortAllLists(v[name])
		}
	case []any:
		for i := range v {
			v[i] = sortAllLists(v[i])
		}
		return sortList(v)
	}
	return view
}

// awaitCoordinators repeats FindCoordinator until there is a group, a transaction and a share coordinator. These
// requests make Kafka create its internal topics.
func (p *brokerProcess) awaitCoordinators(t *testing.T) {
	t.Helper()
	for coordinatorType := range int8(3) {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.Version = 6
		req.CoordinatorType = coordinatorType
		// A share coordinator requires a key of the form group:topicID:partition. The others accept any key.
		req.CoordinatorKeys = []string{"g1:AAAAAAAAAAAAAAAAAAAAAA:0"}
		kit.Eventually(t, "there is a coordinator", func() bool {
			return p.requestAsRoot(t, req).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode == 0
		})
	}
}

// commitOffsets creates the groups g1 and g2 by committing offsets for the topics "one" and "two".
func (p *brokerProcess) commitOffsets(t *testing.T) {
	t.Helper()
	for _, group := range []string{"g1", "g2"} {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Version = 8
		req.Group = group
		req.Generation = -1
		for i, name := range []string{"one", "two"} {
			topic := kmsg.NewOffsetCommitRequestTopic()
			partition := kmsg.NewOffsetCommitRequestTopicPartition()
			partition.Offset = int64(5 + i)
			topic.Topic, topic.Partitions = name, append(topic.Partitions, partition)
			req.Topics = append(req.Topics, topic)
		}
		kit.Eventually(t, group+" has offsets", func() bool {
			return p.requestAsRoot(t, req).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
	}
}

// beginTransactions begins the transactions x1 and x2, and adds the topics "one" and "two" to each.
func (p *brokerProcess) beginTransactions(t *testing.T) {
	t.Helper()
	for _, id := range []string{"x1", "x2"} {
		begin := kmsg.NewPtrInitProducerIDRequest()
		begin.Version = 4
		begin.TransactionalID = &id
		begin.TransactionTimeoutMillis = 600_000
		begin.ProducerID = -1
		begin.ProducerEpoch = -1
		var producer *kmsg.InitProducerIDResponse
		kit.Eventually(t, id+" has a producer", func() bool {
			producer = p.requestAsRoot(t, begin).(*kmsg.InitProducerIDResponse)
			return producer.ErrorCode == 0
		})
		add := kmsg.NewPtrAddPartitionsToTxnRequest()
		add.Version = 3
		add.TransactionalID = id
		add.ProducerID = producer.ProducerID
		add.ProducerEpoch = producer.ProducerEpoch
		for _, name := range []string{"one", "two"} {
			topic := kmsg.NewAddPartitionsToTxnRequestTopic()
			topic.Topic, topic.Partitions = name, []int32{0}
			add.Topics = append(add.Topics, topic)
		}
		kit.Eventually(t, id+" is begun", func() bool {
			return p.requestAsRoot(t, add).(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
	}
}
