package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/lab/labclient"
)

// The stage's helpers fail the spec if a request gets no response. The requests in this file may go to a broker that is
// down, so their functions return the broker's error code, or an error if there was no response.

// aclPrincipal is the principal of the ACLs that createACL creates.
const aclPrincipal = "User:clerk"

// createACL creates an ACL that allows [aclPrincipal] to read a topic from the given host.
func createACL(ctx context.Context, broker kmsg.Requestor, topic, host string) (code int16, err error) {
	results, err := admin.ACLs(broker).Create(ctx, acl.Binding{
		Pattern: topicPattern(topic), Principal: aclPrincipal, Host: host, Operation: acl.Read, Permission: acl.Allow,
	})
	if err != nil {
		return 0, err
	}
	return aclErrorCode(results[0])
}

// deleteACLs deletes all ACLs of a topic, if it has any.
func deleteACLs(ctx context.Context, broker kmsg.Requestor, topic string) (code int16, err error) {
	_, err = admin.ACLs(broker).Delete(ctx, topicPattern(topic).Filter())
	return aclErrorCode(err)
}

// topicPattern returns the ACL resource pattern that matches exactly this topic.
func topicPattern(topic string) acl.Pattern {
	return acl.Pattern{Type: acl.Topic, Name: topic, Kind: acl.Literal}
}

// aclErrorCode returns the Kafka error code in err if err is the broker's refusal. Otherwise it returns 0 and err
// itself, which is nil if the request succeeded.
func aclErrorCode(err error) (int16, error) {
	if e, ok := errors.AsType[*admin.ACLError](err); ok {
		return e.Code, nil
	}
	return 0, err
}

// upsertUser creates or replaces a user's SCRAM-SHA-256 credentials. The salted password is all zeros, so the
// credentials are not meant for logging in.
func upsertUser(ctx context.Context, broker kmsg.Requestor, name string, salt []byte) (code int16, err error) {
	const (
		sha256     = 1  // Kafka's code for the SCRAM-SHA-256 mechanism
		keySize    = 32 // bytes
		iterations = 4096
	)
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	upsertion := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
	upsertion.Name = name
	upsertion.Mechanism = sha256
	upsertion.Iterations = iterations
	upsertion.Salt = salt
	upsertion.SaltedPassword = make([]byte, keySize)
	req.Upsertions = append(req.Upsertions, upsertion)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return 0, err
	}
	return resp.Results[0].ErrorCode, nil
}

// setQuota sets a user's producer_byte_rate, in bytes per second.
func setQuota(ctx context.Context, broker kmsg.Requestor, user string, rate float64) (code int16, err error) {
	result, err := labclient.AlterQuota(ctx, broker, labclient.Quota("user", user, "producer_byte_rate", rate))
	return result.Code, err
}

// errorForCode converts a Kafka error code to an error. It returns nil for 0.
func errorForCode(code int16) error {
	if code == 0 {
		return nil
	}
	return fmt.Errorf("refused with %w", kerr.ErrorForCode(code))
}
