package target

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// labConnection says how a client connects to a lab's brokers.
type labConnection struct {
	name        string
	listener    string
	files       string // the directory of its client properties
	interBroker bool   // listener is the inter-broker listener
	chosen      bool   // the credentials are not the caller's
	credentials string // as a phrase, such as "as User:admin"
}

// LabLogin reports whether the selection logs in as a user of a lab that it has chosen itself, usually a super user.
func (s *Selection) LabLogin() bool { return s.connection != nil && s.connection.chosen }

// Hint returns the likely cause of an error of a request, with the next step, or "".
func (s *Selection) Hint(err error) string {
	if s.connection != nil {
		return s.connection.hint(err)
	}
	return addressHint(err)
}

func (l *labConnection) hint(err error) string {
	switch {
	case TimedOut(err) && !l.interBroker:
		return fmt.Sprintf("listener %s did not respond, probably because it or the broker is at a connection limit. "+
			"It is not the inter-broker listener, so the command waits like any client. Count the connections with "+
			"brokerlab kernel show --lab %s. Then stop a client, or use another listener: --command-config with a file below %s "+
			"selects one of its protocol", l.listener, l.name, l.files)
	case TimedOut(err):
		return fmt.Sprintf("listener %s did not respond, probably because it is at a connection limit: even the inter-broker listener "+
			"inherits max.connections as its own limit. Count its connections with brokerlab kernel show --lab %s. "+
			"Then stop a client, or build the lab again with a higher %smax.connections", l.listener, l.name, serverconfig.Prefix(l.listener))
	case refusedCredentials(err):
		return fmt.Sprintf("--lab %s used listener %s %s", l.name, l.listener, l.credentials)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		return fmt.Sprintf("listener %s closed the connection: the broker's own address may have reached max.connections.per.ip, "+
			"or the broker may be fenced (see brokerlab lab logs %s)", l.listener, l.name)
	}
	return ""
}

// addressHint is the hint for a failure with --bootstrap-server, or "".
func addressHint(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return ""
	}
	if TimedOut(err) && IsTotalFailure(err) {
		return "a listener that is at a connection limit, such as max.connections, accepts a connection but does not respond. " +
			"If the broker is running, try its inter-broker listener, or stop a client"
	}
	if _, atOnce := errors.AsType[*kgo.ErrFirstReadEOF](err); (atOnce || errors.Is(err, syscall.ECONNRESET)) && !IsTotalFailure(err) {
		return "the bootstrap connection succeeded, so this address may have reached max.connections.per.ip. " +
			"With the broker's advertised address in --bootstrap-server, the command needs one connection less"
	}
	return ""
}

// TimedOut reports whether err means that no response came in time.
func TimedOut(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout() || errors.Is(err, context.DeadlineExceeded)
}

func refusedCredentials(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return ok && op.Op == "remote error" || untrusted || errors.Is(err, kerr.ClusterAuthorizationFailed) ||
		errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism)
}
