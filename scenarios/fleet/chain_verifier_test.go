package fleet

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

type testCertificate struct {
	*x509.Certificate
	key crypto.PrivateKey
}

// issueCertificate creates a certificate for the DNS name "broker" that expires after validFor. It is a CA certificate
// unless name is "leaf", and is self-signed if issuer is nil.
func issueCertificate(t *testing.T, issuer *testCertificate, name string, validFor time.Duration, usage ...x509.ExtKeyUsage) *testCertificate {
	t.Helper()
	var signer *tls.Certificate
	if issuer != nil {
		signer = &tls.Certificate{Leaf: issuer.Certificate, PrivateKey: issuer.key}
	}
	c := testenv.Certificate(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{"broker"},
		NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(validFor),
		IsCA: name != "leaf", BasicConstraintsValid: true, ExtKeyUsage: usage,
	}, signer)
	return &testCertificate{Certificate: c.Leaf, key: c.PrivateKey}
}

// groupTrusting returns a TLS group that trusts only ca, expects the server name "broker", and uses at most the given
// TLS version.
func groupTrusting(ca *testCertificate, version uint16) Group {
	return Group{Protocol: SSL, Target: netip.MustParseAddrPort("127.0.0.1:1"), TLS: TLS{
		MaxVersion: version, ServerName: "broker", CA: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})),
	}}
}

// handshakeErrors runs a TLS handshake between a client with the given configuration and a server that has the given
// key and chain. It returns the errors of both sides as one string.
func handshakeErrors(t *testing.T, client *tls.Config, key crypto.PrivateKey, chain ...*testCertificate) string {
	t.Helper()
	g := NewWithT(t)
	serverCertificate := tls.Certificate{PrivateKey: key}
	for _, c := range chain {
		serverCertificate.Certificate = append(serverCertificate.Certificate, c.Raw)
	}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	g.Expect(err).NotTo(HaveOccurred())
	defer l.Close()
	clientConn, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	g.Expect(err).NotTo(HaveOccurred())
	defer clientConn.Close()
	serverConn, err := l.Accept()
	g.Expect(err).NotTo(HaveOccurred())
	defer serverConn.Close()
	serverErr := make(chan error)
	go func() {
		serverErr <- tls.Server(serverConn, &tls.Config{Certificates: []tls.Certificate{serverCertificate}}).HandshakeContext(t.Context())
	}()
	return fmt.Sprintf("client: %v; server: %v", tls.Client(clientConn, client).HandshakeContext(t.Context()), <-serverErr)
}

func TestACachedChainDoesNotHideABadCertificate(t *testing.T) {
	root := issueCertificate(t, nil, "root", time.Hour)
	middle := issueCertificate(t, root, "middle", time.Hour)
	leaf, expired := issueCertificate(t, middle, "leaf", time.Hour), issueCertificate(t, middle, "leaf", -time.Hour)
	foreign, ofClient := issueCertificate(t, nil, "leaf", time.Hour), issueCertificate(t, middle, "leaf", time.Hour, x509.ExtKeyUsageClientAuth)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		groups, err := prepareGroups(&Plan{Groups: []Group{groupTrusting(root, version)}})
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		for _, c := range []struct {
			want, name string
			key        crypto.PrivateKey
			chain      []*testCertificate
		}{
			{"has expired", "broker", expired.key, []*testCertificate{expired, middle}},
			{"unknown authority", "broker", foreign.key, []*testCertificate{foreign, middle}},
			{"unknown authority", "broker", leaf.key, []*testCertificate{leaf}},
			{"incompatible key usage", "broker", ofClient.key, []*testCertificate{ofClient, middle}},
			{"valid for broker, not other", "other", leaf.key, []*testCertificate{leaf, middle}},
			{"IP SANs", "127.0.0.1", leaf.key, []*testCertificate{leaf, middle}},
			{"invalid signature", "broker", foreign.key, []*testCertificate{leaf, middle}},
		} {
			g := NewWithT(t)
			g.Expect(handshakeErrors(t, groups[0].currentTLS(), leaf.key, leaf, middle)).To(Equal("client: <nil>; server: <nil>"))
			got := handshakeErrors(t, groups[0].tlsFor(c.name), c.key, c.chain...)
			g.Expect(got).To(ContainSubstring(c.want))
			if c.want != "has expired" { // that message has the current time
				standard := &tls.Config{RootCAs: groups[0].verifier.roots, ServerName: c.name, MaxVersion: version}
				g.Expect(got).To(Equal(handshakeErrors(t, standard, c.key, c.chain...)))
			}
		}
	}
}

func TestRenewedTrustForgetsVerifiedChains(t *testing.T) {
	g := NewWithT(t)
	root := issueCertificate(t, nil, "root", time.Hour)
	leaf := issueCertificate(t, root, "leaf", time.Hour)
	groups, err := prepareGroups(&Plan{Groups: []Group{groupTrusting(root, 0), groupTrusting(issueCertificate(t, nil, "other", time.Hour), 0)}})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(handshakeErrors(t, groups[0].currentTLS(), leaf.key, leaf)).To(Equal("client: <nil>; server: <nil>"))
	groups[0].renewed.Store(groups[1])
	g.Expect(handshakeErrors(t, groups[0].currentTLS(), leaf.key, leaf)).To(ContainSubstring("unknown authority"))
}

func TestAVerifiedChainExpiresWithAnyOfItsCertificates(t *testing.T) {
	g := NewWithT(t)
	for short := range 3 {
		lives := []time.Duration{9 * time.Hour, 9 * time.Hour, 9 * time.Hour}
		lives[short] = time.Hour
		root := issueCertificate(t, nil, "root", lives[0])
		middle := issueCertificate(t, root, "middle", lives[1])
		chain := []*x509.Certificate{issueCertificate(t, middle, "leaf", lives[2]).Certificate, middle.Certificate}
		trusted := &chainVerifier{roots: x509.NewCertPool()}
		trusted.roots.AddCert(root.Certificate)
		g.Expect(trusted.verify("broker", chain, time.Now())).To(Succeed())
		g.Expect(trusted.verify("broker", chain, time.Now().Add(2*time.Hour))).To(MatchError(ContainSubstring("has expired")))
		g.Expect(trusted.verify("broker", chain, time.Now().Add(-48*time.Hour))).To(MatchError(ContainSubstring("not yet valid")))

		trusted.roots = x509.NewCertPool()
		g.Expect(trusted.verify("broker", chain, time.Now())).To(Succeed(), "the signatures are checked once")
	}
}
