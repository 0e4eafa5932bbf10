package fidelity

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// dialOptions controls how a client connects. With the zero value, the client does all that the listener's protocol
// requires: the TLS handshake, and a SASL login as root.
type dialOptions struct {
	sourceIP   string // the client's IP address; "" lets the kernel choose
	user       string // the SASL user; "" means root
	password   string // the SASL password; "" means that it equals the user name
	mechanism  string // the SASL mechanism; "" means PLAIN
	clientCert bool   // present carol's certificate in the TLS handshake
	noSASL     bool   // skip the SASL login
	tcpOnly    bool   // skip both the TLS handshake and the SASL login
}

// conn is a client connection that can send any bytes, including malformed requests. It is not safe for concurrent use.
type conn struct {
	net.Conn
	broker        *brokerProcess
	correlationID int32
	closeOnce     sync.Once
}

// dial connects to a listener, and fails t on an error. The connection is closed when t ends.
func (p *brokerProcess) dial(t *testing.T, listener string, opts dialOptions) *conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), responseTimeout)
	defer cancel()
	c, err := p.connect(ctx, listener, opts)
	if err != nil {
		t.Fatalf("%s: connect to %s: %v", p.name, listener, err)
	}
	t.Cleanup(c.close)
	return c
}

// connect is like dial, but returns the error, and the caller must close the connection.
func (p *brokerProcess) connect(ctx context.Context, listener string, opts dialOptions) (*conn, error) {
	dialer := net.Dialer{Timeout: responseTimeout}
	if opts.sourceIP != "" {
		dialer.LocalAddr = &net.TCPAddr{IP: net.ParseIP(opts.sourceIP)}
	}
	socket, err := dialer.DialContext(ctx, "tcp", p.address(listener))
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: socket, broker: p}
	protocol := p.protocol(listener)
	if opts.tcpOnly {
		return c, nil
	}
	if strings.HasSuffix(protocol, "SSL") {
		host, _, _ := net.SplitHostPort(p.address(listener))
		config, err := p.clientTLSConfig(host, opts.clientCert)
		if err != nil {
			c.close()
			return nil, err
		}
		client := tls.Client(socket, config)
		c.Conn = client
		if err := client.HandshakeContext(ctx); err != nil {
			c.close()
			return nil, err
		}
	}
	if strings.HasPrefix(protocol, "SASL") && !opts.noSASL {
		if err := c.login(ctx, opts); err != nil {
			c.close()
			return nil, err
		}
	}
	return c, nil
}

// clientTLSConfig returns a client configuration that trusts the broker's CA. If clientCert is set, the client presents
// carol's certificate.
func (p *brokerProcess) clientTLSConfig(host string, clientCert bool) (*tls.Config, error) {
	ca, err := os.ReadFile(p.pki.CA)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: host}
	config.RootCAs.AppendCertsFromPEM(ca)
	if clientCert {
		certificate, err := tls.LoadX509KeyPair(p.pki.Client, p.pki.ClientKey)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}

// login authenticates with SaslHandshake and SaslAuthenticate requests, like a normal client.
func (c *conn) login(ctx context.Context, opts dialOptions) error {
	if opts.user == "" {
		opts.user = "root"
	}
	if opts.password == "" {
		opts.password = opts.user
	}
	var mechanism sasl.Mechanism
	switch opts.mechanism {
	case "", "PLAIN":
		mechanism = plain.Auth{User: opts.user, Pass: opts.password}.AsMechanism()
	case "SCRAM-SHA-256":
		mechanism = scram.Auth{User: opts.user, Pass: opts.password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		mechanism = scram.Auth{User: opts.user, Pass: opts.password}.AsSha512Mechanism()
	default:
		return fmt.Errorf("mechanism %s is not there", opts.mechanism)
	}
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, mechanism.Name()
	resp, failure := c.exchange(handshake, responseTimeout)
	if failure != "" {
		return errors.New("SaslHandshake: " + failure)
	}
	if code := resp.(*kmsg.SASLHandshakeResponse).ErrorCode; code != 0 {
		return fmt.Errorf("SaslHandshake: error %d", code)
	}
	session, token, err := mechanism.Authenticate(ctx, "")
	if err != nil {
		return err
	}
	for done := false; !done; {
		authenticate := kmsg.NewPtrSASLAuthenticateRequest()
		authenticate.Version, authenticate.SASLAuthBytes = 2, token
		resp, failure := c.exchange(authenticate, responseTimeout)
		if failure != "" {
			return errors.New("SaslAuthenticate: " + failure)
		}
		authResp := resp.(*kmsg.SASLAuthenticateResponse)
		if authResp.ErrorCode != 0 {
			return fmt.Errorf("SaslAuthenticate: error %d: %s", authResp.ErrorCode, stringOrNull(authResp.ErrorMessage))
		}
		if done, token, err = session.Challenge(authResp.SASLAuthBytes); err != nil {
			return err
		}
	}
	return nil
}

// close closes the connection. It may be called more than once, or after the broker has closed its side.
func (c *conn) close() { c.closeOnce.Do(func() { _ = c.Close() }) }

// sendBytes writes b unchanged. It returns "" on success, and otherwise a description of the failure.
func (c *conn) sendBytes(b []byte) string {
	_ = c.SetWriteDeadline(time.Now().Add(responseTimeout))
	_, err := c.Write(b)
	return describeIOError(err)
}

// sendFrame writes body with its size prefix. It returns "" on success, and otherwise a description of the failure.
func (c *conn) sendFrame(body []byte) string {
	sizePrefix := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
	return c.sendBytes(append(sizePrefix, body...))
}

// send writes req with its header. It returns "" on success, and otherwise a description of the failure.
func (c *conn) send(req kmsg.Request) string {
	c.correlationID++
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("fidelity"))
	return c.sendBytes(formatter.AppendRequest(nil, uncheckedRequest{req}, c.correlationID))
}

// readFrame reads one frame and returns it without the size prefix. The second result is "" on success, and otherwise
// describes the failure; see [describeIOError].
func (c *conn) readFrame(timeout time.Duration) ([]byte, string) {
	_ = c.SetReadDeadline(time.Now().Add(timeout))
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil, describeIOError(err)
	}
	n := binary.BigEndian.Uint32(size[:])
	const maxFrameBytes = 256 << 20
	if n > maxFrameBytes {
		return nil, fmt.Sprintf("a frame of %d bytes", n)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(c, b); err != nil {
		return nil, describeIOError(err)
	}
	return b, ""
}

// receive reads the response to req, which must be the last request sent. The second result is "" on success, and
// otherwise describes the failure. A REQUEST_TIMED_OUT error, or no response within at least responseTimeout, is
// counted in the broker's timeouts field.
func (c *conn) receive(req kmsg.Request, timeout time.Duration) (kmsg.Response, string) {
	b, failure := c.readFrame(timeout)
	if failure == "timeout" && timeout >= responseTimeout {
		c.broker.timeouts.Add(1)
	}
	if failure != "" {
		return nil, failure
	}
	if len(b) < 4 || int32(binary.BigEndian.Uint32(b)) != c.correlationID {
		return nil, fmt.Sprintf("an answer to another request: %x", b[:min(len(b), 16)])
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	b = b[4:]
	// A flexible response has a tag count after the correlation ID, except for ApiVersions.
	if resp.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		if len(b) > 0 && b[0] != 0 {
			return nil, "tags in a response's header"
		}
		b = b[min(1, len(b)):]
	}
	if err := resp.ReadFrom(b); err != nil {
		return nil, fmt.Sprintf("an answer that cannot be read: %v: %x", err, b[:min(len(b), 64)])
	}
	if slices.Contains(responseErrors(reflect.ValueOf(resp)), error(kerr.RequestTimedOut)) {
		c.broker.timeouts.Add(1)
	}
	return resp, ""
}

// responseErrors returns the errors of a response, at all depths.
func responseErrors(v reflect.Value) (errs []error) {
	switch v.Kind() {
	case reflect.Pointer:
		return responseErrors(v.Elem())
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() == reflect.Struct; i++ {
			errs = append(errs, responseErrors(v.Index(i))...)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Name == "ErrorCode" && value.CanInt() && value.Int() != 0 {
				errs = append(errs, kerr.ErrorForCode(int16(value.Int())))
			}
			errs = append(errs, responseErrors(value)...)
		}
	default:
	}
	return errs
}

// exchange sends req and reads its response. The second result is "" on success, and otherwise describes the failure.
func (c *conn) exchange(req kmsg.Request, timeout time.Duration) (kmsg.Response, string) {
	if failure := c.send(req); failure != "" {
		return nil, failure
	}
	return c.receive(req, timeout)
}

// mustExchange is like exchange, but fails t if there is no response.
func (c *conn) mustExchange(t *testing.T, req kmsg.Request) kmsg.Response {
	t.Helper()
	resp, failure := c.exchange(req, responseTimeout)
	if failure != "" {
		t.Fatalf("%s: %s v%d: %s", c.broker.name, kmsg.NameForKey(req.Key()), req.GetVersion(), failure)
	}
	return resp
}

// awaitClose waits for the broker to close the connection, and describes the outcome: "EOF", "reset", "timeout", a TLS
// alert, or the bytes that arrived instead.
func (c *conn) awaitClose(timeout time.Duration) string {
	_ = c.SetReadDeadline(time.Now().Add(timeout))
	var b [64]byte
	n, err := c.Read(b[:])
	if n > 0 {
		return fmt.Sprintf("%d bytes: %x", n, b[:n])
	}
	return describeIOError(err)
}

// describeIOError returns a short name for a read or write error, or "" for nil.
func describeIOError(err error) string {
	if err == nil {
		return ""
	}
	if alert, ok := errors.AsType[tls.AlertError](err); ok {
		return "alert " + alert.Error()
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return "alert " + op.Err.Error()
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return "timeout"
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "EOF"
	case errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return "reset"
	}
	return err.Error()
}

// requestAs sends req as a PLAIN user over the SASL_PLAINTEXT listener and returns the response. It keeps the
// connection for the user's next request. It fails t if it cannot connect. If there is no response, it closes the
// connection and returns an error that describes why.
func (p *brokerProcess) requestAs(t *testing.T, user string, req kmsg.Request) (kmsg.Response, error) {
	t.Helper()
	p.mu.Lock()
	c := p.sessions[user]
	delete(p.sessions, user)
	p.mu.Unlock()
	if c == nil {
		var err error
		if c, err = p.connect(t.Context(), "SASL_PLAINTEXT", dialOptions{user: user}); err != nil {
			t.Fatalf("%s: connect as %s: %v", p.name, user, err)
		}
	}
	resp, failure := c.exchange(req, responseTimeout)
	if failure != "" {
		c.close()
		return nil, errors.New(failure)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if other := p.sessions[user]; other != nil {
		other.close()
	}
	p.sessions[user] = c
	return resp, nil
}

// requestAsRoot sends req as the super user root, and fails t if there is no response.
func (p *brokerProcess) requestAsRoot(t *testing.T, req kmsg.Request) kmsg.Response {
	t.Helper()
	resp, err := p.requestAs(t, "root", req)
	if err != nil {
		t.Fatalf("%s: %s v%d: %v", p.name, kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp
}

// createSCRAMUsers gives each user credentials for both SCRAM mechanisms, and waits until the users can log in. Each
// password is the user's name.
func (p *brokerProcess) createSCRAMUsers(t *testing.T, users ...string) {
	t.Helper()
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for i, user := range users {
		upsertion := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
		upsertion.Name = user
		upsertion.Iterations = 4096
		upsertion.Salt = []byte("salt of " + user)
		// Mechanism 1 is SCRAM-SHA-256, and 2 is SCRAM-SHA-512.
		for upsertion.Mechanism = 1; upsertion.Mechanism <= 2; upsertion.Mechanism++ {
			var err error
			if upsertion.Mechanism == 1 {
				upsertion.SaltedPassword, err = pbkdf2.Key(sha256.New, user, upsertion.Salt, 4096, sha256.Size)
			} else {
				upsertion.SaltedPassword, err = pbkdf2.Key(sha512.New, user, upsertion.Salt, 4096, sha512.Size)
			}
			if err != nil {
				t.Fatal(err)
			}
			req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{upsertion}
			resp := p.requestAsRoot(t, req).(*kmsg.AlterUserSCRAMCredentialsResponse)
			if code := resp.Results[0].ErrorCode; code != 0 {
				t.Fatalf("%s: make SCRAM user %s: error %d", p.name, users[i], code)
			}
		}
	}
	for _, user := range users { // a Kafka broker learns of the users after the controller does
		kit.Eventually(t, user+" can log in", func() bool {
			c, err := p.connect(t.Context(), "SASL_PLAINTEXT", dialOptions{user: user, mechanism: "SCRAM-SHA-512"})
			if err == nil {
				c.close()
			}
			return err == nil
		})
	}
}

// createTopics creates the topics that do not exist yet, and waits until Metadata lists all their partitions. It
// records the topic IDs for [brokerProcess.view].
func (p *brokerProcess) createTopics(t *testing.T, partitions int32, names ...string) {
	t.Helper()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 7, 60_000
	for _, name := range names {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, 1
		create.Topics = append(create.Topics, topic)
	}
	for _, topic := range p.requestAsRoot(t, create).(*kmsg.CreateTopicsResponse).Topics {
		const topicAlreadyExists = 36
		if topic.ErrorCode != 0 && topic.ErrorCode != topicAlreadyExists {
			t.Fatalf("%s: create topic %s: error %d %s", p.name, topic.Topic, topic.ErrorCode, stringOrNull(topic.ErrorMessage))
		}
	}
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = 12
	for _, name := range names {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = new(name)
		metadata.Topics = append(metadata.Topics, topic)
	}
	kit.Eventually(t, "the topics are there", func() bool {
		for _, topic := range p.requestAsRoot(t, metadata).(*kmsg.MetadataResponse).Topics {
			if topic.ErrorCode != 0 || len(topic.Partitions) != int(partitions) {
				return false
			}
			for _, partition := range topic.Partitions {
				if partition.ErrorCode != 0 {
					return false
				}
			}
			p.mu.Lock()
			p.topics[topic.TopicID] = *topic.Topic
			p.mu.Unlock()
		}
		return true
	})
}

// topicID returns the ID of a topic that createTopics created, or the zero ID for any other name.
func (p *brokerProcess) topicID(name string) [16]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, known := range p.topics {
		if known == name {
			return id
		}
	}
	return [16]byte{}
}

// stringOrNull returns *s, or "null" if s is nil.
func stringOrNull(s *string) string {
	if s == nil {
		return "null"
	}
	return *s
}
