package fleet_test

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestResumedSessionsDoNotHideARenewedCertificateOrTrustInAWorker(t *testing.T) {
	g := NewWithT(t)
	pki, other := newTestPKI(t), newTestPKI(t)
	config := pki.serverConfig.Clone()
	config.ClientAuth, config.ClientCAs = tls.RequireAnyClientCert, nil
	var resumedWith atomic.Value
	target := startServer(t, func(c *net.TCPConn) {
		server := tls.Server(c, config)
		if server.HandshakeContext(t.Context()) == nil && server.ConnectionState().DidResume {
			resumedWith.Store(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.ConnectionState().PeerCertificates[0].Raw})))
		}
		_ = server.Close()
	})
	w, err := fleet.OpenWorkers(t.Context(), []fleet.Plan{{}}, func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, os.Args[0])
		cmd.Env = append(os.Environ(), workerEnv+"=1")
		return cmd
	})
	g.Expect(err).NotTo(HaveOccurred())
	defer func() { g.Expect(w.Close()).To(Succeed()) }()
	c := fleet.Cohort{
		Group:     fleet.Group{Name: "c", Count: 1, Protocol: fleet.SSL, TLS: fleet.TLS{CA: pki.ca, Certificate: pki.clientCert, Key: pki.clientKey, Resume: true}},
		Origins:   []fleet.Origin{{From: &fleet.SourceSpec{}, Targets: []fleet.Target{{Address: target}}}},
		Reconnect: fleet.Reconnect{Backoff: time.Millisecond, Max: time.Millisecond},
	}
	p := fleet.NewWorkerPopulation(w, 1)
	g.Expect(p.Renew(c.Group)).To(Succeed(), "before the group runs")
	g.Expect(p.Connect(c)).To(Succeed())
	g.Eventually(resumedWith.Load, time.Minute).Should(Equal(pki.clientCert))

	c.TLS.Certificate, c.TLS.Key = other.clientCert, other.clientKey
	g.Expect(p.Renew(c.Group)).To(Succeed())
	g.Eventually(resumedWith.Load, time.Minute).Should(Equal(other.clientCert))

	c.TLS.CA = other.ca
	g.Expect(p.Renew(c.Group)).To(Succeed())
	g.Eventually(p.Take, time.Minute).Should(HaveKeyWithValue("c", HaveField("LastError", ContainSubstring("unknown authority"))))
}

func TestChurnResumesTLSSessions(t *testing.T) {
	g := NewWithT(t)
	pki := newTestPKI(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var resumed atomic.Bool
	target := startServer(t, func(c *net.TCPConn) {
		server := tls.Server(c, pki.serverConfig)
		if server.HandshakeContext(t.Context()) == nil && server.ConnectionState().DidResume {
			resumed.Store(true)
			cancel()
		}
		_ = server.Close()
	})
	f, err := fleet.New(0)
	g.Expect(err).NotTo(HaveOccurred())
	defer func() { _ = f.Close() }()
	group := fleet.Group{
		Count: 1, Target: target, Protocol: fleet.SSL,
		TLS: fleet.TLS{CA: pki.ca, Certificate: pki.clientCert, Key: pki.clientKey, Resume: true},
	}
	g.Expect(f.Churn(ctx, fleet.Churn{Plan: fleet.Plan{Rate: 20, Groups: []fleet.Group{group}}})).To(Succeed())
	g.Expect(resumed.Load()).To(BeTrue(), "no client resumed a session")
}
