package labclient

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"hash"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Refusal is a broker's error code and message. Code 0 is success.
type Refusal struct {
	Code int16
	Text string
}

func refusal(code int16, message *string) Refusal {
	if message == nil {
		return Refusal{Code: code}
	}
	return Refusal{code, *message}
}

// Err returns nil for success, and otherwise the error's name with the broker's message.
func (r Refusal) Err() error {
	if r.Code == 0 || r.Text == "" {
		return kerr.ErrorForCode(r.Code)
	}
	return fmt.Errorf("%s: %s", kerr.TypedErrorForCode(r.Code).Message, r.Text)
}

var errResults = errors.New("the response does not have exactly one result")

// Config is a change of a broker's dynamic config. A nil Value deletes it.
type Config struct {
	Key   string
	Value *string
}

// AlterConfigs changes configs of one broker in one request.
func AlterConfigs(ctx context.Context, to kmsg.Requestor, node *topology.Node, changes []Config) (Refusal, error) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: node.Config["node.id"]}
	for _, c := range changes {
		one := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: c.Key, Op: kmsg.IncrementalAlterConfigOpSet, Value: c.Value}
		if c.Value == nil {
			one.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, one)
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return Refusal{}, err
	}
	if len(resp.Resources) != 1 {
		return Refusal{}, errResults
	}
	return refusal(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage), nil
}

// HasConfigs reports whether a broker has applied the changes. Apache Kafka responds to a change before that.
func HasConfigs(ctx context.Context, to kmsg.Requestor, node *topology.Node, changes []Config) (bool, error) {
	configs, err := describeConfigs(ctx, to, node)
	if err != nil {
		return false, err
	}
	dynamic := map[string]*string{}
	for _, c := range configs {
		if c.Source == kmsg.ConfigSourceDynamicBrokerConfig {
			dynamic[c.Name] = c.Value
		}
	}
	for _, c := range changes {
		config, _ := kafkaconfig.Resolve(c.Key)
		value, set := dynamic[c.Key] // nil for a sensitive config
		if set != (c.Value != nil) || value != nil && config.Canonical(*value) != config.Canonical(*c.Value) {
			return false, nil
		}
	}
	return true, nil
}

// Quota returns a change of one quota of one user, client-id or ip. A negative value removes the quota.
func Quota(kind, name, key string, value float64) *topology.Quota {
	if value < 0 {
		return &topology.Quota{Entity: map[string]string{kind: name}, Remove: []string{key}}
	}
	return &topology.Quota{Entity: map[string]string{kind: name}, Set: map[string]float64{key: value}}
}

// AlterQuota changes the quotas of one entity.
func AlterQuota(ctx context.Context, to kmsg.Requestor, q *topology.Quota) (Refusal, error) {
	var entry kmsg.AlterClientQuotasRequestEntry
	for _, c := range components(q) {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: c.EntityType, Name: c.Match})
	}
	for key, value := range q.Set {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: value})
	}
	for _, key := range q.Remove {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
	}
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = append(req.Entries, entry)
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return Refusal{}, err
	}
	if len(resp.Entries) != 1 {
		return Refusal{}, errResults
	}
	return refusal(resp.Entries[0].ErrorCode, resp.Entries[0].ErrorMessage), nil
}

// HasQuota reports whether a broker describes the entity with the change.
func HasQuota(ctx context.Context, to kmsg.Requestor, q *topology.Quota) (bool, error) {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	req.Components, req.Strict = components(q), true
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return false, err
	}
	changed := map[string]float64{} // the values of the keys that q sets or removes
	for _, entry := range resp.Entries {
		for _, v := range entry.Values {
			if _, set := q.Set[v.Key]; set || slices.Contains(q.Remove, v.Key) {
				changed[v.Key] = v.Value
			}
		}
	}
	err = refusal(resp.ErrorCode, resp.ErrorMessage).Err()
	return err == nil && maps.Equal(changed, q.Set), err
}

func components(q *topology.Quota) (all []kmsg.DescribeClientQuotasRequestComponent) {
	for kind, name := range q.Entity {
		c := kmsg.DescribeClientQuotasRequestComponent{EntityType: kind, MatchType: kmsg.QuotasMatchTypeDefault}
		if name != topology.DefaultEntity {
			c.MatchType, c.Match = kmsg.QuotasMatchTypeExact, &name
		}
		all = append(all, c)
	}
	return all
}

// SCRAM describes the credentials to create for users with one SCRAM mechanism.
type SCRAM struct {
	SHA512     bool // use SCRAM-SHA-512 instead of SCRAM-SHA-256
	Iterations int32
	Users      []topology.User
}

func (s SCRAM) mechanism() (number int8, newHash func() hash.Hash) {
	if s.SHA512 {
		return 2, sha512.New
	}
	return 1, sha256.New
}

// Alter creates or replaces the credentials.
func (s SCRAM) Alter(ctx context.Context, to kmsg.Requestor) error {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	mechanism, newHash := s.mechanism()
	for _, u := range s.Users {
		one := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: u.SASLName(), Mechanism: mechanism, Iterations: s.Iterations, Salt: []byte(rand.Text())}
		one.SaltedPassword, _ = pbkdf2.Key(newHash, u.Password, one.Salt, int(s.Iterations), newHash().Size()) // it takes these hashes and sizes
		req.Upsertions = append(req.Upsertions, one)
	}
	resp, err := req.RequestWith(ctx, to)
	for i := 0; err == nil && i < len(resp.Results); i++ {
		err = kerr.ErrorForCode(resp.Results[i].ErrorCode)
	}
	return err
}

// Applied reports whether a broker has the result of Alter, as far as it shows: the last user's mechanism and iterations.
func (s SCRAM) Applied(ctx context.Context, to kmsg.Requestor) (bool, error) {
	req := kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: s.Users[len(s.Users)-1].SASLName()}}}
	resp, err := req.RequestWith(ctx, to)
	if err != nil || len(resp.Results) == 0 {
		return false, err
	}
	mechanism, _ := s.mechanism()
	return slices.ContainsFunc(resp.Results[0].CredentialInfos, func(c kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo) bool {
		return c.Mechanism == mechanism && c.Iterations == s.Iterations
	}), nil
}
