package metadata

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
)

// The topics of a shared log hold SCRAM credentials and ACLs. A client that can read them can guess passwords offline,
// and one that can write them can grant itself anything. A broker hides them from its own clients. The checks in this
// file cover the clients of other proxy brokers, and Kafka's direct clients.

const allowEveryoneKey = "allow.everyone.if.no.acl.found"

// checkExposure returns a permanentError if other clients could use the log's topics, or if it cannot tell. It does
// nothing without [Remote.HiddenPrefix].
func (l *topicLog) checkExposure(ctx context.Context) error {
	if l.remote.HiddenPrefix == "" {
		return nil
	}
	if err := l.checkTopicName(ctx); err != nil {
		return err
	}
	finding, err := l.findOpenAccess(ctx)
	if refusal, ok := errors.AsType[*kerr.Error](err); ok && !refusal.Retriable {
		return permanentError{fmt.Errorf("cannot tell whether Kafka's ACLs protect the log:\n"+
			"Kafka returned %s. Add this proxy's principal to Kafka's super.users", refusal.Message)}
	}
	if err != nil || finding == "" {
		return err
	}
	return permanentError{fmt.Errorf(`the proxy's SCRAM users and ACLs may be exposed:
%s.
If all proxy brokers are in Kafka's super.users, deny everybody else:
  brokerlab acls --bootstrap-server KAFKA --command-config FILE --add --operation All \
    --topic %s --resource-pattern-type prefixed --deny-principal 'User:*'
Otherwise that would lock them out. Run it with --allow-principal for each proxy's principal
instead, and with --deny-principal for each other principal whose ACLs cover these topics.
Remove any ACL that allows them to User:*`, finding, l.topic)}
}

// checkTopicName refuses to create a log in Kafka under a name that other proxy brokers do not hide. An existing log
// cannot be renamed, and still opens.
func (l *topicLog) checkTopicName(ctx context.Context) error {
	prefix := l.remote.HiddenPrefix
	if !l.remote.IsKafka || strings.HasPrefix(l.topic, prefix) {
		return nil
	}
	_, err := l.kafka.describe(ctx, l.topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return permanentError{fmt.Errorf("metadata.topic=%s would expose SCRAM users and ACLs:\n"+
			"other proxies of this Kafka do not hide that name. Set metadata.topic=%s_%[1]s", l.topic, prefix)}
	}
	return err
}

// findOpenAccess describes how Kafka's ACLs open one of the log's topics to clients, or returns "". A cluster without
// any ACL treats these topics like all its data, and is not reported.
func (l *topicLog) findOpenAccess(ctx context.Context) (finding string, err error) {
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, l.kafka.client)
	if err != nil {
		return "", fmt.Errorf("request API versions: %w", err)
	}
	isDescribeACLs := func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.DescribeACLs.Int16() }
	if !slices.ContainsFunc(versions.ApiKeys, isDescribeACLs) {
		return "", nil // a brokerlab engine
	}
	all, err := admin.ACLs(l.kafka.client).Describe(ctx, acl.AnyFilter())
	if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
		return "", fmt.Errorf("list Kafka's ACLs: %w", err)
	}
	if len(all) == 0 {
		return "", nil
	}
	withoutACL := ""
	for _, topic := range []string{l.topic, l.snapshotTopic(), l.heartbeatTopic()} {
		isUnrelated := func(b acl.Binding) bool { return b.Type != acl.Topic || !b.Covers(topic) }
		covering := slices.DeleteFunc(slices.Clone(all), isUnrelated)
		if len(covering) == 0 {
			withoutACL = topic
		}
		for _, b := range covering {
			if !l.isOnPurpose(b, covering) && opensTopic(b, covering) {
				return fmt.Sprintf("the ACL for %s on topic %q covers %s", b.Principal, b.Name, topic), nil
			}
		}
	}
	if withoutACL == "" {
		return "", nil
	}
	mayAllow, err := l.mayAllowEveryone(ctx)
	if err != nil || !mayAllow {
		return "", err
	}
	return fmt.Sprintf("Kafka sets %s and hides its value,\nand no ACL covers %s",
		allowEveryoneKey, withoutACL), nil
}

// isOnPurpose reports whether grant is meant for the log's topics, as for a proxy that is no super user: it names them,
// or an ACL that names them allows its principal everything. A grant to everybody never is.
func (l *topicLog) isOnPurpose(grant acl.Binding, covering []acl.Binding) bool {
	namesLog := func(b acl.Binding) bool {
		return strings.HasPrefix(b.Name, l.topic) || strings.HasPrefix(b.Name, l.remote.HiddenPrefix)
	}
	allowsAll := func(b acl.Binding) bool {
		return namesLog(b) && b.Principal == grant.Principal && b.Permission == acl.Allow && b.Operation == acl.All
	}
	return grant.Principal != acl.Everybody && (namesLog(grant) || slices.ContainsFunc(covering, allowsAll))
}

// opensTopic reports whether grant lets a client read, change or delete a topic, given all ACLs that cover the topic.
func opensTopic(grant acl.Binding, covering []acl.Binding) bool {
	for _, op := range []acl.Operation{acl.Read, acl.Write, acl.Delete, acl.Alter, acl.AlterConfigs} {
		has := func(b acl.Binding, permission acl.Permission) bool {
			return b.Permission == permission && (b.Operation == op || b.Operation == acl.All)
		}
		overrides := func(b acl.Binding) bool {
			coversPrincipal := b.Principal == acl.Everybody || b.Principal == grant.Principal
			coversHost := b.Host == acl.AnyHost || b.Host == grant.Host
			return has(b, acl.Deny) && coversPrincipal && coversHost
		}
		if has(grant, acl.Allow) && !slices.ContainsFunc(covering, overrides) {
			return true
		}
	}
	return false
}

// mayAllowEveryone reports whether a broker of the cluster sets allow.everyone.if.no.acl.found. Kafka describes the key
// if it is set, but hides its value.
func (l *topicLog) mayAllowEveryone(ctx context.Context) (bool, error) {
	brokers, err := l.listBrokers(ctx)
	if err != nil {
		return false, err
	}
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType = kmsg.ConfigResourceTypeBroker
	resource.ResourceName = strconv.Itoa(int(brokers[0].NodeID))
	resource.ConfigNames = []string{allowEveryoneKey}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, l.kafka.client)
	if err != nil {
		return false, fmt.Errorf("describe %s: %w", allowEveryoneKey, err)
	}
	if len(resp.Resources) != 1 {
		return false, fmt.Errorf("describe %s: the response has %d brokers", allowEveryoneKey, len(resp.Resources))
	}
	if err := kerr.ErrorForCode(resp.Resources[0].ErrorCode); err != nil {
		return false, fmt.Errorf("describe %s: %w", allowEveryoneKey, err)
	}
	return len(resp.Resources[0].Configs) > 0, nil
}
