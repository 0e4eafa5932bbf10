package sasl

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/xdg-go/scram"
)

// Names of the supported mechanisms.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
)

// MinIterations is the fewest iterations that a SCRAM credential may have.
const MinIterations = 4096

// Supported returns the names of the supported mechanisms.
func Supported() []string { return []string{Plain, ScramSHA256, ScramSHA512} }

// exchange is the server side of one authentication attempt with one mechanism.
type exchange interface {
	// step processes a client message and returns the response. done is true once user is authenticated. The client
	// receives the text of a *deniedError, and a generic message for any other error.
	step(message []byte) (reply []byte, user string, done bool, err error)
}

// deniedError is an authentication failure whose message, which is Kafka's, is sent to the client.
type deniedError struct{ text string }

func (e *deniedError) Error() string { return e.text }

// denied returns a [deniedError] with a formatted message.
func denied(format string, args ...any) error { return &deniedError{fmt.Sprintf(format, args...)} }

// errAuthorizationID is the failure for an authorization ID other than the user name, in both PLAIN and SCRAM.
var errAuthorizationID = denied(
	"Authentication failed: Client requested an authorization id that is different from username")

// plainExchange implements PLAIN (RFC 4616) as Kafka does. The message holds the authorization ID, the user and the
// password, separated by NUL bytes.
type plainExchange struct{ users map[string]string }

// step checks the single message of PLAIN, so the exchange either fails or is done.
func (e plainExchange) step(message []byte) (reply []byte, user string, done bool, err error) {
	const wantFields, maxCountedFields = 3, 4 // Kafka stops counting at the fourth field
	text := strings.ToValidUTF8(string(message), "\ufffd")
	fields := strings.SplitN(text, "\x00", maxCountedFields)
	if n := len(fields); n != wantFields {
		return nil, "", false, denied("Invalid SASL/PLAIN response: expected 3 tokens, got %d", n)
	}
	authorizationID, user, password := fields[0], fields[1], fields[2]
	storedPassword, userExists := e.users[user]
	switch {
	case user == "":
		return nil, "", false, denied("Authentication failed: username not specified")
	case password == "":
		return nil, "", false, denied("Authentication failed: password not specified")
	case subtle.ConstantTimeCompare([]byte(password), []byte(storedPassword)) != 1 || !userExists:
		return nil, "", false, denied("Authentication failed: Invalid username or password")
	case authorizationID != "" && authorizationID != user:
		return nil, "", false, errAuthorizationID
	}
	return []byte{}, user, true, nil
}

// Patterns for the SCRAM client messages that Kafka accepts. They are stricter than RFC 5802: there is no channel
// binding, and user names must be ASCII.
const (
	scramName      = `((?:[\x01-\x2b\x2d-\x3c\x3e-\x7f]|=2C|=3D)+)`
	scramExtension = `((?:,[A-Za-z]+=[\x01-\x2b\x2d-\x7f]+)*)`
	scramBase64    = `(?:[a-zA-Z0-9/+]{4})*(?:[a-zA-Z0-9/+]{3}=|[a-zA-Z0-9/+]{2}==)?`
	scramFirst     = `\An,(?:a=` + scramName + `)?,(?:m=[\x01-\x2b\x2d-\x7f]+,)?n=` + scramName +
		`,r=[\x21-\x2b\x2d-\x7e]+` + scramExtension + `\z`
	scramFinal = `\Ac=` + scramBase64 + `,r=[\x21-\x2b\x2d-\x7e]+` + scramExtension + `,p=` + scramBase64 + `\z`
)

// scramMechanism holds the server and the message patterns that all exchanges of one SCRAM mechanism share.
type scramMechanism struct {
	server                                      *scram.Server
	clientFirst, clientFinal, reservedAttribute *regexp.Regexp
}

// newScram returns the SCRAM mechanism with the given hash and name. lookup is [Options.Scram].
func newScram(
	hash scram.HashGeneratorFcn, mechanism string,
	lookup func(mechanism, user string) (salt, storedKey, serverKey []byte, iterations int, ok bool),
) (*scramMechanism, error) {
	server, err := hash.NewServer(func(user string) (scram.StoredCredentials, error) {
		if lookup == nil {
			return scram.StoredCredentials{}, errUnknownUser
		}
		salt, storedKey, serverKey, iterations, ok := lookup(mechanism, user)
		if !ok {
			return scram.StoredCredentials{}, errUnknownUser
		}
		if iterations < MinIterations {
			return scram.StoredCredentials{}, fmt.Errorf("iterations %d is less than the minimum %d for %s",
				iterations, MinIterations, mechanism)
		}
		return scram.StoredCredentials{
			KeyFactors: scram.KeyFactors{Salt: string(salt), Iters: iterations},
			StoredKey:  storedKey,
			ServerKey:  serverKey,
		}, nil
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", mechanism, err)
	}
	return &scramMechanism{
		server: server, clientFirst: regexp.MustCompile(scramFirst), clientFinal: regexp.MustCompile(scramFinal),
		reservedAttribute: regexp.MustCompile(`\A(n,[^,]*,)m=[^,]*,`),
	}, nil
}

var (
	errUnknownUser = errors.New("the user has no credential")
	errFormat      = errors.New("invalid SCRAM message format")
	errTokens      = errors.New("delegation tokens are not supported")
	errFinished    = errors.New("the exchange has ended")
)

// scramExchange implements SCRAM (RFC 5802) with the scram library, and adds Kafka's checks.
type scramExchange struct {
	mechanism    *scramMechanism
	conversation *scram.ServerConversation
}

// step processes the client-first message on its first call, and the client-final message on its second.
func (e *scramExchange) step(message []byte) (reply []byte, user string, done bool, err error) {
	text := string(message)
	if e.conversation != nil {
		if e.conversation.Done() {
			return nil, "", false, errFinished
		}
		if !e.mechanism.clientFinal.MatchString(text) {
			return nil, "", false, errFormat
		}
		response, stepErr := e.conversation.Step(text)
		if stepErr != nil {
			return nil, "", false, stepErr
		}
		return []byte(response), e.conversation.Username(), e.conversation.Valid(), nil
	}
	parts := e.mechanism.clientFirst.FindStringSubmatch(text)
	if parts == nil {
		return nil, "", false, errFormat
	}
	authorizationID, extensions := parts[1], parts[3] // parts[2] is the user name
	for extension := range strings.SplitSeq(extensions, ",") {
		if name, value, _ := strings.Cut(extension, "="); name == "tokenauth" && strings.EqualFold(value, "true") {
			return nil, "", false, errTokens
		}
	}
	e.conversation = e.mechanism.server.NewConversation()
	// Kafka ignores the m= attribute, which RFC 5802 reserves for mandatory extensions, and leaves it out of the proof.
	response, err := e.conversation.Step(e.mechanism.reservedAttribute.ReplaceAllString(text, "$1"))
	if err != nil {
		return nil, "", false, err
	}
	if authorizationID != "" && authorizationID != e.conversation.Username() {
		return nil, "", false, errAuthorizationID
	}
	return []byte(response), "", false, nil
}
