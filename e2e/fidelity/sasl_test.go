package fidelity

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func saslHandshakeRequest(version int16, mechanism string) *kmsg.SASLHandshakeRequest {
	r := kmsg.NewPtrSASLHandshakeRequest()
	r.Version, r.Mechanism = version, mechanism
	return r
}

func saslAuthenticateRequest(version int16, token string) *kmsg.SASLAuthenticateRequest {
	r := kmsg.NewPtrSASLAuthenticateRequest()
	r.Version, r.SASLAuthBytes = version, []byte(token)
	return r
}

func metadataRequest(version int16) *kmsg.MetadataRequest {
	r := kmsg.NewPtrMetadataRequest()
	r.Version, r.Topics = version, []kmsg.MetadataRequestTopic{}
	return r
}

// saslMessage is one message that a client sends: a request, or a raw SASL token.
type saslMessage struct {
	req kmsg.Request
	raw []byte // the body of a frame; used if req is nil
}

// requestMessage returns a message that is sent as an ordinary request.
func requestMessage(req kmsg.Request) saslMessage { return saslMessage{req: req} }

// rawToken returns a message that is sent as a bare SASL token, without a request header.
func rawToken(s string) saslMessage { return saslMessage{raw: []byte(s)} }

// saslScript is a named series of messages. The client sends each in turn and reads the response, until the connection
// ends.
type saslScript struct {
	name     string
	messages []saslMessage
}

// play sends the messages and returns the result of each, until the connection ends. If the connection lasts, it
// finishes with a Metadata request, which shows whether the client is authenticated. The results omit the random parts
// of SCRAM messages.
func (c *conn) play(messages []saslMessage) any {
	var observed []any
	for _, message := range append(messages, requestMessage(metadataRequest(9))) {
		var result any
		switch {
		case message.req != nil:
			result = c.briefResponseView(message.req)
		default:
			if failure := c.sendFrame(message.raw); failure != "" {
				result = failure
				break
			}
			b, failure := c.readFrame(responseTimeout)
			result = "token " + withoutNonce(string(b))
			if failure != "" {
				result = failure
			}
		}
		if v, ok := result.(map[string]any); ok {
			if b, ok := v["SASLAuthBytes"].(string); ok {
				v["SASLAuthBytes"] = withoutNonce(b)
			}
			if v["Brokers"] != nil {
				result = "metadata"
			}
		}
		observed = append(observed, result)
		if text, ok := result.(string); ok && (text == "EOF" || text == "reset" || text == "timeout") {
			// A close with unread data gives a reset or EOF, depending on timing.
			observed[len(observed)-1] = "the end"
			break
		}
	}
	return observed
}

// withoutNonce reduces a SCRAM server-first message to its iteration count, because the nonce and salt vary. It returns
// other text unchanged.
func withoutNonce(s string) string {
	if before, iterations, ok := strings.Cut(s, ",i="); ok && strings.Contains(before, "r=") && strings.Contains(before, ",s=") {
		return "first message of a server, iterations " + iterations
	}
	return s
}

// plainToken returns the token of the PLAIN mechanism.
func plainToken(authorizationID, user, password string) string {
	return authorizationID + "\x00" + user + "\x00" + password
}

// saslScripts returns valid and invalid series of messages that a client can send before it is authenticated.
func saslScripts() []saslScript {
	long := strings.Repeat("x", 524_288)
	plainHandshake := requestMessage(saslHandshakeRequest(1, "PLAIN"))
	login := requestMessage(saslAuthenticateRequest(1, plainToken("", "alice", "alice")))
	scramFirst := func(message string) []saslMessage {
		return []saslMessage{requestMessage(saslHandshakeRequest(1, "SCRAM-SHA-256")), requestMessage(saslAuthenticateRequest(2, message))}
	}
	scripts := []saslScript{
		{"right", []saslMessage{plainHandshake, login}},
		{"wrong password", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("", "alice", "nonsense")))}},
		{"unknown user", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("", "nobody", "x")))}},
		{"no user", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("", "", "x")))}},
		{"no password", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("", "alice", "")))}},
		{"nothing at all", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, ""))}},
		{"two parts", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, "alice\x00alice"))}},
		{"four parts", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, "\x00alice\x00alice\x00more"))}},
		{"one part", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, "alice"))}},
		{"not UTF-8", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, "\x00ali\xffce\x00alice"))}},
		{"another's authorization", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("bob", "alice", "alice")))}},
		{"its own authorization", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("alice", "alice", "alice")))}},
		{"a blank behind the user", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("", "alice ", "alice")))}},
		{"another case", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("", "ALICE", "alice")))}},
		{"the longest token", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("", "alice", long[:524_000])))}},
		{"a token too long", []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(1, plainToken("", "alice", long)))}},
		{"tokens after success", []saslMessage{plainHandshake, login, login}},
		{"a handshake after success", []saslMessage{plainHandshake, login, plainHandshake}},
		{"versions before", []saslMessage{requestMessage(apiVersionsRequest(3, "fidelity", "1")), plainHandshake, login}},
		{"versions twice before", []saslMessage{requestMessage(apiVersionsRequest(3, "fidelity", "1")), requestMessage(apiVersionsRequest(3, "fidelity", "1"))}},
		{"versions after the handshake", []saslMessage{plainHandshake, requestMessage(apiVersionsRequest(3, "fidelity", "1"))}},
		{"handshake twice", []saslMessage{plainHandshake, plainHandshake}},
		{"metadata at first", nil},
		{"metadata after versions", []saslMessage{requestMessage(apiVersionsRequest(3, "fidelity", "1"))}},
		{"metadata after the handshake", []saslMessage{plainHandshake}},
		{"authenticate at first", []saslMessage{login}},
		{"a raw token at first", []saslMessage{rawToken(plainToken("", "alice", "alice"))}},
		{"an empty frame at first", []saslMessage{{raw: []byte{}}}},
		{"a raw token after handshake v1", []saslMessage{plainHandshake, rawToken(plainToken("", "alice", "alice"))}},
		{"authenticate after handshake v0", []saslMessage{requestMessage(saslHandshakeRequest(0, "PLAIN")), login}},
		{"raw", []saslMessage{requestMessage(saslHandshakeRequest(0, "PLAIN")), rawToken(plainToken("", "alice", "alice"))}},
		{"raw and wrong", []saslMessage{requestMessage(saslHandshakeRequest(0, "PLAIN")), rawToken(plainToken("", "alice", "x"))}},
		{"raw of one part", []saslMessage{requestMessage(saslHandshakeRequest(0, "PLAIN")), rawToken("alice")}},
		{"raw SCRAM", []saslMessage{requestMessage(saslHandshakeRequest(0, "SCRAM-SHA-256")), rawToken("n,,n=sasl-sam,r=abc")}},
		{"raw SCRAM of nobody", []saslMessage{requestMessage(saslHandshakeRequest(0, "SCRAM-SHA-256")), rawToken("n,,n=nobody,r=abc")}},
		{"SCRAM of nobody", scramFirst("n,,n=nobody,r=abc")},
		{"SCRAM of a PLAIN user", scramFirst("n,,n=alice,r=abc")},
		{"SCRAM without a nonce", scramFirst("n,,n=sasl-sam")},
		{"SCRAM with an empty nonce", scramFirst("n,,n=sasl-sam,r=")},
		{"SCRAM without a user", scramFirst("n,,n=,r=abc")},
		{"SCRAM with a channel", scramFirst("y,,n=sasl-sam,r=abc")},
		{"SCRAM that wants a channel", scramFirst("p=tls-unique,,n=sasl-sam,r=abc")},
		{"SCRAM without a header", scramFirst("n=sasl-sam,r=abc")},
		{"SCRAM garbage", scramFirst("\xff\xfe\x00garbage")},
		{"SCRAM nothing", scramFirst("")},
		{"SCRAM for another", scramFirst("n,a=bob,n=sasl-sam,r=abc")},
		{"SCRAM for itself", scramFirst("n,a=sasl-sam,n=sasl-sam,r=abc")},
		{"SCRAM extension", scramFirst("n,,m=x,n=sasl-sam,r=abc")},
		{"SCRAM more behind", scramFirst("n,,n=sasl-sam,r=abc,tokenauth=true")},
		{"SCRAM escapes", scramFirst("n,,n=sasl=2Csam=3D,r=abc")},
		{"SCRAM bad escape", scramFirst("n,,n=sasl=2csam,r=abc")},
		{"SCRAM long", scramFirst("n,,n=" + long[:1000] + ",r=abc")},
	}
	finals := map[string]string{
		"proof of nothing": "c=biws,r=NONCE,p=" + base64.StdEncoding.EncodeToString(make([]byte, 32)), "short proof": "c=biws,r=NONCE,p=AAAA", "no proof": "c=biws,r=NONCE",
		"bad base64": "c=biws,r=NONCE,p=*", "empty": "", "garbage": "\xff\x00", "another nonce": "c=biws,r=abc,p=AAAA",
	}
	for _, name := range sortedKeys(finals) {
		scripts = append(scripts, saslScript{"SCRAM final " + name, append(scramFirst("n,,n=sasl-sam,r=abc"), requestMessage(saslAuthenticateRequest(2, finals[name])))})
	}
	for _, mechanism := range []string{"plain", "PLAIN ", "", "GSSAPI", "OAUTHBEARER", "SCRAM-SHA-1", "SCRAM-SHA-256-PLUS", "é", strings.Repeat("M", 5000)} {
		for version := range int16(2) {
			scripts = append(scripts, saslScript{fmt.Sprintf("mechanism %.20q v%d", mechanism, version), []saslMessage{requestMessage(saslHandshakeRequest(version, mechanism))}})
		}
	}
	for version := range int16(3) {
		scripts = append(scripts,
			saslScript{fmt.Sprintf("authenticate v%d", version), []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(version, plainToken("", "alice", "alice")))}},
			saslScript{fmt.Sprintf("authenticate v%d wrong", version), []saslMessage{plainHandshake, requestMessage(saslAuthenticateRequest(version, plainToken("", "alice", "x")))}},
		)
	}
	// A request that arrives in the middle of an authentication gets an error response of its own API's type, so
	// several APIs are tried.
	produce := kmsg.NewPtrProduceRequest()
	produce.Version, produce.Acks = 9, 1
	others := map[string]kmsg.Request{
		"CreateTopics": withVersion(kmsg.NewPtrCreateTopicsRequest(), 7), "DescribeConfigs": withVersion(kmsg.NewPtrDescribeConfigsRequest(), 4),
		"Produce": produce, "FindCoordinator": withVersion(kmsg.NewPtrFindCoordinatorRequest(), 3), "ListGroups": withVersion(kmsg.NewPtrListGroupsRequest(), 4),
		"DescribeACLs": describeAllACLsRequest(), "UpdateFeatures": updateFeaturesRequest(1, true), "DescribeCluster": withVersion(kmsg.NewPtrDescribeClusterRequest(), 1),
		"InitProducerID": withVersion(kmsg.NewPtrInitProducerIDRequest(), 4), "DeleteACLs": withVersion(kmsg.NewPtrDeleteACLsRequest(), 3),
		"AlterClientQuotas": withVersion(kmsg.NewPtrAlterClientQuotasRequest(), 1), "OffsetFetch": withVersion(kmsg.NewPtrOffsetFetchRequest(), 7),
	}
	for _, name := range sortedKeys(others) {
		scripts = append(scripts, saslScript{"in the middle " + name, []saslMessage{plainHandshake, requestMessage(others[name])}})
	}
	return scripts
}

// withVersion sets the version of req and returns it.
func withVersion[R kmsg.Request](req R, version int16) R {
	req.SetVersion(version)
	return req
}

func describeAllACLsRequest() *kmsg.DescribeACLsRequest {
	r := kmsg.NewPtrDescribeACLsRequest()
	r.Version = 3
	r.ResourceType = kmsg.ACLResourceTypeAny
	r.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
	r.Operation = kmsg.ACLOperationAny
	r.PermissionType = kmsg.ACLPermissionTypeAny
	return r
}

func TestSASLExchangesEndLikeKafka(t *testing.T) {
	kit.Long(t, "it waits for each failed authentication")
	b := sharedPair(t)
	for _, p := range b.brokers() {
		p.createSCRAMUsers(t, "sasl-sam")
	}
	for _, listener := range []string{"SASL_PLAINTEXT", "SASL_SSL"} {
		for i, s := range saslScripts() {
			if listener == "SASL_SSL" && i%4 != 0 {
				continue // TLS changes only how the connection ends, so a sample is enough
			}
			b.compare(t, "sasl/"+listener+"/"+s.name, func(t *testing.T, p *brokerProcess) any {
				return p.dial(t, listener, dialOptions{noSASL: true}).play(s.messages)
			})
		}
	}
	for _, listener := range []string{"PLAINTEXT", "SSL"} {
		for name, sends := range map[string][]saslMessage{
			"handshake": {requestMessage(saslHandshakeRequest(1, "PLAIN"))}, "handshake v0": {requestMessage(saslHandshakeRequest(0, "PLAIN"))}, "unknown mechanism": {requestMessage(saslHandshakeRequest(1, "X"))},
			"authenticate": {requestMessage(saslAuthenticateRequest(2, plainToken("", "alice", "alice")))}, "authenticate v0": {requestMessage(saslAuthenticateRequest(0, "x"))},
		} {
			b.compare(t, "sasl/"+listener+"/"+name, func(t *testing.T, p *brokerProcess) any { return p.dial(t, listener, dialOptions{}).play(sends) })
		}
	}
	b.compare(t, "sasl/users", func(t *testing.T, p *brokerProcess) any {
		observed := map[string]any{}
		for name, opts := range map[string]dialOptions{
			"plain": {user: "alice"}, "wrong": {user: "alice", password: "x"}, "scram 256": {user: "sasl-sam", mechanism: "SCRAM-SHA-256"},
			"scram 512": {user: "sasl-sam", mechanism: "SCRAM-SHA-512"}, "scram wrong": {user: "sasl-sam", password: "x", mechanism: "SCRAM-SHA-256"},
			"scram unknown": {user: "nobody", mechanism: "SCRAM-SHA-512"}, "plain of a scram user": {user: "sasl-sam"},
		} {
			c, err := p.connect(t.Context(), "SASL_PLAINTEXT", opts)
			observed[name] = fmt.Sprint(err)
			if err == nil {
				c.close()
			}
		}
		return observed
	})
}

// compareRenewal plays a script on both brokers and compares the results. The script must finish within one SASL
// session, so an attempt that takes too long is repeated.
func compareRenewal(t *testing.T, b *brokerPair, s saslScript) {
	t.Helper()
	limit := 5 * time.Second
	// These scripts must finish within a second, because after that the broker allows the next re-authentication.
	if strings.Contains(s.name, "at once") {
		limit = 900 * time.Millisecond
	}
	var brokerlab, kafka any
	play := func(p *brokerProcess, observed *any) string {
		c := p.dial(t, "SASL_PLAINTEXT", dialOptions{noSASL: true})
		begun := time.Now()
		*observed = c.play(s.messages)
		return overdue("the script", begun, limit)
	}
	attempt := func(int) lateness { return lateness{play(b.brokerlab, &brokerlab), play(b.kafka, &kafka)} }
	if retryUntilOnTime(t, attempt) {
		knownDifferences.check(t, "sasl/renewal/"+s.name, brokerlab, kafka)
	}
}

// This test compares the expiry and renewal of SASL sessions under connections.max.reauth.ms.
func TestReauthenticationMatchesKafka(t *testing.T) {
	kit.Long(t, "it starts an Apache Kafka of its own")
	b := newPair(t, "connections.max.reauth.ms=6000", "listener.name.sasl_ssl.plain.connections.max.reauth.ms=60000",
		"listener.name.sasl_plaintext.scram-sha-512.connections.max.reauth.ms=0")
	for _, p := range b.brokers() {
		p.createSCRAMUsers(t, "sasl-sam")
	}
	loginAsAlice := func(version int16) []saslMessage {
		return []saslMessage{requestMessage(saslHandshakeRequest(1, "PLAIN")), requestMessage(saslAuthenticateRequest(version, plainToken("", "alice", "alice")))}
	}
	concat := func(parts ...[]saslMessage) []saslMessage {
		var all []saslMessage
		for _, p := range parts {
			all = append(all, p...)
		}
		return all
	}
	for _, s := range []saslScript{
		{"lifetime v0", loginAsAlice(0)},
		{"lifetime v1", loginAsAlice(1)},
		{"lifetime v2", loginAsAlice(2)},
		{"at once", concat(loginAsAlice(1), loginAsAlice(1))},
		{"twice at once", concat(loginAsAlice(1), loginAsAlice(1), loginAsAlice(1))},
		{"another user", concat(loginAsAlice(1), []saslMessage{requestMessage(saslHandshakeRequest(1, "PLAIN")), requestMessage(saslAuthenticateRequest(1, plainToken("", "bob", "bob")))})},
		{"wrong password", concat(loginAsAlice(1), []saslMessage{requestMessage(saslHandshakeRequest(1, "PLAIN")), requestMessage(saslAuthenticateRequest(1, plainToken("", "alice", "x")))})},
		{"another mechanism", concat(loginAsAlice(1), []saslMessage{requestMessage(saslHandshakeRequest(1, "SCRAM-SHA-256")), requestMessage(saslAuthenticateRequest(1, "n,,n=alice,r=abc"))})},
		{"unknown mechanism", concat(loginAsAlice(1), []saslMessage{requestMessage(saslHandshakeRequest(1, "GSSAPI"))})},
		{"no mechanism", concat(loginAsAlice(1), []saslMessage{requestMessage(saslHandshakeRequest(1, ""))})},
		{"metadata between", concat(loginAsAlice(1), []saslMessage{requestMessage(saslHandshakeRequest(1, "PLAIN")), requestMessage(metadataRequest(9))})},
		{"versions between", concat(loginAsAlice(1), []saslMessage{requestMessage(saslHandshakeRequest(1, "PLAIN")), requestMessage(apiVersionsRequest(3, "fidelity", "1"))})},
		{"handshake v0", concat(loginAsAlice(1), []saslMessage{requestMessage(saslHandshakeRequest(0, "PLAIN")), rawToken(plainToken("", "alice", "alice"))})},
		{"authenticate alone", concat(loginAsAlice(1), []saslMessage{requestMessage(saslAuthenticateRequest(1, plainToken("", "alice", "alice")))})},
		{"raw client", []saslMessage{requestMessage(saslHandshakeRequest(0, "PLAIN")), rawToken(plainToken("", "alice", "alice"))}},
	} {
		t.Run("sasl/renewal/"+s.name, func(t *testing.T) { compareRenewal(t, b, s) })
		if strings.HasPrefix(s.name, "lifetime") {
			b.compare(t, "sasl/renewal/own/"+s.name, func(t *testing.T, p *brokerProcess) any {
				return p.dial(t, "SASL_SSL", dialOptions{noSASL: true}).play(s.messages)
			})
		}
	}
	b.compare(t, "sasl/renewal/none for a mechanism", func(t *testing.T, p *brokerProcess) any {
		c := p.dial(t, "SASL_PLAINTEXT", dialOptions{user: "sasl-sam", mechanism: "SCRAM-SHA-512"})
		return c.play([]saslMessage{requestMessage(saslHandshakeRequest(1, "SCRAM-SHA-512"))})
	})

	// After a session has expired, the next request decides what happens. All connections wait for the expiry together.
	afterExpiry := []saslScript{
		{"then metadata", nil},
		{"then versions", []saslMessage{requestMessage(apiVersionsRequest(3, "fidelity", "1"))}},
		{"then authenticate", []saslMessage{requestMessage(saslAuthenticateRequest(1, plainToken("", "alice", "alice")))}},
		{"then a renewal", loginAsAlice(1)},
		{"then a renewal v0", []saslMessage{requestMessage(saslHandshakeRequest(0, "PLAIN")), rawToken(plainToken("", "alice", "alice"))}},
		{"then another user", []saslMessage{requestMessage(saslHandshakeRequest(1, "PLAIN")), requestMessage(saslAuthenticateRequest(1, plainToken("", "bob", "bob")))}},
		{"then garbage", []saslMessage{rawToken("garbage")}},
	}
	b.compare(t, "sasl/renewal/after the end", func(t *testing.T, p *brokerProcess) any {
		var conns []*conn
		// Open two connections per script, with SaslAuthenticate v0 and v1. Only v1 reports the session lifetime.
		for i := range 2 * len(afterExpiry) {
			c := p.dial(t, "SASL_PLAINTEXT", dialOptions{noSASL: true})
			c.briefResponseView(saslHandshakeRequest(1, "PLAIN"))
			c.briefResponseView(saslAuthenticateRequest(int16(i%2), plainToken("", "alice", "alice")))
			conns = append(conns, c)
		}
		// Wait until the sessions have expired. The broker must not close an idle connection when that happens.
		observed := map[string]any{"while idle": conns[len(conns)-1].awaitClose(6500 * time.Millisecond)}
		for i, c := range conns {
			observed[fmt.Sprintf("%s v%d", afterExpiry[i/2].name, i%2)] = c.play(afterExpiry[i/2].messages)
		}
		return observed
	})
}
