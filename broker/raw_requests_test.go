package broker_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

// flexibleHeaderSize is the size in bytes of a response header with a correlation ID and an empty list of tagged fields.
const flexibleHeaderSize = 5

// rawConn is a connection for sending arbitrary requests or bytes to a broker, without a Kafka client.
type rawConn struct {
	t    *testing.T
	conn net.Conn
	// timeout limits each request with its response.
	timeout time.Duration
}

// newRawConn wraps conn, with a timeout of one minute, and closes it when the test ends.
func newRawConn(t *testing.T, conn net.Conn) *rawConn {
	t.Helper()
	r := &rawConn{t: t, conn: conn, timeout: time.Minute}
	t.Cleanup(r.close)
	r.renewDeadline()
	return r
}

// dial opens a connection that is closed when the test ends.
func dial(t *testing.T, addr netip.AddrPort) *rawConn {
	t.Helper()
	var d net.Dialer
	conn, err := d.DialContext(t.Context(), "tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	return newRawConn(t, conn)
}

// renewDeadline starts the timeout again. It ignores errors, because the next read or write reports a closed connection.
func (r *rawConn) renewDeadline() { _ = r.conn.SetDeadline(time.Now().Add(r.timeout)) }

// close closes the connection. It ignores errors, because the broker may have closed it first.
func (r *rawConn) close() { _ = r.conn.Close() }

// sendFrame sends one request with the given header fields and body.
func (r *rawConn) sendFrame(key, version int16, flexible bool, body []byte) {
	r.t.Helper()
	r.sendBytes(encodeFrame(key, version, flexible, body))
}

// encodeFrame returns a request's length prefix, header and body. If flexible is set, the header ends with an empty
// list of tagged fields.
func encodeFrame(key, version int16, flexible bool, body []byte) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(key))
	b = binary.BigEndian.AppendUint16(b, uint16(version))
	b = binary.BigEndian.AppendUint32(b, 7)      // correlation ID
	b = binary.BigEndian.AppendUint16(b, 0xffff) // null client ID
	if flexible {
		b = append(b, 0) // no tagged fields
	}
	b = append(b, body...)
	lengthPrefix := binary.BigEndian.AppendUint32(nil, uint32(len(b)))
	return append(lengthPrefix, b...)
}

// encodeRequest returns req as a frame, with its length prefix and header.
func encodeRequest(req kmsg.Request) []byte {
	return encodeFrame(req.Key(), req.GetVersion(), req.IsFlexible(), req.AppendTo(nil))
}

func (r *rawConn) sendBytes(b []byte) {
	r.t.Helper()
	r.renewDeadline()
	if _, err := r.conn.Write(b); err != nil {
		r.t.Fatalf("write: %v", err)
	}
}

// send sends req without reading the response.
func (r *rawConn) send(req kmsg.Request) {
	r.t.Helper()
	r.sendBytes(encodeRequest(req))
}

// readResponse reads one response and returns its body. The flexible parameter says whether the response header has
// tagged fields. [io.EOF] means that the broker closed the connection instead of responding.
func (r *rawConn) readResponse(flexible bool) ([]byte, error) {
	r.t.Helper()
	var size [4]byte
	if _, err := io.ReadFull(r.conn, size[:]); err != nil {
		return nil, err
	}
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(r.conn, b); err != nil {
		return nil, err
	}
	if id := binary.BigEndian.Uint32(b); id != 7 { // encodeFrame gives every request this correlation ID
		r.t.Fatalf("correlation id = %d, want 7", id)
	}
	b = b[4:] // skips the correlation ID
	if flexible {
		b = b[1:] // skips the empty list of tagged fields
	}
	return b, nil
}

// roundTrip sends req and decodes the response.
func roundTrip[P kmsg.Response](r *rawConn, req kmsg.Request) P {
	r.t.Helper()
	r.send(req)
	return decodeResponse[P](r, req)
}

// decodeResponse reads the next response and decodes it as the response to req.
func decodeResponse[P kmsg.Response](r *rawConn, req kmsg.Request) P {
	r.t.Helper()
	resp := req.ResponseKind().(P)
	// The header of an ApiVersions response has no tagged fields in any version.
	flexibleHeader := resp.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16()
	b, err := r.readResponse(flexibleHeader)
	if err != nil {
		r.t.Fatalf("answer to %s v%d: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	if err := resp.ReadFrom(b); err != nil {
		r.t.Fatalf("decode answer to %s v%d: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp
}

// wantClosedWithoutResponse fails the test unless the broker closes the connection without a response.
func (r *rawConn) wantClosedWithoutResponse(description string) {
	r.t.Helper()
	b, err := r.readResponse(false)
	if !errors.Is(err, io.EOF) && !isReset(err) {
		r.t.Errorf("%s: got %x, %v, want the connection closed unanswered", description, b, err)
	}
}

func isReset(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && !op.Timeout()
}

func versionsRequest(version int16) *kmsg.ApiVersionsRequest {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = version
	req.ClientSoftwareName = "raw-test"
	req.ClientSoftwareVersion = "1.0"
	return req
}

func TestInvalidRequestsCloseTheConnectionAsInKafka(t *testing.T) {
	t.Parallel()
	b := start(t, plainConfig())
	addr := b.Addr("PLAINTEXT")
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = 12
	whole := metadata.AppendTo(nil)
	for what, send := range map[string]func(*rawConn){
		"a version too high":         func(r *rawConn) { r.sendFrame(3, 99, false, nil) },
		"a version too low":          func(r *rawConn) { r.sendFrame(0, 2, false, nil) },
		"a negative version":         func(r *rawConn) { r.sendFrame(3, -1, false, nil) },
		"an unknown key":             func(r *rawConn) { r.sendFrame(9999, 0, false, nil) },
		"a negative key":             func(r *rawConn) { r.sendFrame(-1, 0, false, nil) },
		"an API of controllers":      func(r *rawConn) { r.sendFrame(52, 0, true, nil) },
		"another's message at 93":    func(r *rawConn) { r.sendFrame(93, 1, true, nil) },
		"a header of three bytes":    func(r *rawConn) { r.sendBytes([]byte{0, 0, 0, 3, 0, 3, 0}) },
		"an empty frame":             func(r *rawConn) { r.sendBytes([]byte{0, 0, 0, 0}) },
		"a negative size":            func(r *rawConn) { r.sendBytes([]byte{0xff, 0xff, 0xff, 0xff}) },
		"an oversize frame":          func(r *rawConn) { r.sendBytes([]byte{0x7f, 0xff, 0xff, 0xff}) },
		"a body that ends early":     func(r *rawConn) { r.sendFrame(3, 12, true, whole[:len(whole)-1]) },
		"an array that is not there": func(r *rawConn) { r.sendFrame(kmsg.Metadata.Int16(), 1, false, []byte{0x7f, 0xff, 0xff, 0xff}) },
		"a client id that is not there": func(r *rawConn) {
			r.sendBytes([]byte{0, 0, 0, 12, 0, 3, 0, 1, 0, 0, 0, 7, 0x7f, 0xff, 'a', 'b'})
		},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			r := dial(t, addr)
			send(r)
			r.wantClosedWithoutResponse(what)
		})
	}
}

func TestApiVersionsRespondsToUnknownVersions(t *testing.T) {
	t.Parallel()
	b := start(t, plainConfig())
	r := dial(t, b.Addr("PLAINTEXT"))
	for _, version := range []int16{6, 99, -1, -32768, 32767} {
		r.sendFrame(kmsg.ApiVersions.Int16(), version, version >= 3, nil)
		body, err := r.readResponse(false)
		if err != nil {
			t.Fatalf("ApiVersions v%d: %v", version, err)
		}
		// The body is UNSUPPORTED_VERSION (35) with one API entry: key 18, versions 0 to 5.
		if want := []byte{0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 5}; !bytes.Equal(body, want) {
			t.Errorf("ApiVersions v%d = %v, want %v", version, body, want)
		}
	}
	if resp := roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3)); resp.ErrorCode != 0 {
		t.Errorf("ApiVersions v3 afterwards = error %d, want none", resp.ErrorCode)
	}
}

func TestApiVersionsListsKeysAndTheFeaturesThatEachVersionAllows(t *testing.T) {
	t.Parallel()
	b := start(t, plainConfig())
	r := dial(t, b.Addr("PLAINTEXT"))
	for version := range int16(6) {
		resp := roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(version))
		if resp.ErrorCode != 0 || !slices.IsSortedFunc(resp.ApiKeys, func(a, b kmsg.ApiVersionsResponseApiKey) int { return int(a.ApiKey) - int(b.ApiKey) }) {
			t.Fatalf("ApiVersions v%d = error %d, or unsorted", version, resp.ErrorCode)
		}
		have := map[int16][2]int16{}
		for _, k := range resp.ApiKeys {
			have[k.ApiKey] = [2]int16{k.MinVersion, k.MaxVersion}
		}
		for key, want := range map[int16][2]int16{
			0: {0, 13}, 1: {4, 18}, 3: {0, 13}, 18: {0, 5},
			93: {0, 0}, 10001: {0, 0}, 10002: {0, 0}, 10003: {0, 0}, 10004: {0, 0}, 10005: {0, 0}, 10006: {0, 0},
		} {
			if have[key] != want {
				t.Errorf("ApiVersions v%d: key %d has versions %v, want %v", version, key, have[key], want)
			}
		}
		lowest := map[string]int16{}
		for _, f := range resp.SupportedFeatures {
			lowest[f.Name] = f.MinVersion
		}
		if _, zero := lowest["group.version"]; zero != (version >= 4) {
			t.Errorf("ApiVersions v%d names features that may be 0: %v, want %v", version, zero, version >= 4)
		}
		if _, ok := lowest["metadata.version"]; ok != (version >= 3) {
			t.Errorf("ApiVersions v%d names metadata.version: %v, want %v", version, ok, version >= 3)
		}
	}
}

func TestApiVersionsValidatesClientIdentification(t *testing.T) {
	t.Parallel()
	cfg := plainConfig()
	cfg.ClusterID = "Zm9vYmFyYmF6cXV4MTIzNA"
	b := start(t, cfg)
	r := dial(t, b.Addr("PLAINTEXT"))
	text := func(s string) *string { return &s }
	for what, c := range map[string]struct {
		change func(*kmsg.ApiVersionsRequest)
		want   int16
	}{
		"no software":         {func(q *kmsg.ApiVersionsRequest) { q.ClientSoftwareName = "" }, 42},
		"an odd version":      {func(q *kmsg.ApiVersionsRequest) { q.ClientSoftwareVersion = "1.0 beta" }, 42},
		"a cluster id alone":  {func(q *kmsg.ApiVersionsRequest) { q.ClusterID = text(cfg.ClusterID) }, 42},
		"a node id alone":     {func(q *kmsg.ApiVersionsRequest) { q.NodeID = 1 }, 42},
		"another cluster":     {func(q *kmsg.ApiVersionsRequest) { q.ClusterID, q.NodeID = text("other"), 1 }, 129},
		"a node below none":   {func(q *kmsg.ApiVersionsRequest) { q.ClusterID, q.NodeID = text(cfg.ClusterID), -2 }, 129},
		"another node":        {func(q *kmsg.ApiVersionsRequest) { q.ClusterID, q.NodeID = text(cfg.ClusterID), 2 }, 129},
		"this very broker":    {func(q *kmsg.ApiVersionsRequest) { q.ClusterID, q.NodeID = text(cfg.ClusterID), 1 }, 0},
		"neither of the two":  {func(*kmsg.ApiVersionsRequest) {}, 0},
		"inner dots and dash": {func(q *kmsg.ApiVersionsRequest) { q.ClientSoftwareName = "a.b-c" }, 0},
	} {
		req := versionsRequest(5)
		c.change(req)
		if resp := roundTrip[*kmsg.ApiVersionsResponse](r, req); resp.ErrorCode != c.want {
			t.Errorf("%s: error %d, want %d", what, resp.ErrorCode, c.want)
		}
	}
}

func TestBytesAfterABodyAreIgnored(t *testing.T) {
	t.Parallel()
	b := start(t, plainConfig())
	r := dial(t, b.Addr("PLAINTEXT"))
	r.sendFrame(3, 1, false, []byte{0xff, 0xff, 0xff, 0xff, 'm', 'o', 'r', 'e'})
	body, err := r.readResponse(false)
	if err != nil {
		t.Fatal(err)
	}
	resp := kmsg.NewPtrMetadataResponse()
	resp.Version = 1
	if err := resp.ReadFrom(body); err != nil || len(resp.Brokers) != 1 {
		t.Errorf("Metadata = %+v, %v, want one broker", resp, err)
	}
}

func TestUnexpectedSASLRequestsGetResponses(t *testing.T) {
	t.Parallel()
	b := start(t, plainConfig())
	r := dial(t, b.Addr("PLAINTEXT"))
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, "PLAIN"
	if resp := roundTrip[*kmsg.SASLHandshakeResponse](r, handshake); resp.ErrorCode != 34 {
		t.Errorf("SaslHandshake = error %d, want 34", resp.ErrorCode)
	}
	token := kmsg.NewPtrSASLAuthenticateRequest()
	token.Version = 2
	resp := roundTrip[*kmsg.SASLAuthenticateResponse](r, token)
	if want := "SaslAuthenticate request received after successful authentication"; resp.ErrorCode != 34 || resp.ErrorMessage == nil || *resp.ErrorMessage != want {
		t.Errorf("SaslAuthenticate = %+v, want 34 %q", resp, want)
	}
}

func saslConfig() *broker.Config {
	cfg := plainConfig()
	cfg.Listeners = []broker.ListenerConfig{{
		Name: "SASL", Protocol: broker.SASLPlaintext, Host: "127.0.0.1", Threads: 1, MaxAuthFrame: 1000,
		Mechanisms: []string{"PLAIN", "SCRAM-SHA-256"}, Plain: map[string]string{"alice": "alice-secret"},
	}}
	return cfg
}

func saslHandshakeRequest(mechanism string) *kmsg.SASLHandshakeRequest {
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Version, req.Mechanism = 1, mechanism
	return req
}

// saslAuthenticateRequest returns a SaslAuthenticate request whose SASL message is text.
func saslAuthenticateRequest(text string) *kmsg.SASLAuthenticateRequest {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.Version, req.SASLAuthBytes = 2, []byte(text)
	return req
}

func TestSASLListenerRequiresAuthenticationFirst(t *testing.T) {
	t.Parallel()
	b := start(t, saslConfig())
	addr := b.Addr("SASL")
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version, metadata.Topics = 4, []kmsg.MetadataRequestTopic{{Topic: new("t")}}

	r := dial(t, addr)
	r.send(metadata)
	r.wantClosedWithoutResponse("Metadata before anything")

	r = dial(t, addr)
	r.sendBytes([]byte{0, 0, 0x10, 0}) // a length prefix of 4096 bytes
	r.wantClosedWithoutResponse("a frame over sasl.server.max.receive.size")

	r = dial(t, addr)
	if resp := roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("plain")); resp.ErrorCode != 33 || !slices.Equal(resp.SupportedMechanisms, []string{"PLAIN", "SCRAM-SHA-256"}) {
		t.Errorf("SaslHandshake plain = %+v, want 33 and both mechanisms", resp)
	}
	r.wantClosedWithoutResponse("after an unsupported mechanism")

	r = dial(t, addr)
	roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
	r.send(versionsRequest(3))
	r.wantClosedWithoutResponse("a second ApiVersions")

	r = dial(t, addr)
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
	refused := roundTrip[*kmsg.MetadataResponse](r, metadata)
	if len(refused.Topics) != 1 || refused.Topics[0].ErrorCode != 34 {
		t.Errorf("Metadata during authentication = %+v, want topic t with 34", refused)
	}
	r.wantClosedWithoutResponse("after 34")

	r = dial(t, addr)
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
	r.sendFrame(kmsg.ApiVersions.Int16(), 99, true, nil)
	// ILLEGAL_SASL_STATE (34) without API keys.
	if body, err := r.readResponse(false); err != nil || !bytes.Equal(body, []byte{0, 34, 0, 0, 0, 0}) {
		t.Errorf("ApiVersions v99 during authentication = %v, %v, want 34 in the shape of v0", body, err)
	}
	r.wantClosedWithoutResponse("after ApiVersions v99 during authentication")

	r = dial(t, addr)
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = "g"
	if resp := roundTrip[*kmsg.FindCoordinatorResponse](r, find); resp.ErrorCode != 34 || resp.NodeID != -1 || resp.Port != -1 {
		t.Errorf("FindCoordinator during authentication = %+v, want 34 and no node", resp)
	}
	r.wantClosedWithoutResponse("after FindCoordinator during authentication")

	r = dial(t, addr)
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
	resp := roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest("\x00alice\x00wrong"))
	if want := "Authentication failed: Invalid username or password"; resp.ErrorCode != 58 || resp.ErrorMessage == nil || *resp.ErrorMessage != want {
		t.Errorf("SaslAuthenticate = %+v, want 58 %q", resp, want)
	}
	r.wantClosedWithoutResponse("after a wrong password")

	r = dial(t, addr)
	roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
	if resp := roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest("\x00alice\x00alice-secret")); resp.ErrorCode != 0 || resp.ErrorMessage == nil || *resp.ErrorMessage != "" {
		t.Errorf("SaslAuthenticate = %+v, want success with an empty text", resp)
	}
	if resp := roundTrip[*kmsg.MetadataResponse](r, metadata); len(resp.Brokers) != 1 {
		t.Errorf("Metadata = %+v, want one broker", resp)
	}
	if resp := roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest("again")); resp.ErrorCode != 34 {
		t.Errorf("SaslAuthenticate afterwards = error %d, want 34", resp.ErrorCode)
	}
	if resp := roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(4)); resp.ErrorCode != 0 {
		t.Errorf("ApiVersions afterwards = error %d, want none", resp.ErrorCode)
	}
}

func TestRawTokensAfterSaslHandshakeV0Authenticate(t *testing.T) {
	t.Parallel()
	b := start(t, saslConfig())
	r := dial(t, b.Addr("SASL"))
	old := saslHandshakeRequest("PLAIN")
	old.Version = 0
	roundTrip[*kmsg.SASLHandshakeResponse](r, old)
	text := "\x00alice\x00alice-secret"
	r.sendBytes(append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...))
	var size [4]byte
	if _, err := io.ReadFull(r.conn, size[:]); err != nil || size != [4]byte{} {
		t.Fatalf("answer to a raw token = %v, %v, want an empty frame", size, err)
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	if resp := roundTrip[*kmsg.DescribeClusterResponse](r, req); resp.ErrorCode != 0 || len(resp.Brokers) != 1 {
		t.Errorf("DescribeCluster = %+v, want one broker", resp)
	}
}

func TestAcksZeroGetsNoResponseAndClosesConnectionOnError(t *testing.T) {
	t.Parallel()
	cfg := plainConfig()
	cfg.AutoCreateTopics = false
	b := start(t, cfg)
	r := dial(t, b.Addr("PLAINTEXT"))
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 5, 10_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = "silent"
	topic.NumPartitions = 1
	topic.ReplicationFactor = 1
	create.Topics = append(create.Topics, topic)
	if resp := roundTrip[*kmsg.CreateTopicsResponse](r, create); resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("CreateTopics = %+v", resp)
	}
	checkAcksZero(t, r, "silent", 1)
}

// checkAcksZero produces n batches with acks=0 to an empty topic with one partition. It checks that they are written
// without a response, and that a failing Produce with acks=0 closes the connection.
func checkAcksZero(t *testing.T, r *rawConn, topic string, n int) {
	t.Helper()
	produce := kmsg.NewPtrProduceRequest()
	produce.Version = 9
	produce.Acks = 0
	produce.TimeoutMillis = 1000
	produce.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch("one")}}}}
	for range n {
		r.send(produce)
	}
	offsets := kmsg.NewPtrListOffsetsRequest()
	offsets.Version, offsets.ReplicaID = 5, -1
	latest := kmsg.NewListOffsetsRequestTopicPartition()
	latest.Timestamp = -1 // requests the end offset
	offsets.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{latest}}}
	if resp := roundTrip[*kmsg.ListOffsetsResponse](r, offsets); resp.Topics[0].Partitions[0].Offset != int64(n) {
		t.Errorf("ListOffsets = %+v, want end offset %d: the answer to what came after the produce", resp, n)
	}
	produce.Topics[0].Topic = "no-such-topic"
	r.send(produce)
	r.wantClosedWithoutResponse("a failed produce with acks=0")
}

// Each element of a list is decoded into a struct, so a few megabytes of empty names would take a gigabyte of memory.
func TestARequestThatWouldDecodeIntoAGigabyteIsRefused(t *testing.T) {
	t.Parallel()
	b := start(t, plainConfig())
	r := dial(t, b.Addr("PLAINTEXT"))
	const names = 12 << 20
	emptyNames := make([]byte, 2*names) // each name is a 16-bit length of 0
	body := append(binary.BigEndian.AppendUint32(nil, names), emptyNames...)
	r.sendFrame(3, 1, false, body)
	r.wantClosedWithoutResponse("twelve million topic names")
}

func TestReauthenticationHasTheSameTokenSizeLimit(t *testing.T) {
	t.Parallel()
	cfg := saslConfig()
	cfg.Listeners[0].MaxReauth = map[string]time.Duration{"PLAIN": time.Hour}
	b := start(t, cfg)
	authenticated := func() *rawConn {
		r := dial(t, b.Addr("SASL"))
		roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
		if resp := roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest("\x00alice\x00alice-secret")); resp.ErrorCode != 0 {
			t.Fatalf("SaslAuthenticate = error %d", resp.ErrorCode)
		}
		return r
	}
	long := saslAuthenticateRequest("\x00alice\x00" + strings.Repeat("x", 2000))
	r := authenticated()
	if resp := roundTrip[*kmsg.SASLAuthenticateResponse](r, long); resp.ErrorCode != 34 {
		t.Errorf("a long request of an authenticated client = error %d, want 34", resp.ErrorCode)
	}
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
	r.send(long)
	r.wantClosedWithoutResponse("a long token of a re-authentication")

	r = authenticated()
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
	if resp := roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest("\x00alice\x00alice-secret")); resp.ErrorCode != 0 {
		t.Fatalf("re-authentication = error %d", resp.ErrorCode)
	}
	if resp := roundTrip[*kmsg.SASLAuthenticateResponse](r, long); resp.ErrorCode != 34 {
		t.Errorf("a long request of a re-authenticated client = error %d, want 34", resp.ErrorCode)
	}
}
