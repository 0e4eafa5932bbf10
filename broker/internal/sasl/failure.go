package sasl

import (
	"errors"
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Failure returns the reason why the session failed, for an operator, or nil. It reveals more than the client may
// learn, but never a password. The length of its texts is not limited.
func (s *Session) Failure() *protocol.ConnectionFailure { return s.failure }

// recordFailure records a failure. user is the name that the client claimed, or "".
func (s *Session) recordFailure(cause, detail, user string) {
	s.failure = &protocol.ConnectionFailure{Cause: cause, Detail: detail}
	if user != "" { // a copy, because a PLAIN user name shares its memory with the password
		s.failure.ClaimedType, s.failure.ClaimedName = protocol.ClaimedUser, strings.Clone(user)
	}
}

// recordTokenFailure records why the exchange refused a token with err.
func (s *Session) recordTokenFailure(token []byte, err error) {
	var cause, detail, user string
	switch exchange := s.exchange.(type) {
	case plainExchange:
		cause, detail, user = exchange.diagnose(token, err)
	case *scramExchange:
		cause, detail, user = exchange.diagnose(token, err)
	}
	s.recordFailure(cause, s.mechanism+": "+detail, user)
}

const wrongPassword = "the password does not match"

// diagnose returns no user name where a confused client may have put its password in that field.
func (e plainExchange) diagnose(token []byte, err error) (cause, detail, user string) {
	fields := strings.SplitN(strings.ToValidUTF8(string(token), "\ufffd"), "\x00", 4)
	detail = strings.TrimPrefix(err.Error(), "Authentication failed: ")
	if len(fields) != 3 {
		return protocol.CauseSASLError, detail, ""
	}
	id, user, password := fields[0], fields[1], fields[2]
	_, known := e.users[user]
	_, swapped := e.users[password]
	switch {
	case user == "", !known && password == "" && id != "":
		return protocol.CauseSASLError, detail, ""
	case password == "", err.Error() == authorizationIDMismatch:
		return protocol.CauseSASLError, detail, user
	case known:
		return protocol.CauseWrongPassword, wrongPassword, user
	case swapped:
		return protocol.CauseUnknownUser, "user name and password may be swapped, so the name is not kept", ""
	}
	return protocol.CauseUnknownUser, "the listener's JAAS configuration has no such user", user
}

func (e *scramExchange) diagnose(token []byte, err error) (cause, detail, user string) {
	if e.conversation != nil {
		user = e.conversation.Username()
	} else if parts := e.mechanism.first.FindSubmatch(token); parts != nil {
		user = strings.NewReplacer("=2C", ",", "=3D", "=").Replace(string(parts[2]))
	}
	switch {
	case errors.Is(err, errUnknownUser):
		return protocol.CauseUnknownUser, "the user has no credential for this mechanism", user
	case err.Error() == "challenge proof invalid": // the library has no error value for it
		return protocol.CauseWrongPassword, wrongPassword, user
	}
	return protocol.CauseSASLError, strings.TrimPrefix(err.Error(), "Authentication failed: "), user
}
