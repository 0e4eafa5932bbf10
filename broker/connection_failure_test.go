package broker_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/xdg-go/scram"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// failureFixture holds a broker, its log, and an operator's connection for inspecting failed connections.
type failureFixture struct {
	*broker.Broker

	log      *searchableLog
	operator *rawConn
}

// newFailureFixture starts a broker and connects the operator to its listener PLAINTEXT_V4.
func newFailureFixture(t *testing.T, cfg *broker.Config) *failureFixture {
	t.Helper()
	log := new(searchableLog)
	b := start(t, cfg, broker.WithLog(slog.New(slog.NewTextHandler(log, nil))))
	return &failureFixture{b, log, dial(t, b.Addr("PLAINTEXT_V4"))}
}

// expectedFailure describes why a connection should have been closed. The detail field need only be a part of the
// actual detail. The claimed field is the type and name of the identity that the client claimed, separated by a space.
type expectedFailure struct{ reason, cause, detail, claimed string }

// wantFailure waits until r is closed, and checks the failure in the timeline, the list of closed connections and the
// log. The identity that the client claimed must not be reported as its principal. The name parameter identifies the
// case in failure messages.
func (fixture *failureFixture) wantFailure(t *testing.T, name string, r *rawConn, want expectedFailure) {
	t.Helper()
	req := protocol.NewPtrDescribeConnectionTimelineRequest()
	req.ClientPort = int32(localAddr(r).Port())
	req.Most = 1 // return at most one connection
	var timeline protocol.DescribeConnectionTimelineResponseConnection
	testenv.Eventually(t, name+" to close", func() bool {
		timelines := roundTrip[*protocol.DescribeConnectionTimelineResponse](fixture.operator, req).Connections
		if len(timelines) > 0 && isIDOf(timelines[0].ConnectionID, r) {
			timeline = timelines[0]
		}
		return timeline.State == protocol.StateClosed
	})
	failure := timeline.Failure
	if failure == nil || timeline.Reason != want.reason || failure.Cause != want.cause || !strings.Contains(failure.Detail, want.detail) ||
		strings.TrimSpace(failure.ClaimedType+" "+failure.ClaimedName) != want.claimed || len(failure.Detail) > 300 {
		t.Errorf("%s: timeline has %s, %+v, want %+v", name, timeline.Reason, failure, want)
		return
	}
	rows := roundTrip[*protocol.DescribeClosedConnectionsResponse](fixture.operator, protocol.NewPtrDescribeClosedConnectionsRequest()).Connections
	row := rows[len(rows)-1]
	if row.ConnectionID != timeline.ConnectionID || fmt.Sprint(row.Failure) != fmt.Sprint(failure) {
		t.Errorf("%s: history has %+v, want %+v", name, row.Failure, failure)
	}
	if row.Principal != "" && row.Principal != "User:ANONYMOUS" || timeline.Principal != row.Principal {
		t.Errorf("%s: principal = %q and %q", name, row.Principal, timeline.Principal)
	}
	filtered := protocol.NewPtrDescribeClosedConnectionsRequest()
	filtered.PrincipalFilter = new("User:" + failure.ClaimedName)
	if got := roundTrip[*protocol.DescribeClosedConnectionsResponse](fixture.operator, filtered).Connections; len(got) > 0 {
		t.Errorf("%s: the claimed name matches as a principal: %+v", name, got)
	}
	testenv.Eventually(t, name+" in the log", func() bool { return fixture.log.has("cause=" + want.cause) })
}

// clientCertificate issues a client certificate for CN=alice, from a template that the change function may modify.
func (p *pki) clientCertificate(t *testing.T, change func(*x509.Certificate)) tls.Certificate {
	t.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "alice"}}
	change(template)
	return testenv.Certificate(t, template, &p.ca)
}

// chainedCertificate issues a client certificate through an intermediate CA, whose template the change function may
// modify.
func (p *pki) chainedCertificate(t *testing.T, change func(*x509.Certificate)) tls.Certificate {
	t.Helper()
	ca := p.clientCertificate(t, func(c *x509.Certificate) {
		c.Subject.CommonName = "intermediate"
		c.IsCA = true
		c.BasicConstraintsValid = true
		change(c)
	})
	intermediate := &pki{ca: ca}
	cert := intermediate.clientCertificate(t, func(*x509.Certificate) {})
	cert.Certificate = append(cert.Certificate, ca.Certificate...)
	return cert
}

func TestAFailedTLSHandshakeHasACauseAndTheClaimedSubject(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	cfg := fourProtocols(t, p)
	rules, err := sasl.ParseRules("RULE:^CN=(bob)$/$1/")
	if err != nil {
		t.Fatal(err)
	}
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; l.TLS != nil {
			l.TLS.ClientAuth, l.Principals = tls.RequireAndVerifyClientCert, rules
		}
	}
	d := newFailureFixture(t, cfg)
	same := func(*x509.Certificate) {}
	expired := func(c *x509.Certificate) {
		c.NotBefore = time.Date(2019, 1, 1, 0, 0, 0, 0, time.UTC)
		c.NotAfter = time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	}
	with := func(cert tls.Certificate) func(*tls.Config) {
		return func(c *tls.Config) {
			c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
		}
	}
	alone, wrongKey := p.chainedCertificate(t, same), p.clientCertificate(t, same)
	alone.Certificate, wrongKey.PrivateKey = alone.Certificate[:1], p.ca.PrivateKey
	negative := p.clientCertificate(t, func(c *x509.Certificate) { c.SerialNumber.SetBytes([]byte("serial")) })
	negative.Certificate[0] = bytes.Replace(negative.Certificate[0], []byte("serial"), []byte("\x80erial"), 1)
	const failed, alice = "tls_failed", "subject CN=alice"
	for name, test := range map[string]struct {
		change func(*tls.Config)
		want   expectedFailure
	}{
		"expired": {with(p.clientCertificate(t, expired)), expectedFailure{failed, "certificate_expired", "until 2020-01-02T03:04:05Z", alice}},
		"not yet valid": {
			with(p.clientCertificate(t, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour / 2) })),
			expectedFailure{failed, "certificate_not_yet_valid", "valid from", alice},
		},
		"unknown CA":          {with(alone), expectedFailure{failed, "unknown_ca", "lacks the issuer CN=intermediate", alice}},
		"CA of the same name": {with(newPKI(t).clientCertificate(t, same)), expectedFailure{failed, "unknown_ca", "key of the issuer CN=test CA", alice}},
		"expired CA":          {with(p.chainedCertificate(t, expired)), expectedFailure{failed, "ca_not_valid", "until 2020-01-02T03:04:05Z: CN=intermediate", alice}},
		"SHA-1": {
			with(p.clientCertificate(t, func(c *x509.Certificate) { c.SignatureAlgorithm = x509.ECDSAWithSHA1 })),
			expectedFailure{failed, "insecure_signature", "SHA-1 signatures (ECDSA-SHA1)", alice},
		},
		"CA with SHA-1": {
			with(p.chainedCertificate(t, func(c *x509.Certificate) { c.SignatureAlgorithm = x509.ECDSAWithSHA1 })),
			expectedFailure{failed, "insecure_signature", "SHA-1 signatures (ECDSA-SHA1); issuer CN=test CA", alice},
		},
		"negative serial number": {with(negative), expectedFailure{failed, "negative_serial", "negative serial number", ""}},
		"for servers only": {
			with(p.clientCertificate(t, func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} })),
			expectedFailure{failed, "certificate_invalid", "key usage", alice},
		},
		"another's certificate": {with(wrongKey), expectedFailure{failed, "certificate_invalid", "invalid signature", alice}},
		"long subject": {
			with(p.clientCertificate(t, func(c *x509.Certificate) { expired(c); c.Subject.CommonName = "\x1b[2J" + strings.Repeat("x", 9000) })),
			expectedFailure{failed, "certificate_expired", "", "subject CN=\x1b[2J" + strings.Repeat("x", 249) + "…"},
		},
		"no certificate":  {func(*tls.Config) {}, expectedFailure{failed, "no_certificate", "", ""}},
		"no mapping rule": {with(p.clientCertificate(t, same)), expectedFailure{"principal_not_mappable", "no_mapping_rule", "", alice}},
		"distrusts the broker": {
			func(c *tls.Config) { c.RootCAs = x509.NewCertPool() }, expectedFailure{failed, "broker_certificate_rejected", "bad certificate", ""},
		},
		"TLS 1.1": {
			func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS11, tls.VersionTLS11 }, expectedFailure{failed, "unsupported_tls_version", "", ""},
		},
		"RSA only": {
			func(c *tls.Config) {
				c.MinVersion = tls.VersionTLS12
				c.MaxVersion = tls.VersionTLS12
				c.CipherSuites = []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}
			},
			expectedFailure{failed, "no_common_cipher", "", ""},
		},
	} {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			config := &tls.Config{RootCAs: p.pool, ServerName: "localhost", MinVersion: version, MaxVersion: version}
			test.change(config)
			r := dial(t, d.Addr("SSL_V4"))
			_, _ = tls.Client(r.conn, config).Write(encodeRequest(versionsRequest(3))) // the handshake may fail first
			d.wantFailure(t, name+" with "+tls.VersionName(version), r, test.want)
		}
	}
	if !d.log.has(`unverified_subject="CN=alice"`) || d.log.has("\x1b") || d.log.has(strings.Repeat("x", 300)) {
		t.Error("the log lacks the subject, or has a client's raw or unbounded text")
	}
}

func TestAnUnencryptedAlertInTLS13IsTheClientsAlert(t *testing.T) {
	t.Parallel()
	d := newFailureFixture(t, fourProtocols(t, newPKI(t)))
	r := dial(t, d.Addr("SSL_V4"))
	config := &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13, VerifyConnection: func(tls.ConnectionState) error {
		r.sendBytes([]byte{21, 3, 3, 0, 2, 2, 48}) // unknown_ca, as OpenSSL sends it
		return net.ErrClosed
	}}
	if err := tls.Client(r.conn, config).HandshakeContext(t.Context()); err == nil {
		t.Fatal("the handshake succeeded")
	}
	d.wantFailure(t, "alert", r, expectedFailure{"tls_failed", "broker_certificate_rejected", "unknown certificate authority", ""})
}

func TestAFailedPLAINLoginHasACauseAndTheClaimedUser(t *testing.T) {
	t.Parallel()
	d := newFailureFixture(t, fourProtocols(t, newPKI(t)))
	const failed, invalid = "authentication_failed", "Authentication failed: Invalid username or password"
	for text, test := range map[string]struct {
		told string
		want expectedFailure
	}{
		"\x00alice\x00bad-secret":      {invalid, expectedFailure{failed, "wrong_password", "PLAIN", "user alice"}},
		"\x00bob\x00bad-secret":        {invalid, expectedFailure{failed, "unknown_user", "PLAIN", "user bob"}},
		"\x00alice-secret\x00alice":    {invalid, expectedFailure{failed, "unknown_user", "swapped", ""}},
		"alice\x00alice-secret\x00":    {"password not specified", expectedFailure{failed, "sasl_error", "password not specified", ""}},
		"\x00alice\x00":                {"password not specified", expectedFailure{failed, "sasl_error", "password not specified", "user alice"}},
		"alice\x00alice-secret":        {"expected 3 tokens", expectedFailure{failed, "sasl_error", "expected 3 tokens", ""}},
		"bob\x00alice\x00alice-secret": {"authorization id", expectedFailure{failed, "sasl_error", "authorization id", "user alice"}},
		"\x00\x1b[2J\xff" + strings.Repeat("x", 9000) + "\x00bad-secret": {
			invalid, expectedFailure{failed, "unknown_user", "", "user \x1b[2J\ufffd" + strings.Repeat("x", 249) + "…"},
		},
	} {
		name := fmt.Sprintf("%.30q", text)
		r := dial(t, d.Addr("SASL_PLAINTEXT_V4"))
		roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN"))
		if got := roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest(text)); got.ErrorMessage == nil || !strings.Contains(*got.ErrorMessage, test.told) {
			t.Errorf("%s: response = %+v, want %q", name, got, test.told)
		}
		d.wantFailure(t, name, r, test.want)
	}
	history := roundTrip[*protocol.DescribeClosedConnectionsResponse](d.operator, protocol.NewPtrDescribeClosedConnectionsRequest())
	if d.log.has("-secret") || strings.Contains(string(history.AppendTo(nil)), "-secret") {
		t.Error("the log or the history has a password")
	}
	if !d.log.has("unverified_user=bob") || d.log.has("\x1b") || d.log.has(strings.Repeat("x", 300)) {
		t.Error("the log lacks the user, or has a client's raw or unbounded text")
	}

	r := dial(t, d.Addr("SASL_PLAINTEXT_V4"))
	roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("GSSAPI\x1b"))
	d.wantFailure(t, "mechanism", r, expectedFailure{failed, "unsupported_mechanism", `requested "GSSAPI\x1b"; enabled: PLAIN`, ""})
}

func TestAFailedSCRAMLoginHasACauseAndTheClaimedUser(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	d := newFailureFixture(t, fourProtocols(t, p))
	user := []kadm.UpsertSCRAM{{User: "a,b", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}}
	if _, err := kadm.NewClient(client(t, d.Addr("PLAINTEXT_V4"))).AlterUserSCRAMs(testContext(t), nil, user); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		mechanism   string
		hash        scram.HashGeneratorFcn
		user, cause string
	}{
		{"SCRAM-SHA-256", scram.SHA256, "a,b", "wrong_password"},
		{"SCRAM-SHA-256", scram.SHA256, "bob", "unknown_user"},
		{"SCRAM-SHA-512", scram.SHA512, "a,b", "unknown_user"},
	} {
		r := overTLS(t, dial(t, d.Addr("SASL_SSL_V4")), p.client(t))
		roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest(test.mechanism))
		login, err := test.hash.NewClient(test.user, "wrong", "")
		if err != nil {
			t.Fatal(err)
		}
		resp := new(kmsg.SASLAuthenticateResponse)
		for exchange := login.NewConversation(); resp.ErrorCode == 0; {
			next, err := exchange.Step(string(resp.SASLAuthBytes))
			if err != nil {
				t.Fatal(err)
			}
			resp = roundTrip[*kmsg.SASLAuthenticateResponse](r, saslAuthenticateRequest(next))
		}
		told := "Authentication failed during authentication due to invalid credentials with SASL mechanism " + test.mechanism
		if resp.ErrorCode != kerr.SaslAuthenticationFailed.Code || *resp.ErrorMessage != told {
			t.Errorf("%s: response = %d, %s", test.cause, resp.ErrorCode, *resp.ErrorMessage)
		}
		d.wantFailure(t, test.cause, r, expectedFailure{"authentication_failed", test.cause, test.mechanism, "user " + test.user})
	}
}

func TestAProxyHeaderIsTheCauseOnEveryListener(t *testing.T) {
	t.Parallel()
	cfg := fourProtocols(t, newPKI(t))
	cfg.FailedAuthDelay = time.Millisecond
	d := newFailureFixture(t, cfg)
	for listener, reason := range map[string]string{
		"PLAINTEXT_V4": "oversize_frame", "SASL_PLAINTEXT_V4": "oversize_frame", "SSL_V4": "plaintext_on_tls", "SASL_SSL_V4": "plaintext_on_tls",
	} {
		other := map[string]string{"oversize_frame": "frame_too_large", "plaintext_on_tls": "not_tls"}[reason]
		for first, want := range map[string]expectedFailure{
			"PROXY TCP4 10.1.0.1 10.2.0.1 5000 9092\r\n": {reason, "proxy_header", "PROXY protocol header (v1)", ""},
			"\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00":     {reason, "proxy_header", "PROXY protocol header (v2)", ""},
			"\r\n\r\n\r\n":                               {reason, other, "", ""},
			"PROXIMITY":                                  {reason, other, "", ""},
		} {
			r := dial(t, d.Addr(listener))
			r.sendBytes([]byte(first))
			d.wantFailure(t, fmt.Sprintf("%q to %s", first, listener), r, want)
		}
	}
}

// The first four bytes of a version 2 PROXY header read as the length of a 209 MiB request. A broker that allows that
// size waits for the rest, so the client is the first to close the connection.
func TestAProxyHeaderIsTheCauseWhenTheClientClosesFirst(t *testing.T) {
	t.Parallel()
	cfg := fourProtocols(t, newPKI(t))
	cfg.MaxRequestBytes = 1 << 30
	fixture := newFailureFixture(t, cfg)
	r := dial(t, fixture.Addr("PLAINTEXT_V4"))
	r.sendBytes([]byte("\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"))
	r.close()
	fixture.wantFailure(t, "header", r, expectedFailure{"client_closed", "proxy_header", "(v2)", ""})
}

func TestARequestBeforeTheSASLHandshakeIsTheCause(t *testing.T) {
	t.Parallel()
	d := newFailureFixture(t, fourProtocols(t, newPKI(t)))
	r := dial(t, d.Addr("SASL_PLAINTEXT_V4"))
	roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(3))
	r.send(&kmsg.MetadataRequest{Version: 9})
	d.wantFailure(t, "Metadata", r, expectedFailure{"malformed_request", "no_sasl_handshake", "METADATA request before authentication", ""})
}

func TestTLSOrSASLOnAListenerWithoutItIsTheCause(t *testing.T) {
	t.Parallel()
	d := newFailureFixture(t, fourProtocols(t, newPKI(t)))
	for _, listener := range []string{"PLAINTEXT_V4", "SASL_PLAINTEXT_V4"} {
		r := dial(t, d.Addr(listener))
		if err := tls.Client(r.conn, &tls.Config{ServerName: "localhost"}).HandshakeContext(t.Context()); err == nil {
			t.Fatal("the handshake succeeded")
		}
		d.wantFailure(t, "TLS to "+listener, r, expectedFailure{"tls_on_plaintext", "unexpected_tls", "security.protocol", ""})
	}
	r := dial(t, d.Addr("PLAINTEXT_V4"))
	if got := roundTrip[*kmsg.SASLHandshakeResponse](r, saslHandshakeRequest("PLAIN")); got.ErrorCode != kerr.IllegalSaslState.Code {
		t.Errorf("error code = %d, want ILLEGAL_SASL_STATE", got.ErrorCode)
	}
	r.close()
	d.wantFailure(t, "SASL", r, expectedFailure{"client_closed", "unexpected_sasl", "security.protocol", ""})
}
