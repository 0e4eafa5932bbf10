// Package labclient acts as a client of a lab's brokers: it dials as a lab user, changes configs and quotas, and reports whether a
// broker has applied a change. Callers own the connection and decide how long to wait.
package labclient

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/netlab"
)

// OverTLS adds a handshake to dial that trusts the lab's CA, and presents the certificate of user unless that is "".
func OverTLS(dial tlsparams.Dial, lab *netlab.Lab, user string) (tlsparams.Dial, error) {
	ca, err := os.ReadFile(lab.CAFile())
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if !config.RootCAs.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("no certificate in %s", lab.CAFile())
	}
	if user != "" {
		pair, err := tls.LoadX509KeyPair(lab.UserPEM(user), lab.UserPEM(user))
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return tlsparams.WrapDial(dial, config), nil
}
