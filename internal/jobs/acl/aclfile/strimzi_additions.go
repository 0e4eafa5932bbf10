package aclfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// KafkaUser says where the input defines a Strimzi user.
type KafkaUser struct {
	Name string `json:"name"`
	File string `json:"file"`
	Line int    `json:"line"`
	// Cluster is the label strimzi.io/cluster, or "".
	Cluster string `json:"cluster,omitempty"`
	// Others has the "file:line" of further definitions, which may be for other clusters.
	Others []string `json:"others,omitempty"`

	HasAuthorization bool `json:"-"` // it has the field spec.authorization
}

// ByPrincipal returns the first definition of each user.
func (k *KafkaUsers) ByPrincipal() map[string]KafkaUser {
	users := map[string]KafkaUser{}
	for _, u := range k.users {
		user, isDefined := users[u.principal]
		if isDefined {
			user.Others = append(user.Others, u.location.String())
		} else {
			user = KafkaUser{
				Name: u.name, File: u.location.file, Line: u.location.line, Cluster: u.cluster,
				HasAuthorization: u.hasAuthorization,
			}
		}
		users[u.principal] = user
	}
	return users
}

// Gaining returns the users that gain one of the added ACLs, and all ACLs that they then have, as the input of
// [Export]. An applied KafkaUser replaces the one with its name, so users and existing ACLs are selected by that name:
// Export then refuses a name that belongs to another principal.
//
// It is an error if such a name is also that of a user who may be in another cluster or namespace.
func (k *KafkaUsers) Gaining(existing, added []acl.Binding) (KafkaUsers, []acl.Binding, error) {
	gains := map[string]bool{}
	for _, b := range added {
		gains[kafkaUserName(b.Principal)] = true
	}
	if err := k.checkNotForeign(gains); err != nil {
		return KafkaUsers{}, nil, err
	}
	gaining := KafkaUsers{hasList: k.hasList}
	written, _ := k.splitForeign()
	for _, u := range written {
		if gains[u.name] {
			gaining.users = append(gaining.users, u)
		}
	}
	isOfOtherUser := func(b acl.Binding) bool { return !gains[kafkaUserName(b.Principal)] }
	return gaining, slices.DeleteFunc(slices.Concat(existing, added), isOfOtherUser), nil
}

// kafkaUserName returns the name of the KafkaUser that can have a principal.
func kafkaUserName(principal string) string {
	return strings.TrimPrefix(strings.TrimPrefix(principal, "User:"), "CN=")
}

// StrimziEntry returns an ACL as an item of a KafkaUser's spec.authorization.acls. The item is one line of YAML, so it
// fits a list of any style and indentation. It is an error if a KafkaUser cannot have the ACL.
func StrimziEntry(b acl.Binding) (string, error) {
	if reason := formatLimitation(&loader{}, Strimzi, b); reason != "" {
		return "", fmt.Errorf("no entry for Strimzi: %s", reason)
	}
	resource := "type: " + strimziResourceType(b.Type)
	if b.Type != acl.Cluster {
		resource += fmt.Sprintf(", name: %q", b.Name)
	}
	if b.Kind == acl.Prefixed {
		resource += ", patternType: prefix"
	}
	entry := fmt.Sprintf("resource: {%s}, operations: [%s]", resource, camelCase(b.Operation.String()))
	if b.Host != acl.AnyHost {
		entry += fmt.Sprintf(", host: %q", b.Host)
	}
	if b.Permission == acl.Deny {
		entry += ", type: deny"
	}
	return "{" + entry + "}", nil
}
