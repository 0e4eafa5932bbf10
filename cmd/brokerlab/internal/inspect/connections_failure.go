package inspect

import (
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// failureOf returns a connection's failure, or nil if it has none. The cause is "unknown" where only an older broker
// reports none.
func failureOf(reason string, f *protocol.ConnectionFailure) *protocol.ConnectionFailure {
	switch reason {
	case "tls_failed", "authentication_failed", "plaintext_on_tls", "tls_on_plaintext", "oversize_frame":
		if f == nil {
			return &protocol.ConnectionFailure{Cause: "unknown", Detail: "this version of the broker does not report it"}
		}
	}
	return f
}

type jsonFailure struct {
	Cause             string  `json:"cause"`
	Detail            *string `json:"detail"`
	UnverifiedSubject *string `json:"unverifiedSubject"`
	UnverifiedUser    *string `json:"unverifiedUser"`
}

func jsonOfFailure(f *protocol.ConnectionFailure) *jsonFailure {
	if f == nil {
		return nil
	}
	doc := &jsonFailure{Cause: f.Cause, Detail: orNull(f.Detail)}
	switch f.ClaimedType {
	case protocol.ClaimedSubject:
		doc.UnverifiedSubject = &f.ClaimedName
	case protocol.ClaimedUser:
		doc.UnverifiedUser = &f.ClaimedName
	}
	return doc
}
