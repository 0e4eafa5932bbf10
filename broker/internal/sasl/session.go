package sasl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/xdg-go/scram"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Principal identifies an authenticated client. Its type is User for every supported mechanism.
type Principal struct {
	Type, Name string
	Mechanism  string
}

// Action specifies how the caller must handle a request.
type Action uint8

// The actions that [Session.Admit] can return.
const (
	// Serve means that the session is authenticated and the request is handled normally.
	Serve Action = iota
	// Authenticate means that the request is an ApiVersions, SaslHandshake or SaslAuthenticate for
	// [Session.APIVersions], [Session.Handshake] or [Session.Token].
	Authenticate
	// RefuseState means that the request fails with ILLEGAL_SASL_STATE, and with Verdict.Message if its response has a
	// message field. A Produce with acks=0 gets no response. Verdict.Close specifies whether the connection is then
	// closed.
	RefuseState
	// CloseSilently means that the connection is closed without a response.
	CloseSilently
)

// Reason is the cause for which a session closes its connection.
type Reason uint8

// The reasons for closing a connection.
const (
	NoReason             Reason = iota
	Malformed                   // the client violated the protocol
	AuthenticationFailed        // counted as a failed authentication or re-authentication
	SessionExpired              // counted in expired-connections-killed-count
)

// The Kafka error codes that a session returns.
const (
	codeUnsupportedMechanism int16 = 33
	codeIllegalState         int16 = 34
	codeAuthenticationFailed int16 = 58
)

// Verdict is the result of [Session.Admit].
type Verdict struct {
	Action  Action
	Message string // the error message for RefuseState
	Close   bool   // close the connection, after the response if there is one
	Delay   bool   // delay the response and the close by connection.failed.authentication.delay.ms
	Reason  Reason // the reason for the close
}

// HandshakeResult is the result of a SaslHandshake. Close, Delay and Reason are as in [Verdict].
type HandshakeResult struct {
	Code       int16
	Mechanisms []string // enabled on the listener, also after UNSUPPORTED_SASL_MECHANISM; shared, do not modify
	NoResponse bool     // close without a response
	Close      bool
	Delay      bool
	Reason     Reason
}

// TokenResult is the result of a SaslAuthenticate or a raw token. Close, Delay and Reason are as in [Verdict].
type TokenResult struct {
	// Token is the server's message. It is empty but not nil if the mechanism succeeds without one.
	Token []byte
	Code  int16
	// Message is the error message for the client. As in Kafka, it is "" on success.
	Message string
	// LifetimeMs is the session lifetime, or 0 for no limit. Only SaslAuthenticate v1 and later can report it, but the
	// session expires with any version.
	LifetimeMs int64
	// Principal is set when authentication is complete.
	Principal *Principal
	// Reauthenticated is true if the completed authentication was a re-authentication.
	Reauthenticated bool
	NoResponse      bool // close without a response
	Close           bool
	Delay           bool
	Reason          Reason
	// Err is the cause of a failure, for the log. It may reveal more than Message does.
	Err error
}

// Options holds the mechanisms, users and session lifetimes of a [Server].
type Options struct {
	// Mechanisms holds the enabled mechanisms by upper-case listener name. Clients receive them in Kafka's order.
	Mechanisms map[string][]string
	// Plain holds the PLAIN passwords, by listener and then by user.
	Plain map[string]map[string]string
	// Scram looks up a SCRAM credential. It must not block and is called concurrently. If it is nil, no user has a
	// credential.
	Scram func(mechanism, user string) (salt, storedKey, serverKey []byte, iterations int, ok bool)
	// MaxReauth returns connections.max.reauth.ms for a listener and mechanism, or 0 for no limit. If it is nil,
	// sessions never expire.
	MaxReauth func(listener, mechanism string) time.Duration
}

// Server creates sessions and holds their shared settings. It is safe for concurrent use.
type Server struct {
	options atomic.Pointer[Options]
	scrams  map[string]*scramMechanism
}

// NewServer creates a server with the given options. Mechanisms that are not [Supported] are not offered.
func NewServer(opts Options) *Server {
	s := &Server{scrams: map[string]*scramMechanism{}}
	for name, hash := range map[string]scram.HashGeneratorFcn{ScramSHA256: scram.SHA256, ScramSHA512: scram.SHA512} {
		// newScram fails only if the scram library's NewServer does, which is not expected.
		if m, err := newScram(hash, name, opts.Scram); err == nil {
			s.scrams[name] = m
		}
	}
	s.Update(opts.Mechanisms, opts.Plain, opts.MaxReauth)
	return s
}

// Update replaces the enabled mechanisms, the PLAIN users and the session lifetimes. An exchange in progress keeps the
// old settings. Every later exchange, including a re-authentication, uses the new ones.
func (s *Server) Update(
	mechanisms map[string][]string, plain map[string]map[string]string,
	maxReauth func(listener, mechanism string) time.Duration,
) {
	next := Options{Plain: plain, MaxReauth: maxReauth, Mechanisms: make(map[string][]string, len(mechanisms))}
	for listener, offered := range mechanisms {
		for _, m := range offered {
			if m == Plain || s.scrams[m] != nil {
				next.Mechanisms[listener] = append(next.Mechanisms[listener], m)
			}
		}
		const capacity = 16 // the default capacity of a Java HashSet
		next.Mechanisms[listener] = dynamicconfig.JavaOrder(next.Mechanisms[listener], capacity)
	}
	s.options.Store(&next)
}

// Session creates the session for a new connection on a SASL listener.
func (s *Server) Session(listener string) *Session { return &Session{server: s, listener: listener} }

// newExchange starts an authentication attempt with a mechanism that the listener has enabled.
func (s *Server) newExchange(opts *Options, listener, mechanism string) exchange {
	if mechanism == Plain {
		return plainExchange{users: opts.Plain[listener]}
	}
	return &scramExchange{mechanism: s.scrams[mechanism]}
}

// state is the stage of authentication that a session has reached.
type state uint8

const (
	stateInitial          state = iota // expects ApiVersions or SaslHandshake
	stateAfterAPIVersions              // ApiVersions has succeeded; expects SaslHandshake
	stateAuthenticate                  // expects tokens
	stateComplete
	stateReauthHandshake // Admit has accepted a SaslHandshake that starts a re-authentication
	// the client began to re-authenticate with a different mechanism; its next request closes the connection
	stateBadMechanism
	stateFailed
)

// Session authenticates one connection. It is not safe for concurrent use.
//
// The caller passes each frame to [Session.Admit], unless [Session.Raw] reports that the frame is a bare token.
// Requests with the action Authenticate then go to [Session.APIVersions], [Session.Handshake] or [Session.Token]. Once
// a TokenResult has a Principal, Admit returns Serve for ordinary requests until the session expires or a
// re-authentication begins.
type Session struct {
	server   *Server
	listener string
	state    state
	raw      bool // tokens have no request header, because SaslHandshake was v0

	mechanism string   // the mechanism of the current exchange, or else of the last one
	exchange  exchange // used only in stateAuthenticate
	// the lifetime of the session that the current exchange will establish; 0 means no limit
	lifetime        time.Duration
	user            string // the authenticated user; kept during re-authentication
	expires         time.Time
	lastReauthStart time.Time // zero before the first re-authentication
	failure         *protocol.ConnectionFailure
}

// API keys of the requests that are part of authentication.
const (
	keyHandshake    int16 = 17
	keyAPIVersions  int16 = 18
	keyAuthenticate int16 = 36
)

// minReauthInterval is the minimum time between the starts of two re-authentications.
const minReauthInterval = time.Second

// Raw reports whether the next frame is a token without a request header, as after SaslHandshake v0. The whole frame
// then goes to [Session.Token], and the response has no header either.
func (s *Session) Raw() bool { return s.raw && s.state == stateAuthenticate }

// Authenticated reports whether authentication is complete. It is false during a re-authentication.
func (s *Session) Authenticated() bool { return s.state == stateComplete }

// reauthenticating reports whether the session has authenticated a user before, and is no longer in stateComplete.
func (s *Session) reauthenticating() bool { return s.user != "" && s.state != stateComplete }

// Admit decides how to handle a request before it is decoded, and updates the session's state. The supported parameter
// is true if the broker supports the request's API and version. An unsupported request closes the connection, except
// for ApiVersions, which has a response for unsupported versions. The caller must close the connection if decoding
// fails later.
func (s *Session) Admit(key, _ int16, supported bool, now time.Time) Verdict {
	closeMalformed := Verdict{Action: CloseSilently, Close: true, Reason: Malformed}
	if !supported && key != keyAPIVersions {
		s.exchange, s.state = nil, stateFailed
		return closeMalformed
	}
	switch s.state {
	case stateInitial:
		if key == keyAPIVersions || key == keyHandshake {
			return Verdict{Action: Authenticate}
		}
	case stateAfterAPIVersions:
		if key == keyHandshake {
			return Verdict{Action: Authenticate}
		}
	case stateAuthenticate:
		if key == keyAuthenticate {
			return Verdict{Action: Authenticate}
		}
		s.state = stateFailed
		s.exchange = nil
		s.recordFailure(protocol.CauseSASLError,
			s.mechanism+": unexpected "+requestName(key)+" request during authentication", "")
		return Verdict{
			Action:  RefuseState,
			Message: "Unexpected Kafka request of type " + requestName(key) + " during SASL authentication.",
			Close:   true, Delay: true, Reason: AuthenticationFailed,
		}
	case stateBadMechanism:
		s.recordFailure(protocol.CauseSASLError, "re-authentication with another mechanism than "+s.mechanism, "")
		s.state = stateFailed
		return Verdict{Action: CloseSilently, Close: true, Delay: true, Reason: AuthenticationFailed}
	case stateComplete:
		return s.admitAuthenticated(key, now)
	case stateReauthHandshake, stateFailed:
	}
	// The request is not allowed in this state.
	if key != keyAPIVersions && (s.state == stateInitial || s.state == stateAfterAPIVersions) {
		s.recordFailure(protocol.CauseNoSASLHandshake,
			requestName(key)+" request before authentication: check the client's security.protocol", "")
	}
	s.exchange, s.state = nil, stateFailed
	return closeMalformed
}

// Valid reports whether the client is authenticated and its session has not expired. Unlike [Session.Admit], it does
// not change the session.
func (s *Session) Valid(now time.Time) bool { return s.state == stateComplete && !s.expired(now) }

// requestName returns an API's name as it appears in Kafka's error messages, such as SASL_HANDSHAKE.
func requestName(key int16) string {
	// Spell acronyms as words first, because every capital letter starts a new word below.
	name := strings.NewReplacer("ACLs", "Acls",
		"SASL", "Sasl", "SCRAM", "Scram", "ISR", "Isr", "IDs", "Ids", "ID", "Id",
		"PartitionAssignments", "PartitionReassignments").Replace(kmsg.NameForKey(key))
	var b strings.Builder
	for i, r := range name {
		if i > 0 && r >= 'A' && r <= 'Z' {
			b.WriteByte('_')
		}
		b.WriteRune(r)
	}
	return strings.ToUpper(b.String())
}

// admitAuthenticated is [Session.Admit] for an authenticated session. A SaslHandshake starts a re-authentication if the
// session has a lifetime and the previous re-authentication began at least minReauthInterval ago. Re-authentication is
// allowed even after the session has expired. Any other request on an expired session closes the connection.
func (s *Session) admitAuthenticated(key int16, now time.Time) Verdict {
	hasLifetime := !s.expires.IsZero()
	tooSoon := !s.lastReauthStart.IsZero() && now.Sub(s.lastReauthStart) < minReauthInterval
	if key == keyHandshake && hasLifetime && !tooSoon {
		s.lastReauthStart = now
		s.state = stateReauthHandshake
		return Verdict{Action: Authenticate}
	}
	if s.expired(now) {
		s.state = stateFailed
		return Verdict{Action: CloseSilently, Close: true, Reason: SessionExpired}
	}
	switch key {
	case keyHandshake:
		return Verdict{Action: RefuseState, Message: "SaslHandshake request received after successful authentication"}
	case keyAuthenticate:
		return Verdict{
			Action: RefuseState, Message: "SaslAuthenticate request received after successful authentication",
		}
	}
	return Verdict{Action: Serve}
}

// expired reports whether the session has a lifetime that ended before now.
func (s *Session) expired(now time.Time) bool { return !s.expires.IsZero() && now.After(s.expires) }

// APIVersions records the error code of the response to an admitted ApiVersions request. Only a successful response
// changes the state.
func (s *Session) APIVersions(code int16) {
	if code == 0 && s.state == stateInitial {
		s.state = stateAfterAPIVersions
	}
}

// Handshake processes an admitted SaslHandshake and starts an exchange with the requested mechanism. It fails if the
// listener has not enabled that mechanism. A re-authentication with a different mechanism gets a successful response,
// but fails at the next request.
func (s *Session) Handshake(version int16, mechanism string, _ time.Time) HandshakeResult {
	options := s.server.options.Load()
	mechanisms := options.Mechanisms[s.listener]
	reauthenticating := s.state == stateReauthHandshake
	if s.state != stateInitial && s.state != stateAfterAPIVersions && !reauthenticating {
		s.state = stateFailed
		return HandshakeResult{Code: codeIllegalState, NoResponse: true, Close: true, Reason: Malformed}
	}
	if !slices.Contains(mechanisms, mechanism) {
		s.state = stateFailed
		s.recordFailure(protocol.CauseUnsupportedMechanism, fmt.Sprintf("the client requested %.40q; enabled: %s",
			mechanism, strings.Join(mechanisms, ", ")), "")
		return HandshakeResult{
			Code: codeUnsupportedMechanism, Mechanisms: mechanisms,
			NoResponse: reauthenticating, Close: true, Delay: !reauthenticating, Reason: AuthenticationFailed,
		}
	}
	s.raw = version == 0
	if reauthenticating && mechanism != s.mechanism {
		s.state = stateBadMechanism
		return HandshakeResult{Mechanisms: mechanisms}
	}
	s.mechanism = mechanism
	s.exchange = s.server.newExchange(options, s.listener, mechanism)
	s.lifetime = 0
	if options.MaxReauth != nil {
		s.lifetime = options.MaxReauth(s.listener, mechanism)
	}
	s.state = stateAuthenticate
	return HandshakeResult{Mechanisms: mechanisms}
}

// Token processes an admitted SaslAuthenticate or a raw token. A raw token that fails gets no response. The first
// argument, the request version or -1 for a raw token, is not used.
func (s *Session) Token(_ int16, token []byte, now time.Time) TokenResult {
	if s.state != stateAuthenticate {
		s.state = stateFailed
		return TokenResult{Code: codeIllegalState, NoResponse: true, Close: true, Reason: Malformed}
	}
	reply, user, done, err := s.exchange.step(token)
	reauthenticating := s.reauthenticating()
	if err != nil {
		s.recordTokenFailure(token, err)
		return s.fail(err, reauthenticating)
	}
	if done && reauthenticating && user != s.user {
		s.recordFailure(protocol.CauseSASLError, s.mechanism+": re-authentication as another user", user)
		return s.fail(denied("Cannot change principals during re-authentication from User.%s: User.%s", s.user, user),
			reauthenticating)
	}
	result := TokenResult{Token: reply}
	if !done {
		return result
	}
	user = strings.Clone(user) // The name is copied, because a PLAIN user name shares its memory with the password.
	s.user = user
	s.exchange = nil
	s.state = stateComplete
	s.expires = time.Time{}
	if s.lifetime > 0 {
		result.LifetimeMs = s.lifetime.Milliseconds()
		s.expires = now.Add(s.lifetime)
	}
	result.Principal = &Principal{Type: "User", Name: user, Mechanism: s.mechanism}
	result.Reauthenticated = reauthenticating
	return result
}

// fail ends the session after a refused token and returns the result for the client. The client receives the text of a
// *deniedError, and a generic message for any other error.
func (s *Session) fail(err error, reauthenticating bool) TokenResult {
	s.exchange, s.state = nil, stateFailed
	result := TokenResult{
		Code:       codeAuthenticationFailed,
		NoResponse: s.raw,
		Close:      true,
		Delay:      true,
		Reason:     AuthenticationFailed,
		Err:        err,
	}
	if denial, ok := errors.AsType[*deniedError](err); ok {
		result.Message = denial.text
		return result
	}
	// The error is not a *deniedError, so it comes from the SCRAM exchange. With raw tokens, such a failure closes the
	// connection without the delay.
	result.Delay = !s.raw
	phase := "authentication"
	if reauthenticating {
		phase = "re-authentication"
	}
	result.Message = "Authentication failed during " + phase +
		" due to invalid credentials with SASL mechanism " + s.mechanism
	return result
}
