package sasl

import (
	"errors"
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Failure returns the recorded cause of the session's failure, or nil if none was recorded. It is meant for an operator
// and reveals more than the client may learn, but not the password. The length of its texts is not limited.
func (s *Session) Failure() *protocol.ConnectionFailure { return s.failure }

// recordFailure records a failure. user is the name that the client claimed, or "".
func (s *Session) recordFailure(cause, detail, user string) {
	s.failure = &protocol.ConnectionFailure{Cause: cause, Detail: detail}
	if user != "" { // The name is copied, because a PLAIN user name shares its memory with the password.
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

// diagnose returns the cause and a description of the error with which the exchange refused token, and the user name
// that the client claimed. The name is "" if a misconfigured client may have put its password in that field.
func (e plainExchange) diagnose(token []byte, err error) (cause, detail, user string) {
	// A valid token has three fields. A fourth holds any surplus.
	fields := strings.SplitN(strings.ToValidUTF8(string(token), "\ufffd"), "\x00", 4)
	detail = strings.TrimPrefix(err.Error(), "Authentication failed: ")
	if len(fields) != 3 {
		return protocol.CauseSASLError, detail, ""
	}
	authorizationID, user, password := fields[0], fields[1], fields[2]
	_, userExists := e.users[user]
	_, passwordIsUserName := e.users[password]
	switch {
	// If the user is unknown, the password is empty and an authorization ID is set, the client may have sent the user
	// name and the password one field too early.
	case user == "", !userExists && password == "" && authorizationID != "":
		return protocol.CauseSASLError, detail, ""
	case password == "", errors.Is(err, errAuthorizationID):
		return protocol.CauseSASLError, detail, user
	case userExists:
		return protocol.CauseWrongPassword, wrongPassword, user
	case passwordIsUserName:
		return protocol.CauseUnknownUser, "user name and password may be swapped, so the name is not kept", ""
	}
	return protocol.CauseUnknownUser, "the listener's JAAS configuration has no such user", user
}

// diagnose returns the cause and a description of the error with which the exchange refused token, and the user name
// that the client claimed, if it is known.
func (e *scramExchange) diagnose(token []byte, err error) (cause, detail, user string) {
	if e.conversation != nil {
		user = e.conversation.Username()
	} else if parts := e.mechanism.clientFirst.FindSubmatch(token); parts != nil {
		escapedUser := string(parts[2]) // SCRAM escapes commas and equals signs
		user = strings.NewReplacer("=2C", ",", "=3D", "=").Replace(escapedUser)
	}
	switch {
	case errors.Is(err, errUnknownUser):
		return protocol.CauseUnknownUser, "the user has no credential for this mechanism", user
	// The scram library has no error value for a wrong password, so the text is compared.
	case err.Error() == "challenge proof invalid":
		return protocol.CauseWrongPassword, wrongPassword, user
	}
	return protocol.CauseSASLError, strings.TrimPrefix(err.Error(), "Authentication failed: "), user
}
