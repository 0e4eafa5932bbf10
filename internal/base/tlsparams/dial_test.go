package tlsparams

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestWrapDialVerifiesTheDialedNameAndClosesAfterAFailure(t *testing.T) {
	server := httptest.NewTLSServer(nil) // its certificate is for example.com and the loopback addresses
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	for _, c := range []struct {
		address, serverName string
		ok                  bool
	}{
		{"example.com:9093", "", true},
		{"example.com", "", true},
		{"[::1]:9093", "", true},
		{"other.test:9093", "example.com", true},
		{"other.test:9093", "", false},
		{"10.0.0.1:9093", "", false},
	} {
		var raw net.Conn
		toServer := func(ctx context.Context, network, _ string) (_ net.Conn, err error) {
			raw, err = new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
			return raw, err
		}
		conn, err := WrapDial(toServer, &tls.Config{RootCAs: roots, ServerName: c.serverName})(t.Context(), "tcp", c.address)
		_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
		if (conn != nil) != c.ok || unverified == c.ok || !c.ok && !strings.Contains(err.Error(), c.address) {
			t.Fatalf("dial %+v = %v, %v", c, conn, err)
		}
		if open := raw.Close() == nil; open != c.ok {
			t.Errorf("dial %+v: socket open = %v, want %v", c, open, c.ok)
		}
	}
}
