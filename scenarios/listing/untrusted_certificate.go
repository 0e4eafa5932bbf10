package listing

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// forgeCertificate returns a client certificate and its key, both as PEM. The certificate names the trusted CA as its
// issuer but is not signed by that CA. The issuer's name must match, because a TLS client sends a certificate only if
// the broker lists its issuer as acceptable.
func forgeCertificate(trustedCA string) (certificate, key string) {
	GinkgoHelper()
	block, _ := pem.Decode([]byte(trustedCA))
	Expect(block).NotTo(BeNil(), "PEM block of the lab's CA certificate")
	ca, err := x509.ParseCertificate(block.Bytes)
	Expect(err).NotTo(HaveOccurred())
	privateKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	Expect(err).NotTo(HaveOccurred())
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "stranger"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	claimedIssuer := &x509.Certificate{RawSubject: ca.RawSubject}
	der, err := x509.CreateCertificate(rand.Reader, template, claimedIssuer, privateKey.Public(), privateKey)
	Expect(err).NotTo(HaveOccurred())
	keyDER, err := x509.MarshalPKCS8PrivateKey(privateKey)
	Expect(err).NotTo(HaveOccurred())
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

var _ = Describe("Good clients", Label("listing"), func() {
	It("are served and listed while other clients keep retrying with an untrusted certificate", Label(stage.Long), func(ctx SpecContext) {
		const duration = 5 * time.Second
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "10.9.0.0/16"), stage.Broker("socket.listen.backlog.size=4096"))
		good := s.Group("10.1.0.0/24", "SSL", "alice", 20)
		good.Behaviour = fleet.Metadata
		good.Every = 100 * time.Millisecond
		goodClients := s.Fleet(ctx, good)
		stage.AllUp(goodClients)
		Eventually(func() int64 { return suitekit.FewestResponses(goodClients) }).
			WithContext(ctx).WithTimeout(time.Minute).
			Should(BeNumerically(">", 10), "fewest responses that a client of %s got", good.Name)
		baseline := stage.Since(goodClients.Latencies()[fleet.RequestLatency], nil)

		By("other clients retry with a forged certificate, and the good ones stay listed")
		bad := s.Group("10.9.0.0/16", "SSL", stage.Nobody, 1)
		bad.TLS.Certificate, bad.TLS.Key = forgeCertificate(bad.TLS.CA)
		retrying := s.NewFleet()
		churnCtx, stop := context.WithTimeout(ctx, duration)
		defer stop()
		begin := time.Now()
		cpuBefore := s.CPU(ctx)
		// At scale 1, this rate corresponds to 20 clients that each retry after 100 ms.
		waitForChurn := suitekit.ChurnInBackground(churnCtx, retrying, fleet.Churn{
			Plan: fleet.Plan{Rate: float64(stage.Scale(200)), Groups: []fleet.Group{bad}},
			Hold: time.Nanosecond, Seed: uint64(GinkgoRandomSeed()),
		})
		tick := time.NewTicker(200 * time.Millisecond)
		for churnCtx.Err() == nil {
			Expect(s.ListWhere(ctx, admin.ListFilter{Principal: new("User:alice")})).To(HaveLen(20),
				"listed connections of User:alice")
			<-tick.C
		}
		waitForChurn()
		took := time.Since(begin)
		cpu := s.CPU(ctx) - cpuBefore
		duringRetries := stage.Since(goodClients.Latencies()[fleet.RequestLatency], baseline)

		By("every handshake with that certificate failed")
		refused := retrying.Records()
		delays := fleet.NewHistogram()
		for i := range refused {
			r := &refused[i]
			Expect(r.Outcome).To(BeElementOf(fleet.TLSFailed, fleet.Reset, fleet.ClosedByBroker),
				"outcome of %s", suitekit.DescribeClient(r))
			Expect(delays.RecordValue(r.Ended.Sub(r.Started).Microseconds())).To(Succeed())
		}
		Expect(len(refused)).To(BeNumerically(">", stage.Scale(100)),
			"handshakes with the forged certificate in %v", duration)
		expectClosed(ctx, s, "tls_failed", len(refused))

		By("the good clients were served throughout")
		stage.AllUp(goodClients)
		Expect(goodClients.Stats().Failures).To(BeZero(), "requests of the good clients that got an error code")
		minResponses := baseline.TotalCount()
		if stage.Target().IsKafka() {
			// Kafka's network threads also run the TLS handshakes, so the good clients get fewer responses there.
			minResponses = int64(good.Count)
		}
		Expect(duringRetries.TotalCount()).To(BeNumerically(">", minResponses),
			"responses that the good clients got during the retries")
		Eventually(func() []string { return differences(goodClients.Up(), s.Connections(ctx)) }).
			WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeEmpty(), "differences between the list and the good clients")
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())

		report.Attach(report.Figure{
			Name: "refused handshakes", Value: suitekit.Round(float64(len(refused)) / took.Seconds()), Unit: "/s",
		})
		report.Attach(report.Figure{
			Name:  "broker CPU",
			Value: suitekit.Round(100 * cpu.Seconds() / took.Seconds()),
			Unit:  "%",
			Note:  "of one CPU, including the good clients' requests and the listing",
		})
		report.Attach(report.Figure{Name: "good clients' p99 before", Value: suitekit.P99Millis(baseline), Unit: "ms"})
		report.Attach(report.Figure{
			Name: "good clients' p99 during the retries", Value: suitekit.P99Millis(duringRetries), Unit: "ms",
		})
		report.Attach(report.NewLatency("from SYN to refusal, with connection.failed.authentication.delay.ms", delays))
	}, SpecTimeout(stage.Within(time.Minute)))
})
