package fleet_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const workerEnv = "BROKERLAB_TEST_FLEET_WORKER"

func TestMain(m *testing.M) {
	if os.Getenv(workerEnv) != "" {
		err := fleet.Serve(context.Background(), os.Stdin, os.Stdout, func(s fleet.SourceSpec) (fleet.Source, error) {
			return fleet.Loopback(s.Prefix), nil
		}, nil)
		if err != nil {
			panic(err)
		}
		return
	}
	goleak.VerifyTestMain(m)
}

// testPKI holds a CA, and the server and client certificates that it has signed.
type testPKI struct {
	ca           string
	server       tls.Certificate
	clientCert   string
	clientKey    string
	serverConfig *tls.Config
}

// newTestPKI creates a CA, a server certificate for the loopback addresses, and a client certificate.
func newTestPKI(t *testing.T) testPKI {
	t.Helper()
	ca := testenv.Certificate(t, testenv.CATemplate("test ca"), nil)
	server := testenv.Certificate(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: "server"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}, &ca)
	client := testenv.Certificate(t, &x509.Certificate{Subject: pkix.Name{CommonName: "client"}}, &ca)
	pool := x509.NewCertPool()
	pool.AddCert(ca.Leaf)
	return testPKI{
		ca: testenv.CertificatePEM(ca.Leaf), server: server,
		clientCert: testenv.CertificatePEM(client.Leaf), clientKey: testenv.KeyPEM(t, client),
		serverConfig: &tls.Config{Certificates: []tls.Certificate{server}, ClientCAs: pool},
	}
}

// startKafka starts a kfake broker with the topic "t" on loopback, and returns its address.
func startKafka(t *testing.T, opts ...kfake.Opt) netip.AddrPort {
	t.Helper()
	c, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1), kfake.SeedTopics(1, "t")}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return netip.MustParseAddrPort(c.ListenAddrs()[0])
}

// openFleet opens the plan's clients, and closes the fleet when the test ends.
func openFleet(t *testing.T, plan fleet.Plan) *fleet.Fleet {
	t.Helper()
	f, err := fleet.Open(t.Context(), plan)
	if f != nil {
		t.Cleanup(func() {
			if errClose := f.Close(); errClose != nil {
				t.Errorf("Close() = %v", errClose)
			}
		})
	}
	if err != nil {
		t.Fatalf("Open() = %v", err)
	}
	return f
}

func TestClientsConnectWithEachProtocolAndMechanism(t *testing.T) {
	pki := newTestPKI(t)
	mutual := pki.serverConfig.Clone()
	mutual.ClientAuth = tls.RequireAndVerifyClientCert
	trust := fleet.TLS{CA: pki.ca}
	trustWithClientCert := fleet.TLS{CA: pki.ca, Certificate: pki.clientCert, Key: pki.clientKey}
	sasl := []kfake.Opt{kfake.EnableSASL(), kfake.Superuser("PLAIN", "alice", "a"), kfake.Superuser("SCRAM-SHA-256", "bob", "b"), kfake.Superuser("SCRAM-SHA-512", "carol", "c")}
	for _, test := range []struct {
		name  string
		opts  []kfake.Opt
		group fleet.Group
	}{
		{"plaintext", nil, fleet.Group{Protocol: fleet.Plaintext}},
		{"tls", []kfake.Opt{kfake.TLS(pki.serverConfig)}, fleet.Group{Protocol: fleet.SSL, TLS: trust}},
		{"tls 1.2", []kfake.Opt{kfake.TLS(pki.serverConfig)}, fleet.Group{Protocol: fleet.SSL, TLS: fleet.TLS{CA: pki.ca, MaxVersion: tls.VersionTLS12}}},
		{"tls unverified", []kfake.Opt{kfake.TLS(pki.serverConfig)}, fleet.Group{Protocol: fleet.SSL}},
		{"mutual tls", []kfake.Opt{kfake.TLS(mutual)}, fleet.Group{Protocol: fleet.SSL, TLS: trustWithClientCert}},
		{"plain", sasl, fleet.Group{Protocol: fleet.SASLPlaintext, Username: "alice", Password: "a"}},
		{"scram 256", sasl, fleet.Group{Protocol: fleet.SASLPlaintext, Username: "bob", Password: "b", Mechanism: fleet.ScramSHA256}},
		{"scram 512 over tls", append(sasl, kfake.TLS(pki.serverConfig)), fleet.Group{Protocol: fleet.SASLSSL, TLS: trust, Username: "carol", Password: "c", Mechanism: fleet.ScramSHA512}},
	} {
		t.Run(test.name, func(t *testing.T) {
			g := NewWithT(t)
			group := test.group
			group.Name, group.Count, group.Target = test.name, 20, startKafka(t, test.opts...)
			group.Software, group.SoftwareVersion, group.ClientID = "fleet-test", "1.0", "c"
			group.Source = fleet.Loopback(netip.MustParsePrefix("127.3.0.0/24"))
			f := openFleet(t, fleet.Plan{Groups: []fleet.Group{group}})
			g.Expect(f.FirstError()).NotTo(HaveOccurred())
			g.Expect(f.Stats()).To(HaveField("Up", 20))
			for _, r := range f.Records() {
				g.Expect(r.Local.Addr()).To(Equal(fleet.Nth(netip.MustParsePrefix("127.3.0.0/24"), r.Index)))
				g.Expect(r.Local.Port()).NotTo(BeZero())
				g.Expect(r.Phase).To(Equal(fleet.Held))
				g.Expect(r.Hello).To(BeZero())
				g.Expect(r.Software).To(Equal("fleet-test"))
				g.Expect(r.Connect).To(BeNumerically(">", 0))
				g.Expect(r.First).To(BeNumerically(">", r.Connect))
				g.Expect(r.Ready).To(BeNumerically(">=", r.First))
				g.Expect(r.TLS != 0).To(Equal(group.Protocol.TLS()))   //nolint:ginkgolinter // compares two conditions, so BeZero does not fit
				g.Expect(r.SASL != 0).To(Equal(group.Protocol.SASL())) //nolint:ginkgolinter // compares two conditions, so BeZero does not fit
			}
			// An idle connection can still carry a request.
			req := kmsg.NewPtrMetadataRequest()
			req.Version = 12
			resp, err := f.Call(t.Context(), 3, req)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(resp.(*kmsg.MetadataResponse).Brokers).To(HaveLen(1))
			g.Expect(f.Stats()).To(HaveField("Up", 20))
		})
	}
}

func TestWrongCredentialsAndUntrustedCertificatesAreDistinguished(t *testing.T) {
	g := NewWithT(t)
	pki, other := newTestPKI(t), newTestPKI(t)
	mutual := pki.serverConfig.Clone()
	mutual.ClientAuth = tls.RequireAndVerifyClientCert
	sasl := startKafka(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "alice", "a"), kfake.Superuser("SCRAM-SHA-256", "bob", "b"))
	f := openFleet(t, fleet.Plan{Groups: []fleet.Group{
		{Name: "password", Count: 2, Target: sasl, Protocol: fleet.SASLPlaintext, Username: "alice", Password: "wrong"},
		{Name: "scram", Count: 2, Target: sasl, Protocol: fleet.SASLPlaintext, Username: "bob", Password: "wrong", Mechanism: fleet.ScramSHA256},
		{Name: "trust", Count: 2, Target: startKafka(t, kfake.TLS(pki.serverConfig)), Protocol: fleet.SSL, TLS: fleet.TLS{CA: other.ca}},
		{Name: "no certificate", Count: 2, Target: startKafka(t, kfake.TLS(mutual)), Protocol: fleet.SSL, TLS: fleet.TLS{CA: pki.ca}},
		{Name: "plaintext to tls", Count: 2, Target: startKafka(t, kfake.TLS(pki.serverConfig)), Protocol: fleet.Plaintext},
	}})
	want := map[string]fleet.Outcome{
		"trust": fleet.TLSFailed, "no certificate": fleet.TLSFailed,
	}
	for _, r := range f.Records() {
		if outcome, ok := want[r.Group]; ok {
			g.Expect(r.Outcome).To(Equal(outcome), "%s: %+v", r.Group, r)
		}
		if r.Group == "password" || r.Group == "scram" {
			// kfake closes the connection without an error response, unlike a real broker, so only the phase is
			// checked.
			g.Expect(r.Phase).To(Equal(fleet.Authenticating))
		}
		g.Expect(r.Err()).To(HaveOccurred(), r.Group)
		g.Expect(r.Connect).To(BeNumerically(">", 0), r.Group)
	}
	g.Expect(f.FirstError()).To(MatchError(ContainSubstring("client 0 of group")))
}

func TestOnlyThePinnedCertificateIsAccepted(t *testing.T) {
	g := NewWithT(t)
	pki, other := newTestPKI(t), newTestPKI(t)
	target := startKafka(t, kfake.TLS(pki.serverConfig))
	pin := func(a testPKI) fleet.TLS {
		block := &pem.Block{Type: "CERTIFICATE", Bytes: a.server.Certificate[0]}
		return fleet.TLS{Pin: string(pem.EncodeToMemory(block)), ServerName: "not.its.name"}
	}
	f := openFleet(t, fleet.Plan{Groups: []fleet.Group{
		{Name: "its own", Count: 2, Target: target, Protocol: fleet.SSL, TLS: pin(pki)},
		{Name: "another", Count: 2, Target: target, Protocol: fleet.SSL, TLS: pin(other)},
	}})
	for _, r := range f.Records() {
		want := map[string]fleet.Outcome{"its own": fleet.Up, "another": fleet.TLSFailed}[r.Group]
		g.Expect(r.Outcome).To(Equal(want), "%s: %+v", r.Group, r)
	}
	bad := fleet.Plan{Groups: []fleet.Group{{Count: 1, Target: target, Protocol: fleet.SSL, TLS: fleet.TLS{Pin: "x"}}}}
	none, err := fleet.Open(t.Context(), bad)
	g.Expect(err).To(MatchError(ContainSubstring("pinned")))
	g.Expect(none.Close()).To(Succeed())
}

// startServer listens on loopback until the test ends, and calls serve for each connection in turn.
func startServer(t *testing.T, serve func(*net.TCPConn)) netip.AddrPort {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			serve(c.(*net.TCPConn))
		}
	}()
	t.Cleanup(func() {
		_ = l.Close()
		<-done
	})
	return netip.MustParseAddrPort(l.Addr().String())
}

func TestABrokersFINOrRSTIsRecorded(t *testing.T) {
	for _, test := range []struct {
		name   string
		linger int
		want   fleet.Outcome
	}{{"FIN", -1, fleet.ClosedByBroker}, {"RST", 0, fleet.Reset}} {
		t.Run(test.name, func(t *testing.T) {
			g := NewWithT(t)
			held := make(chan *net.TCPConn, 10)
			target := startServer(t, func(c *net.TCPConn) { held <- c })
			f := openFleet(t, fleet.Plan{Groups: []fleet.Group{{Count: 10, Target: target, Protocol: fleet.Plaintext, Behaviour: fleet.Silent}}})
			g.Expect(f.Stats()).To(HaveField("Up", 10))
			for range 10 {
				c := <-held
				g.Expect(c.SetLinger(test.linger)).To(Succeed())
				g.Expect(c.Close()).To(Succeed())
			}
			g.Eventually(func() int { return f.Stats().Outcomes[test.want] }, time.Minute, 5*time.Millisecond).Should(Equal(10))
			for _, r := range f.Records() {
				g.Expect(r.Ended).To(BeTemporally(">", r.Started))
				g.Expect(r.Phase).To(Equal(fleet.Held))
			}
		})
	}
}

func TestAClientClosesInTheChosenWay(t *testing.T) {
	for _, closeMode := range []fleet.How{fleet.FIN, fleet.RST, fleet.Vanish} {
		t.Run(string(closeMode), func(t *testing.T) {
			if closeMode == fleet.Vanish {
				testenv.NeedRoot(t) // for TCP_REPAIR
			}
			g := NewWithT(t)
			held := make(chan *net.TCPConn, 1)
			target := startServer(t, func(c *net.TCPConn) { held <- c })
			f := openFleet(t, fleet.Plan{Groups: []fleet.Group{{Count: 1, Target: target, Protocol: fleet.Plaintext, Behaviour: fleet.Silent}}})
			c := <-held
			defer func() { _ = c.Close() }()
			g.Expect(f.CloseWhere(nil, closeMode)).To(Equal(1))
			g.Expect(f.Records()[0]).To(And(HaveField("Outcome", fleet.ClosedByClient), HaveField("How", closeMode)))
			read := make(chan error, 1)
			go func() {
				_, err := c.Read(make([]byte, 1))
				read <- err
			}()
			switch closeMode {
			case fleet.FIN:
				g.Eventually(read, time.Minute).Should(Receive(MatchError(io.EOF)))
			case fleet.RST:
				g.Eventually(read, time.Minute).Should(Receive(MatchError(ContainSubstring("connection reset"))))
			case fleet.Vanish:
				g.Consistently(read, 200*time.Millisecond).ShouldNot(Receive())
				g.Expect(c.CloseRead()).To(Succeed())
				g.Eventually(read, time.Minute).Should(Receive())
			}
		})
	}
}

func TestPartialSetupBehavioursSendOnlyTheExpectedBytes(t *testing.T) {
	g := NewWithT(t)
	heard := make(chan []byte, 10)
	target := startServer(t, func(c *net.TCPConn) {
		defer func() { _ = c.Close() }()
		_ = c.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
		b, _ := io.ReadAll(c)
		heard <- b
	})
	for _, test := range []struct {
		group fleet.Group
		want  func([]byte) bool
	}{
		{fleet.Group{Behaviour: fleet.Silent}, func(b []byte) bool { return len(b) == 0 }},
		{fleet.Group{Behaviour: fleet.HalfHello}, func(b []byte) bool {
			return len(b) > 50 && bytes.HasPrefix(b, []byte{22, 3}) && int(b[3])<<8|int(b[4])+5 > len(b)
		}},
		{fleet.Group{Behaviour: fleet.Raw, Payload: []byte("hello"), Segment: 1}, func(b []byte) bool { return string(b) == "hello" }},
	} {
		group := test.group
		group.Count, group.Target, group.Protocol = 1, target, fleet.SSL
		f := openFleet(t, fleet.Plan{Groups: []fleet.Group{group}})
		g.Expect(f.Records()[0].Outcome).To(Equal(fleet.Up))
		var b []byte
		g.Eventually(heard, time.Minute).Should(Receive(&b))
		g.Expect(test.want(b)).To(BeTrue(), "%s said %x", group.Behaviour, b)
	}

	sasl := startKafka(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "alice", "a"))
	f := openFleet(t, fleet.Plan{Groups: []fleet.Group{{Count: 3, Target: sasl, Protocol: fleet.SASLPlaintext, Behaviour: fleet.HalfSASL}}})
	g.Expect(f.Records()).To(HaveEach(And(HaveField("Outcome", fleet.Up), HaveField("SASL", BeZero()), HaveField("Requests", int64(2)))))
}

func TestPeriodicRequestsRepeatUntilTheClientIsClosed(t *testing.T) {
	g := NewWithT(t)
	target := startKafka(t)
	f := openFleet(t, fleet.Plan{Groups: []fleet.Group{
		{Name: "metadata", Count: 5, Target: target, Protocol: fleet.Plaintext, Behaviour: fleet.Metadata, Every: 10 * time.Millisecond},
		{Name: "produce", Count: 5, Target: target, Protocol: fleet.Plaintext, Behaviour: fleet.Produce, Topic: "t", Every: 10 * time.Millisecond},
		{Name: "lost", Count: 1, Target: target, Protocol: fleet.Plaintext, Behaviour: fleet.Produce, Topic: "no-such-topic", Every: 10 * time.Millisecond},
	}})
	g.Eventually(f.Records, time.Minute, 10*time.Millisecond).Should(HaveEach(HaveField("Requests", BeNumerically(">", 5))))
	for _, r := range f.Records() {
		g.Expect(r.Failures != 0).To(Equal(r.Group == "lost"), "%+v", r) //nolint:ginkgolinter // compares two conditions, so BeZero does not fit
	}
	g.Expect(f.UpCount()).To(Equal(11))
	g.Expect(f.CloseWhere(nil, fleet.FIN)).To(Equal(11))
	g.Expect(f.Stats()).To(And(HaveField("Up", 0), HaveField("Outcomes", Equal(map[fleet.Outcome]int{fleet.ClosedByClient: 11}))))
	g.Expect(f.UpCount()).To(BeZero())
	g.Expect(f.Latencies()[fleet.RequestLatency].TotalCount()).To(BeNumerically(">", 10))
}

func TestARefusedClientIsNotAShortage(t *testing.T) {
	g := NewWithT(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	g.Expect(err).NotTo(HaveOccurred())
	target := netip.MustParseAddrPort(l.Addr().String())
	g.Expect(l.Close()).To(Succeed())
	f := openFleet(t, fleet.Plan{Groups: []fleet.Group{{Count: 1, Target: target, Protocol: fleet.Plaintext}}})
	g.Expect(f.FirstError()).To(MatchError(ContainSubstring("refused (connect)")))
}

// limitedSource is a source for testing shortages. Its Socket method fails if the err field is set, and its ephemeral
// ports range from 1 to lastPort.
type limitedSource struct {
	err      error
	lastPort int
}

func (s limitedSource) Socket(family int) (int, error) {
	if s.err != nil {
		return -1, s.err
	}
	return fleet.Socket(family)
}
func (limitedSource) Addr(int) netip.Addr            { return netip.MustParseAddr("127.0.0.1") }
func (s limitedSource) PortRange() (int, int, error) { return 1, s.lastPort, nil }

func TestShortagesAreFoundBeforeTheFirstSocket(t *testing.T) {
	g := NewWithT(t)
	one := fleet.Group{Count: 1, Target: netip.MustParseAddrPort("127.0.0.1:1"), Protocol: fleet.Plaintext}
	short := func(g fleet.Group) error {
		f, err := fleet.Open(t.Context(), fleet.Plan{Groups: []fleet.Group{g}})
		if f != nil {
			_ = f.Close()
		}
		return err
	}
	many := one
	many.Count = 1 << 30
	g.Expect(short(many)).To(MatchError(And(ContainSubstring("file descriptors"), ContainSubstring("bytes of memory"), ContainSubstring("ports from"))))
	ports := one
	ports.Count, ports.Source = 11, limitedSource{lastPort: 10}
	err := short(ports)
	shortage, ok := errors.AsType[*fleet.ShortageError](err)
	g.Expect(ok).To(BeTrue(), "%v", err)
	g.Expect(shortage).To(And(HaveField("Need", int64(11)), HaveField("Have", int64(10))))
}

func TestRunningOutOfPortsWhileOpeningIsRecordedAsAShortage(t *testing.T) {
	g := NewWithT(t)
	group := fleet.Group{Count: 1, Target: netip.MustParseAddrPort("127.0.0.1:1"), Protocol: fleet.Plaintext}
	group.Source = limitedSource{err: os.NewSyscallError("socket", errAddrNotAvail), lastPort: 10}
	f := openFleet(t, fleet.Plan{Groups: []fleet.Group{group}})
	g.Expect(f.Records()[0]).To(And(HaveField("Outcome", fleet.Shortage), HaveField("ShortageKind", "ports")))
}

func TestAShortageKeepsItsKindOnTheWayFromAWorker(t *testing.T) {
	g := NewWithT(t)
	commands, toWorker := io.Pipe()
	fromWorker, responses := io.Pipe()
	resolve := func(fleet.SourceSpec) (fleet.Source, error) {
		return limitedSource{err: os.NewSyscallError("socket", syscall.EMFILE), lastPort: 10}, nil
	}
	served := make(chan error, 1)
	go func() { served <- fleet.Serve(t.Context(), commands, responses, resolve, nil) }()
	w := fleet.NewWorkers(fleet.Pipe{In: toWorker, Out: fromWorker, Wait: func(context.Context) error { return <-served }})
	add := func(count int) error {
		group := fleet.Group{Count: count, Target: netip.MustParseAddrPort("127.0.0.1:1"), Protocol: fleet.Plaintext}
		group.From = &fleet.SourceSpec{Prefix: netip.MustParsePrefix("127.0.0.1/32")}
		return w.Add(t.Context(), []fleet.Plan{{Groups: []fleet.Group{group}}}, nil)
	}

	err := add(11)
	shortage, ok := errors.AsType[*machine.Shortage](err)
	g.Expect(ok).To(BeTrue(), "%v", err)
	g.Expect(shortage.Kind).To(Equal(machine.Ports))
	g.Expect(err).To(MatchError(HaveSuffix(shortage.Error())))

	g.Expect(add(1)).To(Succeed())
	g.Expect(w.Records()).To(ConsistOf(HaveField("ShortageKind", string(machine.Descriptors))))
	g.Expect(w.Close()).To(Succeed())
}

func TestValidateReportsAllErrorsOfAPlan(t *testing.T) {
	g := NewWithT(t)
	plan := fleet.Plan{Rate: -1, Groups: []fleet.Group{
		{Name: "a", Count: -1, Protocol: "TLS"},
		{Name: "b", Target: netip.MustParseAddrPort("127.0.0.1:1"), Protocol: fleet.SSL, Behaviour: fleet.HalfSASL, Mechanism: "GSSAPI", TLS: fleet.TLS{Key: "x"}},
		{Name: "c", Target: netip.MustParseAddrPort("127.0.0.1:1"), Protocol: fleet.SSL, Behaviour: fleet.Produce},
	}}
	for _, want := range []string{"negative", "is not an address and port", `protocol "TLS"`, "needs a SASL protocol", "GSSAPI", "given together", "time between"} {
		g.Expect(plan.Validate()).To(MatchError(ContainSubstring(want)))
	}
}

func TestCancellingOpenAbandonsTheConnectingClients(t *testing.T) {
	g := NewWithT(t)
	// The listener never responds, so the clients wait and the rest of the plan is never started.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	g.Expect(err).NotTo(HaveOccurred())
	defer func() { _ = l.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		if first, acceptErr := l.Accept(); acceptErr == nil {
			context.AfterFunc(t.Context(), func() { _ = first.Close() })
		}
	}()
	f, err := fleet.Open(ctx, fleet.Plan{Groups: []fleet.Group{{Count: 300, Target: netip.MustParseAddrPort(l.Addr().String()), Protocol: fleet.Plaintext}}})
	g.Expect(err).To(MatchError(context.Canceled))
	g.Expect(f.Stats().Outcomes).To(HaveKey(fleet.Abandoned))
	g.Expect(f.Stats().Outcomes).NotTo(HaveKey(fleet.Opening))
	g.Expect(f.Close()).To(Succeed())
}

func TestChurnOpensClosesAndRecordsEveryConnection(t *testing.T) {
	g := NewWithT(t)
	target := startKafka(t)
	f, err := fleet.New(0)
	g.Expect(err).NotTo(HaveOccurred())
	defer func() { _ = f.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	g.Expect(f.Churn(ctx, fleet.Churn{
		Plan: fleet.Plan{Rate: 200, Groups: []fleet.Group{{Count: 1, Target: target, Protocol: fleet.Plaintext}}},
		Hold: 50 * time.Millisecond, How: []fleet.How{fleet.FIN, fleet.RST},
	})).To(Succeed())
	g.Eventually(func() int { return f.Stats().Up }, time.Minute, 10*time.Millisecond).Should(BeZero())
	s := f.Stats()
	g.Expect(s.Begun).To(BeNumerically(">", 10))
	g.Expect(s.Outcomes).To(Equal(map[fleet.Outcome]int{fleet.ClosedByClient: s.Begun}))
	ways := map[fleet.How]int{}
	for _, r := range f.Records() {
		ways[r.How]++
	}
	g.Expect(ways).To(And(HaveKey(fleet.FIN), HaveKey(fleet.RST), HaveLen(2)))
}

func TestWorkersMergeTheirRecordsAndLatencies(t *testing.T) {
	g := NewWithT(t)
	target := startKafka(t)
	plan := func(prefix string) fleet.Plan {
		return fleet.Plan{Groups: []fleet.Group{{
			Name: prefix, Count: 10, Target: target, Protocol: fleet.Plaintext,
			From: &fleet.SourceSpec{Prefix: netip.MustParsePrefix(prefix)},
		}}}
	}
	w, err := fleet.OpenWorkers(t.Context(), []fleet.Plan{plan("127.1.0.0/24"), plan("127.2.0.0/24")}, func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, os.Args[0])
		cmd.Env = append(os.Environ(), workerEnv+"=1")
		return cmd
	})
	g.Expect(err).NotTo(HaveOccurred())
	records, err := w.Records()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(records).To(And(HaveLen(20), HaveEach(HaveField("Outcome", fleet.Up))))
	first := slices.IndexFunc(records, func(r fleet.Record) bool { return r.Group == "127.2.0.0/24" })
	g.Expect(records[first].Local.Addr()).To(Equal(netip.MustParseAddr("127.2.0.1")))
	latencies, err := w.Latencies()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(latencies[fleet.ConnectLatency].TotalCount()).To(Equal(int64(20)))
	g.Expect(w.CloseAll(fleet.RST)).To(Equal(20))
	g.Expect(w.Close()).To(Succeed())
}

func TestNthStaysInsideThePrefix(t *testing.T) {
	for _, test := range []struct {
		prefix string
		i      int
		want   string
	}{
		{"10.1.0.0/24", 0, "10.1.0.1"},
		{"10.1.0.0/24", 253, "10.1.0.254"},
		{"10.1.0.0/24", 254, "10.1.0.1"},
		{"10.1.0.0/16", 300, "10.1.1.45"},
		{"10.1.0.7/32", 5, "10.1.0.7"},
		{"10.1.0.6/31", 1, "10.1.0.7"},
		{"2001:db8::/64", 0, "2001:db8::1"},
		{"2001:db8::/64", 65535, "2001:db8::1:0"},
		{"::1/128", 9, "::1"},
	} {
		if got := fleet.Nth(netip.MustParsePrefix(test.prefix), test.i); got.String() != test.want {
			t.Errorf("Nth(%s, %d) = %v, want %s", test.prefix, test.i, got, test.want)
		}
	}
}

// Idle clients must not hold a goroutine each: that is the purpose of a fleet.
func TestThousandsOfTLSClientsHoldNoGoroutines(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	g := NewWithT(t)
	pki := newTestPKI(t)
	target := startKafka(t, kfake.TLS(pki.serverConfig))
	before := fleetGoroutines(t)
	f := openFleet(t, fleet.Plan{Groups: []fleet.Group{{
		Count: 2000, Target: target, Protocol: fleet.SSL, Source: fleet.Loopback(netip.MustParsePrefix("127.4.0.0/24")),
	}}})
	g.Expect(f.FirstError()).NotTo(HaveOccurred())
	g.Expect(f.Stats().Up).To(Equal(2000))
	g.Eventually(func() int { return fleetGoroutines(t) - before }, time.Minute, 10*time.Millisecond).Should(BeNumerically("<=", 4))
}

func fleetGoroutines(t *testing.T) int {
	t.Helper()
	b := make([]byte, 64<<20)
	n := 0
	for stack := range strings.SplitSeq(string(b[:dumpStacks(b)]), "\n\n") {
		if strings.Contains(stack, "scenarios/fleet.") {
			n++
		}
	}
	return n
}

func TestNthOfAnInvalidPrefixLeavesItToTheKernel(t *testing.T) {
	if got := fleet.Nth(netip.Prefix{}, 3); got.IsValid() {
		t.Errorf("Nth of no prefix = %v, want an invalid address", strconv.Quote(got.String()))
	}
}

func TestWorkersAddClientsAndStopOnRequest(t *testing.T) {
	g := NewWithT(t)
	target, silent := startKafka(t), silentListener(t)
	planFor := func(target netip.AddrPort, count int) fleet.Plan {
		return fleet.Plan{Groups: []fleet.Group{{
			Name: "more", Count: count, Target: target, Protocol: fleet.Plaintext,
		}}, Timeout: time.Minute}
	}
	w, err := fleet.StartWorkers(t.Context(), 2, func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, os.Args[0])
		cmd.Env = append(os.Environ(), workerEnv+"=1")
		return cmd
	})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(w.PIDs()).To(HaveLen(2))
	for range 2 {
		g.Expect(w.Add(t.Context(), []fleet.Plan{planFor(target, 5), planFor(target, 5)}, nil)).To(Succeed())
	}
	latencies, err := w.Latencies()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(latencies[fleet.FirstLatency].TotalCount()).To(Equal(int64(20)))

	// The silent listener never responds. Without a stop, its clients would wait for a minute.
	var lastProgress fleet.Progress
	g.Expect(w.Add(t.Context(), []fleet.Plan{planFor(target, 1), planFor(silent, 3)}, func(p fleet.Progress) bool {
		lastProgress = p
		return p.Up < 21
	})).To(Succeed())
	g.Expect(lastProgress.Up).To(Equal(21))
	g.Expect(lastProgress.Failed).To(BeZero())
	g.Expect(w.Failures(0)).To(BeEmpty())
	latencies, err = w.Latencies()
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(latencies[fleet.FirstLatency].TotalCount()).To(Equal(int64(1)), "those before were taken already")

	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	g.Expect(w.Add(ctx, []fleet.Plan{planFor(silent, 3), planFor(silent, 3)}, nil)).To(MatchError(context.DeadlineExceeded))
	g.Expect(w.CloseSome(1, fleet.FIN)).To(Equal(2))
	g.Expect(w.CloseAll(fleet.RST)).To(Equal(19))
	g.Expect(w.Close()).To(Succeed())
}

// silentListener returns the address of a listener whose connections the kernel establishes, but which never accepts
// them or responds.
func silentListener(t *testing.T) netip.AddrPort {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return netip.MustParseAddrPort(l.Addr().String())
}
