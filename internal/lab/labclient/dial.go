// Package labclient acts as a client of a lab's brokers: it dials as a lab user, changes configs and quotas, and reports whether a
// broker has applied a change. Callers own the connection and decide how long to wait.
package labclient

import (
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/netlab"
)

// OverTLS adds a handshake to dial that trusts the lab's CA, and presents the certificate of user unless that is "".
func OverTLS(dial tlsparams.Dial, lab *netlab.Lab, user string) (tlsparams.Dial, error) {
	keyFile := ""
	if user != "" {
		keyFile = lab.UserPEM(user)
	}
	config, err := tlsparams.ClientConfig(lab.CAFile(), keyFile)
	if err != nil {
		return nil, err
	}
	return tlsparams.WrapDial(dial, config), nil
}

// Mechanism returns the franz-go mechanism for a user. Any name other than a SCRAM mechanism's selects PLAIN.
func Mechanism(name, user, password string) sasl.Mechanism {
	switch name {
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	}
	return plain.Auth{User: user, Pass: password}.AsMechanism()
}
