package acl

import (
	"fmt"
	"strings"
)

// Operation is the operation that an ACL allows or denies. The values are Kafka's codes (AclOperation.java).
type Operation int8

// The operations that an ACL or a filter can name.
const (
	UnknownOperation Operation = iota
	AnyOperation               // valid only in a filter, where it selects every operation
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// ResourceType is the type of resource that an ACL protects. The values are Kafka's codes (ResourceType.java).
type ResourceType int8

// The resource types that an ACL or a filter can name.
const (
	UnknownResource ResourceType = iota
	AnyResource                  // valid only in a filter, where it selects every resource type
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// ClusterName is the only valid name for a resource of type Cluster.
const ClusterName = "kafka-cluster"

// PatternType specifies how the name in a pattern is matched against resource names. The values are Kafka's codes
// (PatternType.java).
type PatternType int8

// The pattern types that an ACL or a filter can name.
const (
	UnknownPattern PatternType = iota
	AnyPattern                 // valid only in a filter, where it selects every pattern type
	Match                      // valid only in a filter, where it selects the patterns that cover the filter's name
	Literal                    // matches the exact name; "*" is the wildcard
	Prefixed                   // matches every name that starts with the pattern's name
)

// Permission specifies whether an ACL allows or denies. The values are Kafka's codes (AclPermissionType.java).
type Permission int8

// The permissions that an ACL or a filter can name.
const (
	UnknownPermission Permission = iota
	AnyPermission                // valid only in a filter, where it selects both DENY and ALLOW
	Deny
	Allow
)

// enumNames holds the names of an enumeration's values, indexed by code. The name at index 0 is UNKNOWN.
type enumNames []string

// name returns the name for a code, or UNKNOWN if the code is out of range.
func (e enumNames) name(code int8) string {
	if code < 0 || int(code) >= len(e) {
		return e[0]
	}
	return e[code]
}

// parse returns the code of the value whose name is the given text, as [equalNames] compares names. It does not accept
// UNKNOWN. The enumName parameter is used only in the error message.
func (e enumNames) parse(enumName, text string) (int8, error) {
	for i, name := range e {
		if i > 0 && equalNames(name, text) {
			return int8(i), nil
		}
	}
	return 0, fmt.Errorf("unknown %s %q: one of %s", enumName, text, strings.Join(e[1:], ", "))
}

// equalNames reports whether two names are equal if case, underscores and hyphens are ignored, as TRANSACTIONAL_ID,
// TransactionalId and transactional-id are.
func equalNames(a, b string) bool {
	stripSeparators := strings.NewReplacer("_", "", "-", "")
	return strings.EqualFold(stripSeparators.Replace(a), stripSeparators.Replace(b))
}

func operationNames() enumNames {
	return enumNames{
		"UNKNOWN", "ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION",
		"DESCRIBE_CONFIGS",
		"ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT",
	}
}

func resourceTypeNames() enumNames {
	return enumNames{"UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"}
}

func patternTypeNames() enumNames { return enumNames{"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"} }

func permissionNames() enumNames { return enumNames{"UNKNOWN", "ANY", "DENY", "ALLOW"} }

// String returns Kafka's name, such as DESCRIBE_CONFIGS, or UNKNOWN for an unassigned code.
func (o Operation) String() string { return operationNames().name(int8(o)) }

// String returns Kafka's name, such as TRANSACTIONAL_ID, or UNKNOWN for an unassigned code.
func (t ResourceType) String() string { return resourceTypeNames().name(int8(t)) }

// String returns Kafka's name, such as PREFIXED, or UNKNOWN for an unassigned code.
func (t PatternType) String() string { return patternTypeNames().name(int8(t)) }

// String returns Kafka's name, such as ALLOW, or UNKNOWN for an unassigned code.
func (p Permission) String() string { return permissionNames().name(int8(p)) }

// ParseOperation parses the name of an operation, ignoring case, underscores and hyphens: READ, Read, DescribeConfigs,
// describe-configs.
func ParseOperation(text string) (Operation, error) {
	code, err := operationNames().parse("operation", text)
	return Operation(code), err
}

// ParseResourceType parses the name of a resource type, ignoring case, underscores and hyphens: TOPIC, Topic,
// TransactionalId, transactional-id.
func ParseResourceType(text string) (ResourceType, error) {
	code, err := resourceTypeNames().parse("resource type", text)
	return ResourceType(code), err
}

// ParsePatternType parses the name of a pattern type, such as PREFIXED, ignoring case, underscores and hyphens.
func ParsePatternType(text string) (PatternType, error) {
	code, err := patternTypeNames().parse("pattern type", text)
	return PatternType(code), err
}

// ParsePermission parses the name of a permission, such as ALLOW, ignoring case, underscores and hyphens.
func ParsePermission(text string) (Permission, error) {
	code, err := permissionNames().parse("permission", text)
	return Permission(code), err
}
