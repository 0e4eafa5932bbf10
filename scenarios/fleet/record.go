package fleet

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Outcome is a client's current state, or the way in which its connection ended, as the client sees it.
type Outcome string

const (
	// Opening means that the client is still setting up its connection.
	Opening Outcome = "opening"
	// Up means that the client is connected, and has completed the setup that its behaviour requires.
	Up Outcome = "up"
	// ClosedByClient means that the fleet closed the connection. See [Record.How].
	ClosedByClient Outcome = "closed by client"
	// ClosedByBroker means that the client received a FIN or a TLS close_notify.
	ClosedByBroker Outcome = "closed by broker"
	// Reset means that the client received an RST.
	Reset Outcome = "reset by broker"
	// Refused means that the client's SYN was answered with an RST.
	Refused Outcome = "refused"
	// TimedOut means that a step did not complete within the timeout.
	TimedOut Outcome = "timed out"
	// Unreachable means that there was no route, or that the client received an ICMP error.
	Unreachable Outcome = "unreachable"
	// TLSFailed means that the client received a TLS alert, or that the handshake failed, for example on an untrusted
	// certificate.
	TLSFailed Outcome = "tls failed"
	// SASLFailed means that the broker rejected the SASL mechanism or the credentials with an error code.
	SASLFailed Outcome = "authentication failed"
	// ReauthFailed means that the client was up and then failed to re-authenticate: the broker rejected it, closed the
	// connection or did not respond.
	ReauthFailed Outcome = "re-authentication failed"
	// BadAnswer means that the client received an invalid or unexpected response, or had an error that fits no other
	// outcome.
	BadAnswer Outcome = "bad answer"
	// Shortage means that the client side ran out of ports, file descriptors or memory. It is no evidence about the
	// broker.
	Shortage Outcome = "client shortage"
	// Abandoned means that the client was interrupted during its setup, for example because the fleet was stopped.
	Abandoned Outcome = "abandoned"
)

// Phase is the step that a client is in, or was in when its connection ended.
type Phase string

// The phases, in order. Greeting is the ApiVersions exchange, and Held is normal operation after the setup. A client
// goes from Held to Reauthenticating and back.
const (
	Connecting     Phase = "connect"
	Handshaking    Phase = "tls"
	Greeting       Phase = "hello"
	Authenticating Phase = "sasl"
	Pushing        Phase = "push"
	Held           Phase = "held"

	Reauthenticating Phase = "reauth"
)

// Record describes one client's connection and its outcome. Durations are measured from [Record.Started]; 0 means that
// the step was not completed.
type Record struct {
	ID        int    `json:"id"`
	Group     string `json:"group"`
	Index     int    `json:"index"` // the client's index in its group
	Principal string `json:"principal,omitempty"`
	Listener  string `json:"listener,omitempty"`
	// Worker is the number of the client's worker process, starting at 1. Only [Workers.Records] sets it.
	Worker int `json:"-"`

	Protocol Protocol `json:"protocol"`
	ClientID string   `json:"clientId,omitempty"`
	// Software and SoftwareVersion are the values that the broker accepted in ApiVersions. They are empty until it has.
	Software        string `json:"software,omitempty"`
	SoftwareVersion string `json:"softwareVersion,omitempty"`

	Local  netip.AddrPort `json:"local"`
	Remote netip.AddrPort `json:"remote"`

	Started time.Time     `json:"started"`
	Connect time.Duration `json:"connect"`          // until the TCP connection was established
	TLS     time.Duration `json:"tls,omitempty"`    // until the TLS handshake was done
	First   time.Duration `json:"first,omitempty"`  // until the first response that is counted in Requests
	SASL    time.Duration `json:"sasl,omitempty"`   // until the client was authenticated
	Pushed  time.Duration `json:"pushed,omitempty"` // until the response to PushConfig arrived
	Ready   time.Duration `json:"ready,omitempty"`  // until the setup was complete and the client was up

	// Hello is the error code of the ApiVersions response. The client may be up despite an error.
	Hello int16 `json:"hello,omitempty"`

	// Push is the error code of the PushConfig response. The client stays up despite an error.
	Push int16 `json:"push,omitempty"`

	Outcome Outcome   `json:"outcome"`
	Phase   Phase     `json:"phase"`
	Ended   time.Time `json:"ended,omitzero"`
	How     How       `json:"how,omitempty"`   // set if Outcome is ClosedByClient
	Error   string    `json:"error,omitempty"` // the text of the error that caused Outcome
	// ShortageKind is "ports", "descriptors" or "memory" if Outcome is Shortage.
	ShortageKind string `json:"shortageKind,omitempty"`

	// Requests is the number of completed requests. It leaves out SaslAuthenticate, keep-alives, [Fleet.Call], and the
	// Metadata request of [Group.SkipSASL].
	Requests int64 `json:"requests"`
	Failures int64 `json:"failures"` // the periodic requests whose response had an error code
	// Reauths is the number of times that the client has re-authenticated. Those requests are not counted in Requests.
	Reauths int64 `json:"reauthentications,omitempty"`
}

// Err returns nil if the client is opening, is up or was closed by the fleet. Otherwise it returns a [*ClientError].
func (r *Record) Err() error {
	switch r.Outcome {
	case Opening, Up, ClosedByClient:
		return nil
	default:
		return &ClientError{Outcome: r.Outcome, Phase: r.Phase, Detail: r.Error}
	}
}

// ClientError describes why a client is not connected.
type ClientError struct {
	Outcome Outcome
	Phase   Phase
	Detail  string
}

func (e *ClientError) Error() string {
	s := fmt.Sprintf("%s (%s)", e.Outcome, e.Phase)
	if e.Detail != "" {
		s += ": " + e.Detail
	}
	return s
}

// saslError is an error response to SaslHandshake or SaslAuthenticate.
type saslError struct {
	code    int16
	message string
}

func (e *saslError) Error() string {
	return fmt.Sprintf("error code %d: %s", e.code, e.message)
}

// badResponseError reports a malformed or unexpected response.
type badResponseError struct{ text string }

func (e *badResponseError) Error() string { return e.text }

// errAbandoned is returned by a socket wait that was interrupted, for example to close the client or to stop the fleet.
var errAbandoned = errors.New("the fleet was stopped")

// classify returns the outcome for a client that got err in the given phase.
func classify(err error, phase Phase) Outcome {
	if errors.Is(err, errAbandoned) {
		return Abandoned
	}
	if phase == Reauthenticating {
		return ReauthFailed
	}
	if _, ok := errors.AsType[*saslError](err); ok {
		return SASLFailed
	}
	if _, ok := errors.AsType[*badResponseError](err); ok {
		return BadAnswer
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return TLSFailed // this is how crypto/tls reports an alert from the peer
	}
	if errno, ok := errors.AsType[unix.Errno](err); ok {
		return classifyErrno(errno)
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return ClosedByBroker
	case errors.Is(err, os.ErrDeadlineExceeded):
		return TimedOut
	case phase == Handshaking:
		return TLSFailed
	}
	return BadAnswer
}

// classifyErrno returns the outcome for a client whose system call failed with errno.
func classifyErrno(errno unix.Errno) Outcome {
	if shortageKind(errno) != "" {
		return Shortage
	}
	switch errno {
	case unix.ECONNREFUSED:
		return Refused
	case unix.ECONNRESET, unix.EPIPE, unix.ECONNABORTED:
		return Reset
	case unix.ETIMEDOUT:
		return TimedOut
	case unix.ENETUNREACH, unix.EHOSTUNREACH, unix.ENETDOWN, unix.EHOSTDOWN, unix.EACCES, unix.EPERM:
		return Unreachable
	default:
		return BadAnswer
	}
}
