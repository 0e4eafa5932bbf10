package broker_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// storedLongStrings are the fields that must return a long string, also after a restart.
var storedLongStrings = []string{
	"ListGroups.Groups.Group", "ListTransactions.TransactionStates.TransactionalID", "ListConfigResources",
	"DescribeACLs", "DescribeClientQuotas", "DescribeUserSCRAMCredentials", "DescribeConfigs.Resources.Configs.Value",
	"DescribeGroups.Groups.Group", "ConsumerGroupDescribe.Groups.Group",
}

func TestTheLongestStringsAreAnsweredAndReadBack(t *testing.T) {
	t.Parallel()
	client, _ := startForLongStrings(t)
	client.readsOnlyAtEnd = true
	client.sendAll("0")
}

func TestLongTheLongestStringsAreReadBackAfterARestart(t *testing.T) {
	testenv.Long(t, "sends each string of each request twice")
	t.Parallel()
	for name, padding := range map[string]string{"digits": "0", "not UTF-8": "\xff"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := "log.dirs=" + t.TempDir()
			client, stop := startForLongStrings(t, dir)
			names := client.sendAll(padding)
			stop()
			client, _ = startForLongStrings(t, dir)
			// A name that is not UTF-8 has changed.
			for _, group := range roundTrip[*kmsg.ListGroupsResponse](dial(t, client.addr), &kmsg.ListGroupsRequest{}).Groups {
				names = append(names, group.Group)
			}
			client.readAll(names)
			client.wantListed(storedLongStrings...)
		})
	}
}

func TestLongTheLongestStringsPassThroughAProxy(t *testing.T) {
	testenv.Long(t, "starts Apache Kafka")
	t.Parallel()
	t.Run("shared engine", func(t *testing.T) {
		t.Parallel()
		bootstrap, _, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Nodes: 1, Log: failOnEncodingErrors(t)})
		client, _ := startForLongStrings(t, "engine.bootstrap.servers="+bootstrap)
		client.sendAll("0")
	})
	t.Run("Kafka", func(t *testing.T) {
		t.Parallel()
		addr, checked := startKafkaBehindRequestCheck(t)
		_, metadata, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
		client, _ := startForLongStrings(t, "engine.bootstrap.servers="+addr, "metadata.bootstrap.servers="+metadata)
		client.sendAll("0")
		t.Logf("Kafka got %d requests", checked.Load())
		if checked.Load() < int64(client.responses)/4 {
			t.Errorf("only %d requests to Kafka were checked, for %d responses", checked.Load(), client.responses)
		}
	})
}

// failOnEncodingErrors returns a logger that fails the test at a panic, and at a message that could not be encoded.
func failOnEncodingErrors(t *testing.T) *slog.Logger {
	t.Helper()
	return slog.New(logFunc(func(r slog.Record) {
		r.Attrs(func(a slog.Attr) bool {
			if err, _ := a.Value.Any().(error); r.Message == panicLine || errors.Is(err, wire.ErrLongString) {
				t.Errorf("%s: %v", r.Message, a)
			}
			return true
		})
	}))
}

// longStringClient sends requests with long strings to one broker, and checks the encoding of each response.
type longStringClient struct {
	t         *testing.T
	addr      netip.AddrPort
	versions  map[int16][]int16 // the oldest and the newest version of each API
	current   string            // describes the latest long string, for failures
	responses int
	// readsOnlyAtEnd saves time, but misses the values that a later request replaces.
	readsOnlyAtEnd bool
	// listed holds the APIs, and the paths of their fields, that have returned a long string.
	listed map[string]bool
}

func startForLongStrings(t *testing.T, properties ...string) (_ *longStringClient, stop func()) {
	t.Helper()
	cfg := configFromProperties(t, append(properties, "node.id=1", withAuthorizer, "super.users=User:ANONYMOUS",
		"client.config.policy.class.name=store", "client.config.max.bytes=100000")...)
	cfg.StartTimeout = 5 * time.Minute // Kafka may still be starting
	b, stop := startStoppable(t, cfg, broker.WithLog(failOnEncodingErrors(t)))
	c := &longStringClient{t: t, addr: b.Addr("PLAINTEXT"), versions: map[int16][]int16{}, listed: map[string]bool{}}
	for _, api := range roundTrip[*kmsg.ApiVersionsResponse](dial(t, c.addr), versionsRequest(3)).ApiKeys {
		c.versions[api.ApiKey] = slices.Compact([]int16{api.MinVersion, api.MaxVersion})
	}
	c.versions[kmsg.Produce.Int16()][0] = 3 // as in Kafka, older versions are advertised but not served
	return c, stop
}

// sendAll pads each string of each request to the longest legal length, one at a time, and reads what was stored. It
// returns the short and the long names under which that is stored.
func (c *longStringClient) sendAll(padding string) (names []string) {
	c.prepare()
	cases := 0
	for _, key := range slices.Sorted(maps.Keys(c.versions)) {
		for _, version := range c.versions[key] {
			for _, variant := range requestVariants(emptyRequest(key, version)) {
				for i := range newFilledRequest(key, version, variant, "").strings {
					cases++
					name := fmt.Sprintf("n%dx", cases)
					f := newFilledRequest(key, version, variant, name)
					if c.sendPadded(f, i, name, padding) {
						names = append(names, name, f.strings[i].value.String())
					}
				}
			}
		}
	}
	c.readAll(names)
	c.exchange(dial(c.t, c.addr), "", protocol.NewPtrDescribeClosedConnectionsRequest())
	c.t.Logf("%d strings in %d APIs, %d accepted changes, %d responses", cases, len(c.versions), len(names)/2, c.responses)
	c.wantListed(storedLongStrings...)
	c.wantListed("DescribeConnections", "DescribeClientConfigs", "DescribeGroups.Groups.Members",
		"ConsumerGroupDescribe.Groups.Members")
	return names
}

func (c *longStringClient) wantListed(paths ...string) {
	c.t.Helper()
	for _, path := range paths {
		if !c.listed[path] {
			c.t.Errorf("%s never returned a long string, want one to be stored", path)
		}
	}
}

// prepare creates the topic "t", and waits for Kafka's coordinators.
func (c *longStringClient) prepare() {
	r := dial(c.t, c.addr)
	createTopicWithConfigs(r)
	for coordinatorType, key := range []kmsg.Key{kmsg.OffsetCommit, kmsg.InitProducerID} {
		testenv.Eventually(c.t, "a coordinator", func() bool {
			c.exchange(r, "", &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "first", CoordinatorType: int8(coordinatorType)})
			return succeeded(c.exchange(r, "", newFilledRequest(key.Int16(), 2, fieldValues{"MemberID": ""}, "first").req))
		})
	}
}

func succeeded(resp kmsg.Response) bool {
	if join, ok := resp.(*kmsg.JoinGroupResponse); ok { // its members have no error codes
		return join.ErrorCode == 0
	}
	return slices.Contains(innermostErrorCodes(reflect.ValueOf(resp).Elem()), 0)
}

var readOnlyRequest = regexp.MustCompile(`^(Describe|List|Find|Fetch|OffsetF)|DescribeRequest`)

// sendPadded pads one string of a request, and sends it. If that may have stored something, it reads that back and
// returns true.
func (c *longStringClient) sendPadded(f *filledRequest, index int, name, padding string) bool {
	field := f.strings[index]
	long := field.value.String() + strings.Repeat(padding, wire.MaxStringLength-field.value.Len())
	field.value.SetString(long)
	api := reflect.TypeOf(f.req).Elem().Name()
	c.current = fmt.Sprintf("%s of %s v%d", field.path, api, f.req.GetVersion())
	r := dial(c.t, c.addr)
	if resp := c.exchange(r, f.clientID, f.req); !succeeded(resp) || readOnlyRequest.MatchString(api) {
		r.close()
		return false
	}
	if key := kmsg.Key(f.req.Key()); key == kmsg.JoinGroup || key == kmsg.ConsumerGroupHeartbeat {
		// The member may have expired by the end. Each name gets its own request, for the reason in readAll.
		for _, group := range []string{name, long} {
			c.read(r, &kmsg.DescribeGroupsRequest{Groups: []string{group}})
			c.read(r, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}})
		}
	}
	if !c.readsOnlyAtEnd {
		c.readBack(name, long)
		r.close()
	}
	return true
}

// readAll reads back any number of names, within the broker's limit for the size of a request. It reads the short names
// apart, because Kafka fails a whole response if one error message quotes a long name.
func (c *longStringClient) readAll(names []string) {
	var short, long []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if len(name) < wire.MaxStringLength/2 {
			short = append(short, name)
		} else {
			long = append(long, name)
		}
	}
	c.readBack(short...)
	for chunk := range slices.Chunk(long, 100) {
		c.readBack(chunk...)
	}
}

// readBack sends all [readRequests].
func (c *longStringClient) readBack(names ...string) {
	r := dial(c.t, c.addr)
	defer r.close()
	for _, req := range readRequests(names...) {
		c.read(r, req)
	}
}

// read sends req in its oldest and newest version.
func (c *longStringClient) read(r *rawConn, req kmsg.Request) {
	api := strings.TrimSuffix(reflect.TypeOf(req).Elem().Name(), "Request")
	for _, version := range c.versions[req.Key()] {
		req.SetVersion(version)
		if resp := c.exchange(r, "", req); len(resp.AppendTo(nil)) > wire.MaxStringLength { // the search is slow
			c.noteLongStrings(api, reflect.ValueOf(resp))
		}
	}
}

// noteLongStrings adds the paths that lead to a long string to c.listed, and reports whether v has one. It skips errors
// and unknown groups, which only repeat the request's name.
func (c *longStringClient) noteLongStrings(path string, v reflect.Value) (found bool) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.String:
		found = v.Len() > wire.MaxStringLength-2*utf8.UTFMax // shortening drops the characters that it splits
	case reflect.Struct:
		code := v.FieldByName("ErrorCode")
		if code.IsValid() && !code.IsZero() || v.FieldByName("State").String() == "Dead" {
			return false
		}
		for field, value := range v.Fields() {
			found = c.noteLongStrings(path+"."+field.Name, value) || found
		}
	case reflect.Slice:
		for i := range v.Len() {
			found = c.noteLongStrings(path, v.Index(i)) || found
		}
	default:
	}
	if found {
		c.listed[path] = true
	}
	return found
}

// exchange sends req, and returns the response, which must be well-formed.
func (c *longStringClient) exchange(r *rawConn, clientID string, req kmsg.Request) kmsg.Response {
	sendAs(r, clientID, req)
	resp := req.ResponseKind()
	body, err := r.readResponse(resp.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16())
	if err == nil {
		err = decodeWhole(resp, body)
	}
	if err != nil {
		c.t.Errorf("after the longest %s, the response to %T v%d: %v", c.current, req, req.GetVersion(), err)
		r.conn = dial(c.t, c.addr).conn
	}
	c.responses++
	return resp
}

type wireMessage interface {
	ReadFrom([]byte) error
	AppendTo([]byte) []byte
}

// decodeWhole decodes body into message. It fails unless that uses the last byte, and all strings are legal.
func decodeWhole(message wireMessage, body []byte) error {
	if err := message.ReadFrom(body); err != nil {
		return err
	}
	if wire.HasLongString(message) {
		return wire.ErrLongString
	}
	if again := message.AppendTo(nil); len(again) != len(body) {
		return fmt.Errorf("only %d of %d bytes were decoded", len(again), len(body))
	}
	return nil
}

// startKafkaBehindRequestCheck starts Kafka behind a relay that checks the encoding of each request. It returns the
// relay's address, which Kafka advertises, and the count of checked requests.
func startKafkaBehindRequestCheck(t *testing.T) (addr string, checked *atomic.Int64) {
	t.Helper()
	listener, err := net.Listen("tcp", engineHost+":0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	addr = listener.Addr().String()
	kafkaAddr := startKafka(t, "advertised.listeners=PLAINTEXT://"+addr, "group.initial.rebalance.delay.ms=0")
	checked = new(atomic.Int64)
	relay := func(proxy net.Conn) {
		defer proxy.Close()
		kafka, dialErr := net.Dial("tcp", kafkaAddr)
		if dialErr != nil {
			return // Kafka is still starting
		}
		defer kafka.Close()
		running.Go(func() {
			defer proxy.Close()
			_, _ = io.Copy(proxy, kafka)
		})
		for checkNextRequest(t, io.TeeReader(proxy, kafka)) {
			checked.Add(1)
		}
	}
	running.Go(func() {
		for {
			conn, acceptErr := listener.Accept()
			if acceptErr != nil {
				return
			}
			running.Go(func() { relay(conn) })
		}
	})
	return addr, checked
}

// checkNextRequest reads one request, which must be well-formed. It returns false at the end of the stream.
func checkNextRequest(t *testing.T, stream io.Reader) bool {
	t.Helper()
	var size uint32
	if binary.Read(stream, binary.BigEndian, &size) != nil {
		return false
	}
	var frame bytes.Buffer
	if _, err := io.CopyN(&frame, stream, int64(size)); err != nil {
		return false
	}
	header, body, err := wire.ParseHeader(frame.Bytes(), func(key, version int16) bool { return emptyRequest(key, version).IsFlexible() })
	if err == nil {
		err = decodeWhole(emptyRequest(header.Key, header.Version), body)
	}
	if err != nil {
		t.Errorf("%s v%d to Kafka: %v", kmsg.NameForKey(header.Key), header.Version, err)
	}
	return true
}
