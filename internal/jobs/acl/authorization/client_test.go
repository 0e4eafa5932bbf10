//go:build linux

package authorization

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/record"
)

// client holds one connection to a broker for each user. Unlike a client library, it never splits, rewrites or retries
// a request. It is not safe for concurrent use.
type client struct {
	address     string
	connections map[string]net.Conn
	versions    map[int16]int16   // the highest version that the broker advertises, by API key
	topicIDs    map[string]string // encoded as JSON, by topic name
	serial      int               // the current value of the placeholder $N in requests; see parse
	// barriers counts the marker ACLs that awaitMetadata has created.
	barriers int
}

// newClient connects to a broker as the super user, and reads the API versions that the broker advertises. The client's
// connections are closed when the test ends.
func newClient(t *testing.T, address string) *client {
	t.Helper()
	c := &client{address: address, connections: map[string]net.Conn{}, versions: map[int16]int16{}, topicIDs: map[string]string{}}
	t.Cleanup(func() {
		for _, conn := range c.connections {
			conn.Close()
		}
	})
	response := c.exchange(t, root, &kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse)
	for _, api := range response.ApiKeys {
		c.versions[api.ApiKey] = api.MaxVersion
	}
	return c
}

// connection returns the user's connection. On first use, it connects and logs in with SASL/PLAIN.
func (c *client) connection(t *testing.T, user string) net.Conn {
	t.Helper()
	if c.connections[user] == nil {
		conn, err := net.Dial("tcp", c.address)
		must(t, err)
		c.connections[user] = conn
		c.exchange(t, user, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
		login := c.exchange(t, user, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00" + password)})
		mustSucceed(t, asJSON(t, login))
	}
	return c.connections[user]
}

// exchange sends a request on the user's connection, and returns the decoded response.
func (c *client) exchange(t *testing.T, user string, request kmsg.Request) kmsg.Response {
	t.Helper()
	conn := c.connection(t, user)
	must(t, conn.SetDeadline(time.Now().Add(testenv.Timeout)))
	const correlationID = 1
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("test"))
	_, err := conn.Write(formatter.AppendRequest(nil, request, correlationID))
	must(t, err)
	var size uint32
	if err = binary.Read(conn, binary.BigEndian, &size); err != nil {
		conn.Close()
		delete(c.connections, user)
		t.Fatalf("%T of %s got no response: %v", request, user, err)
	}
	frame := make([]byte, size)
	_, err = io.ReadFull(conn, frame)
	must(t, err)

	headerSize := 4 // the correlation ID
	if request.IsFlexible() && kmsg.Key(request.Key()) != kmsg.ApiVersions {
		headerSize++ // the header's empty list of tagged fields
	}
	response := request.ResponseKind()
	must(t, response.ReadFrom(frame[headerSize:]))
	return response
}

// send sends a request that is written in the syntax of [client.parse], and returns the response as JSON.
func (c *client) send(t *testing.T, user, text string) string {
	t.Helper()
	return asJSON(t, c.exchange(t, user, c.parse(t, text)))
}

// apply repeats a request as the super user until it succeeds, and returns the response. An empty text does nothing.
func (c *client) apply(t *testing.T, text string) (response string) {
	t.Helper()
	if text != "" {
		testenv.Eventually(t, "success of "+text, func() bool {
			response = c.send(t, root, text)
			return len(errorCodes(response)) == 0
		})
	}
	return response
}

var topicIDVariable = regexp.MustCompile(`\$ID\((.*?)\)`)

// parse builds a request from text: an API's name, followed by the fields of its kmsg struct as JSON. The version
// defaults to the highest that both kmsg and the broker support. These placeholders are replaced: $N by the three-digit
// number c.serial, $ID(name) by a topic's ID, and $RECORDS and $TRANSACTIONAL by record batches.
func (c *client) parse(t *testing.T, text string) kmsg.Request {
	t.Helper()
	api, fields, _ := strings.Cut(text, " ")
	fields = strings.ReplaceAll(fields, "$N", strconv.Itoa(c.serial))
	fields = strings.ReplaceAll(fields, "$RECORDS", asJSON(t, record.Batch([]byte("v"))))
	fields = strings.ReplaceAll(fields, "$TRANSACTIONAL", asJSON(t, transactionalBatch()))
	for _, match := range topicIDVariable.FindAllStringSubmatch(fields, -1) {
		fields = strings.ReplaceAll(fields, match[0], c.topicID(t, match[1]))
	}
	request := kmsg.RequestForKey(rowsForAPI(api)[0].Key)
	request.SetVersion(min(request.MaxVersion(), c.versions[request.Key()]))
	decoder := json.NewDecoder(strings.NewReader(fields))
	decoder.DisallowUnknownFields()
	must(t, decoder.Decode(request))
	return request
}

// topicID returns a topic's ID, encoded as JSON. It requests the ID from the broker only once.
func (c *client) topicID(t *testing.T, name string) string {
	t.Helper()
	if c.topicIDs[name] == "" {
		var metadata kmsg.MetadataResponse
		response := c.apply(t, fmt.Sprintf(`Metadata {"Topics":[{"Topic":%q}]}`, name))
		must(t, json.Unmarshal([]byte(response), &metadata))
		c.topicIDs[name] = asJSON(t, metadata.Topics[0].TopicID)
	}
	return c.topicIDs[name]
}

func transactionalBatch() []byte {
	const checksumAt, attributesAt, transactional = 17, 21, 1 << 4
	batch := record.Batch([]byte("v"))
	binary.BigEndian.PutUint16(batch[attributesAt:], transactional)
	binary.BigEndian.PutUint32(batch[checksumAt:], crc32.Checksum(batch[attributesAt:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}

// createResources creates a topic, a group with an offset and an open transaction, all named app.
func (c *client) createResources(t *testing.T) {
	t.Helper()
	c.apply(t, `CreateTopics {"Topics":[{"Topic":"app","NumPartitions":1,"ReplicationFactor":1}]}`)
	c.apply(t, `FindCoordinator {"CoordinatorKeys":["app"]}`)
	c.apply(t, `FindCoordinator {"CoordinatorKeys":["app"],"CoordinatorType":1}`)
	c.apply(t, `OffsetCommit {"Group":"app","Topics":[{"Topic":"app","TopicID":$ID(app),"Partitions":[{}]}]}`)
	var producer kmsg.InitProducerIDResponse
	response := c.apply(t, `InitProducerId {"TransactionalID":"app","TransactionTimeoutMillis":7200000}`)
	must(t, json.Unmarshal([]byte(response), &producer))
	const begin = `AddPartitionsToTxn {"Version":3,"TransactionalID":"app","ProducerID":%d,"ProducerEpoch":%d,"Topics":[{"Topic":"app","Partitions":[0]}]}`
	c.apply(t, fmt.Sprintf(begin, producer.ProducerID, producer.ProducerEpoch))
}

// replaceACLs deletes all ACLs, and then gives user number i the ACLs of sets[i].
func (c *client) replaceACLs(t *testing.T, sets []aclSet) {
	t.Helper()
	c.apply(t, `DeleteAcls {"Filters":[{"ResourceType":"ANY","ResourcePatternType":"ANY","Operation":"ANY","PermissionType":"ANY"}]}`)
	request := &kmsg.CreateACLsRequest{Version: 3}
	for i, set := range sets {
		for _, b := range set {
			request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType:        kmsg.ACLResourceType(b.Type),
				ResourceName:        b.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind),
				Principal:           "User:" + userName(i),
				Host:                b.Host,
				Operation:           kmsg.ACLOperation(b.Operation),
				PermissionType:      kmsg.ACLPermissionType(b.Permission),
			})
		}
	}
	mustSucceed(t, asJSON(t, c.exchange(t, root, request)))
	c.awaitMetadata(t)
}

// awaitMetadata waits until the broker and the controller's authorizer have applied every change that the controller
// has acknowledged. Both apply metadata batches in order, but the changes within a batch in any order. So one marker
// ACL is not enough, since it may share a batch with earlier changes. awaitMetadata creates two, one after the other,
// and waits for each to take effect.
func (c *client) awaitMetadata(t *testing.T) {
	t.Helper()
	for range 2 {
		c.barriers++
		marker := fmt.Sprintf(`{"ResourceType":"TOPIC","ResourceName":"barrier-%d","ResourcePatternType":"LITERAL",`+
			`"Principal":"User:%s","Host":"*","Operation":"DELETE","PermissionType":"ALLOW"}`, c.barriers, observer)
		c.apply(t, `CreateAcls {"Creations":[`+marker+`]}`)
		testenv.Eventually(t, "the broker has the latest ACL", func() bool {
			return strings.Contains(c.send(t, root, "DescribeAcls "+marker), "barrier-")
		})
		forwarded := fmt.Sprintf(`DeleteTopics {"TimeoutMillis":60000,"Topics":[{"Topic":"barrier-%d"}]}`, c.barriers)
		testenv.Eventually(t, "the controller has the latest ACL", func() bool {
			// The broker forwards DeleteTopics to the controller, which allows it only with the marker ACL.
			response := c.send(t, observer, forwarded)
			return !slices.ContainsFunc(errorCodes(response), isDenial)
		})
	}
}

func asJSON(t *testing.T, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	must(t, err)
	return string(text)
}

var errorCodeField = regexp.MustCompile(`"ErrorCode":(-?[1-9]\d*)`)

// errorCodes returns the distinct non-zero error codes anywhere in a response, sorted.
func errorCodes(response string) (codes []int16) {
	for _, match := range errorCodeField.FindAllStringSubmatch(response, -1) {
		code, _ := strconv.Atoi(match[1])
		codes = append(codes, int16(code))
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

func mustSucceed(t *testing.T, response string) {
	t.Helper()
	if codes := errorCodes(response); len(codes) > 0 {
		t.Fatalf("errors %v in %.500s", codes, response)
	}
}
