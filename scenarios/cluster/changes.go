package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/labclient"
)

// What is asked of a broker beside the helpers of a stage, which fail a spec where there is no answer: a refusal is a code here, and no
// answer an error.

// clerkPrincipal is whom the rules are for.
const clerkPrincipal = "User:clerk"

// makeRule asks for a rule about a topic, for those who come from host.
func makeRule(ctx context.Context, at kmsg.Requestor, topic, host string) (code int16, err error) {
	refused, err := admin.ACLs(at).Create(ctx, acl.Binding{
		Pattern: topicPattern(topic), Principal: clerkPrincipal, Host: host, Operation: acl.Read, Permission: acl.Allow,
	})
	if err != nil {
		return 0, err
	}
	return aclCode(refused[0])
}

// deleteRule asks to take back all rules about a topic, of which there may be none.
func deleteRule(ctx context.Context, at kmsg.Requestor, topic string) (code int16, err error) {
	_, err = admin.ACLs(at).Delete(ctx, topicPattern(topic).Filter())
	return aclCode(err)
}

func topicPattern(topic string) acl.Pattern {
	return acl.Pattern{Type: acl.Topic, Name: topic, Kind: acl.Literal}
}

// aclCode separates a broker's error code from a request that got no response.
func aclCode(err error) (int16, error) {
	if e, ok := errors.AsType[*admin.ACLError](err); ok {
		return e.Code, nil
	}
	return 0, err
}

// setUser asks for a user with a password, or to change it.
func setUser(ctx context.Context, at kmsg.Requestor, name string, salt []byte) (code int16, err error) {
	const sha256, size, iterations = 1, 32, 4096
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	one := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
	one.Name, one.Mechanism, one.Iterations, one.Salt, one.SaltedPassword = name, sha256, iterations, salt, make([]byte, size)
	req.Upsertions = append(req.Upsertions, one)
	resp, err := req.RequestWith(ctx, at)
	if err != nil {
		return 0, err
	}
	return resp.Results[0].ErrorCode, nil
}

// setQuota asks for a rate at which a user may produce, in bytes a second.
func setQuota(ctx context.Context, at kmsg.Requestor, user string, rate float64) (code int16, err error) {
	refused, err := labclient.AlterQuota(ctx, at, labclient.Quota("user", user, "producer_byte_rate", rate))
	return refused.Code, err
}

// refusal is a code that a broker answered, as an error: nil for 0.
func refusal(code int16) error {
	if code == 0 {
		return nil
	}
	return fmt.Errorf("refused with %w", kerr.ErrorForCode(code))
}
