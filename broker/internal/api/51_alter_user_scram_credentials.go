package api

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// alterUserSCRAMCredentials creates or deletes SCRAM credentials, independently for each user.
//
// Versions: 0.
// Needs: ALTER on CLUSTER.
// Differs from Kafka: an empty salted password returns UNACCEPTABLE_CREDENTIAL (93), where Kafka returns
// UNKNOWN_SERVER_ERROR (-1).
func alterUserSCRAMCredentials(
	ctx context.Context, c *call, req *kmsg.AlterUserSCRAMCredentialsRequest,
) (*kmsg.AlterUserSCRAMCredentialsResponse, error) {
	changes := scramChanges{req: req}
	if err := c.server.opts.Metadata.Update(ctx, changes.buildRecords); err != nil {
		return nil, err
	}
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	for _, user := range changes.users {
		r := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		r.User = user
		if refused := changes.errors[user]; refused != nil {
			r.ErrorCode, r.ErrorMessage = refused.err.Code, nonEmpty(refused.message)
		} else {
			c.server.opts.Log.Info("altered SCRAM credential",
				slog.String("user", user), slog.String("principal", formatPrincipal(c.conn.Identity())))
		}
		resp.Results = append(resp.Results, r)
	}
	return resp, nil
}

// scramError holds the error and Kafka's message for a refused credential change.
type scramError struct {
	err     *kerr.Error
	message string
}

// scramChanges validates the changes of one AlterUserScramCredentials request against a metadata image.
type scramChanges struct {
	req    *kmsg.AlterUserSCRAMCredentialsRequest
	users  []string // in order of first appearance: deletions, then upsertions
	errors map[string]*scramError
}

// buildRecords returns the metadata records of the valid changes. It also fills c.users, and c.errors with each user's
// error, which is nil if the user's change is valid.
func (c *scramChanges) buildRecords(image *metadata.Image) ([]metadata.Record, error) {
	c.users, c.errors = nil, map[string]*scramError{}
	records := map[string]metadata.Record{}
	addChange := func(user string, cause *scramError, record metadata.Record) {
		earlierError, seen := c.errors[user]
		if earlierError != nil {
			return // keep the first error
		}
		if seen {
			cause = &scramError{kerr.DuplicateResource, "A user credential cannot be altered twice in the same request"}
		} else {
			c.users = append(c.users, user)
		}
		c.errors[user] = cause
		records[user] = record
	}
	supported := image.Feature(feature.MetadataVersion) >= feature.SCRAM
	for _, d := range c.req.Deletions {
		mechanism := scramMechanismName(d.Mechanism)
		cause := validateScramChange(supported, d.Name, mechanism)
		if _, exists := image.Scram(d.Name, mechanism); cause == nil && !exists {
			cause = &scramError{kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist"}
		}
		addChange(d.Name, cause, metadata.RemoveScram{User: d.Name, Mechanism: mechanism})
	}
	for i := range c.req.Upsertions {
		u := &c.req.Upsertions[i]
		mechanism := scramMechanismName(u.Mechanism)
		cause := validateScramChange(supported, u.Name, mechanism)
		switch {
		case cause != nil:
		case u.Iterations < metadata.MinScramIterations:
			cause = &scramError{kerr.UnacceptableCredential, "Too few iterations"}
		case u.Iterations > metadata.MaxScramIterations:
			cause = &scramError{kerr.UnacceptableCredential, "Too many iterations"}
		case len(u.SaltedPassword) == 0:
			cause = &scramError{kerr.UnacceptableCredential, "Salted password must not be empty"}
		}
		addChange(u.Name, cause, metadata.SetScram{User: u.Name, ScramCredential: deriveScramCredential(u)})
	}
	var accepted []metadata.Record
	for _, user := range c.users {
		if c.errors[user] == nil {
			accepted = append(accepted, records[user])
		}
	}
	return accepted, nil
}

// validateScramChange makes the checks that deletions and upsertions share. supported is true if the cluster's
// metadata.version supports SCRAM.
func validateScramChange(supported bool, user, mechanism string) *scramError {
	switch {
	case !supported:
		return &scramError{kerr.UnsupportedVersion, "The current metadata.version does not support SCRAM"}
	case user == "":
		return &scramError{kerr.UnacceptableCredential, "Username must not be empty"}
	case mechanism == "":
		return &scramError{kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism"}
	}
	return nil
}

// deriveScramCredential derives the stored key and the server key from a salted password. These keys let a broker
// verify a client, but not impersonate it (RFC 5802).
func deriveScramCredential(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) metadata.ScramCredential {
	newHash := sha256.New
	if u.Mechanism == scramSHA512 {
		newHash = sha512.New
	}
	clientKey := computeHMAC(newHash, u.SaltedPassword, "Client Key")
	storedKeyHash := newHash()
	storedKeyHash.Write(clientKey)
	return metadata.ScramCredential{
		Mechanism: scramMechanismName(u.Mechanism), Salt: append([]byte(nil), u.Salt...), Iterations: u.Iterations,
		StoredKey: storedKeyHash.Sum(nil), ServerKey: computeHMAC(newHash, u.SaltedPassword, "Server Key"),
	}
}

// computeHMAC returns the HMAC of text under key, with the hash function that newHash creates.
func computeHMAC(newHash func() hash.Hash, key []byte, text string) []byte {
	h := hmac.New(newHash, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
