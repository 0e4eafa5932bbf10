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

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/testenv"
)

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
			dir := "log.dirs=" + t.TempDir()
			client, stop := startForLongStrings(t, dir)
			names := client.sendAll(padding)
			stop()
			client, _ = startForLongStrings(t, dir)
			client.readBack(names...)
		})
	}
}

func TestLongTheLongestStringsPassThroughAProxy(t *testing.T) {
	testenv.Long(t, "starts Apache Kafka")
	t.Parallel()
	t.Run("shared engine", func(t *testing.T) {
		bootstrap, _, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Nodes: 1, Log: failOnEncodingErrors(t)})
		client, _ := startForLongStrings(t, "engine.bootstrap.servers="+bootstrap)
		client.sendAll("0")
	})
	t.Run("Kafka", func(t *testing.T) {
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
	// listed holds the types of the read requests whose response was large enough for a long string.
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
// returns the names under which that is stored.
func (c *longStringClient) sendAll(padding string) (names []string) {
	c.prepare()
	cases := 0
	for _, key := range slices.Sorted(maps.Keys(c.versions)) {
		for _, version := range c.versions[key] {
			for _, variant := range requestVariants(emptyRequest(key, version)) {
				for i := range newFilledRequest(key, version, variant, "").strings {
					cases++
					name := fmt.Sprintf("n%dx", cases)
					if c.sendPadded(newFilledRequest(key, version, variant, name), i, name, padding) {
						names = append(names, name)
					}
				}
			}
		}
	}
	c.readBack(names...)
	c.exchange(dial(c.t, c.addr), "", protocol.NewPtrDescribeClosedConnectionsRequest())
	c.t.Logf("%d strings in %d APIs, %d accepted changes, %d responses", cases, len(c.versions), len(names), c.responses)
	for _, api := range []string{
		"ListGroups", "ListTransactions", "ListConfigResources", "DescribeACLs", "DescribeClientQuotas",
		"DescribeUserSCRAMCredentials", "DescribeConnections", "DescribeClientConfigs",
	} {
		if !c.listed[api+"Request"] {
			c.t.Errorf("%s never returned a long string, want one to be stored", api)
		}
	}
	return names
}

// prepare creates the topic "t", and waits for Kafka's coordinators.
func (c *longStringClient) prepare() {
	r := dial(c.t, c.addr)
	createTopicWithConfigs(r, "t")
	for coordinatorType, key := range []kmsg.Key{kmsg.OffsetCommit, kmsg.InitProducerID} {
		testenv.Eventually(c.t, "a coordinator", func() bool {
			c.exchange(r, "", &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "first", CoordinatorType: int8(coordinatorType)})
			return succeeded(c.exchange(r, "", newFilledRequest(key.Int16(), 2, fieldValues{"MemberID": ""}, "first").req))
		})
	}
}

func succeeded(resp kmsg.Response) bool {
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
	if !c.readsOnlyAtEnd {
		c.readBack(name, long)
		r.close()
	}
	return true
}

// readBack sends all [readRequests] in their oldest and newest version.
func (c *longStringClient) readBack(names ...string) {
	r := dial(c.t, c.addr)
	defer r.close()
	for _, req := range readRequests(names...) {
		for _, version := range c.versions[req.Key()] {
			req.SetVersion(version)
			resp := c.exchange(r, "", req)
			api := reflect.TypeOf(req).Elem().Name()
			c.listed[api] = c.listed[api] || len(resp.AppendTo(nil)) > wire.MaxStringLength
		}
	}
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
