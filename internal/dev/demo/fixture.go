//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// fixture is a broker on loopback, and the clients that stay connected to it.
type fixture struct {
	broker    *broker.Broker
	clientTLS *tls.Config
	operator  *kgo.Client
	admitted  []net.Conn // the TLS clients that have a slot
}

// newFixture creates the broker. The caller serves it.
func newFixture(ctx context.Context, overrides []string) (*fixture, error) {
	certificate, err := testenv.IssueCertificate(&x509.Certificate{DNSNames: []string{"localhost"}}, nil, nil)
	if err != nil {
		return nil, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	if err != nil {
		return nil, err
	}
	cfg, err := broker.LoadConfig("", append([]string{ //nolint:contextcheck // there is no host name to look up
		"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0",
		"ssl.keystore.type=PEM",
		"ssl.keystore.certificate.chain=" + testenv.CertificatePEM(certificate.Leaf),
		"ssl.keystore.key=" + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		"authorizer.class.name=" + broker.StandardAuthorizer,
		"allow.everyone.if.no.acl.found=true",
		fmt.Sprint("max.ssl.connections=", tlsLimit),
	}, overrides...), true)
	if err != nil {
		return nil, err
	}
	f := &fixture{clientTLS: &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}}
	f.clientTLS.RootCAs.AddCert(certificate.Leaf)
	f.broker, err = broker.New(cfg, broker.WithStart(ctx), broker.WithLog(slog.New(slog.DiscardHandler))) //nolint:contextcheck // Serve ends the broker
	return f, err
}

// client returns a plaintext client with this source address.
func (f *fixture) client(source net.IP) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(f.broker.Addr("PLAINTEXT").String()), kgo.Dialer(dialer(source).DialContext),
		kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0), admin.Versions())
}

// connectTLS returns when the handshake is complete. The connection is closed when ctx ends.
func (f *fixture) connectTLS(ctx context.Context, source net.IP) (net.Conn, error) {
	d := tls.Dialer{NetDialer: dialer(source), Config: f.clientTLS}
	conn, err := d.DialContext(ctx, "tcp", f.broker.Addr("SSL").String())
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return conn, nil
}

func dialer(source net.IP) *net.Dialer { return &net.Dialer{LocalAddr: &net.TCPAddr{IP: source}} }
