package e2e

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestCommandsPreferX25519ToLargerCurvesAsJavaDoes(t *testing.T) {
	t.Parallel()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	harness.Must(t, err)
	defer listener.Close()
	harness.Must(t, listener.SetDeadline(time.Now().Add(time.Minute)))
	config := harness.WriteFile(t, t.TempDir(), "client.properties", "security.protocol=SSL\n")
	harness.Start(t, "connections", "list", "--bootstrap-server", listener.Addr().String(), "--command-config", config)

	conn, err := listener.Accept()
	harness.Must(t, err)
	defer conn.Close()
	var offered []tls.CurveID
	record := func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offered = hello.SupportedCurves
		return nil, errors.New("the hello is enough")
	}
	err = tls.Server(conn, &tls.Config{GetConfigForClient: record}).HandshakeContext(t.Context())
	if at := slices.Index(offered, tls.X25519); at < 0 || at > slices.Index(offered, tls.CurveP384) {
		t.Errorf("key exchanges = %v (%v), want X25519 before P-384", offered, err)
	}
}
