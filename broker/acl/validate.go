package acl

import "strings"

// The Kafka error codes with which an ACL can be rejected: UNSUPPORTED_VERSION and INVALID_REQUEST.
const (
	codeUnsupportedVersion = 35
	codeInvalidRequest     = 42
)

// minCIDRLevel is the lowest metadata.version level at which ACLs with CIDR hosts can be created: 4.4-IV1.
const minCIDRLevel = 32

// Refusal holds the Kafka error code and message with which the creation of an ACL is rejected.
type Refusal struct {
	Code    int16
	Message string
}

// Unsupported reports whether the ACL was rejected because metadata.version is too low for it. The ACL itself may be
// valid.
func (r *Refusal) Unsupported() bool { return r.Code == codeUnsupportedVersion }

// Validate checks whether an ACL can be created in a cluster with the given metadata.version level, and returns nil if
// it can. The order of the checks and the messages are Kafka's (AclApis.handleCreateAcls,
// AclControlManager.validateNewAcl).
func Validate(b Binding, level int16) *Refusal {
	invalid := func(text string) *Refusal { return &Refusal{codeInvalidRequest, text} }
	switch {
	case b.Type == Cluster && b.Name != ClusterName:
		return invalid("The only valid name for the CLUSTER resource is " + ClusterName)
	case b.Name == "":
		return invalid("Invalid empty resource name")
	case b.Type.String() == "UNKNOWN" || b.Type == AnyResource:
		return invalid("Invalid resourceType " + b.Type.String())
	case b.Kind != Literal && b.Kind != Prefixed:
		return invalid("Invalid patternType " + b.Kind.String())
	case b.Operation.String() == "UNKNOWN" || b.Operation == AnyOperation:
		return invalid("Invalid operation " + b.Operation.String())
	case b.Permission != Allow && b.Permission != Deny:
		return invalid("Invalid permissionType " + b.Permission.String())
	case !strings.Contains(b.Principal, ":"):
		return invalid("Could not parse principal from `" + b.Principal +
			"` (no colon is present separating the principal type from the principal name)")
	case b.Host == "":
		return invalid("Host pattern cannot be null or empty")
	case !IsCIDR(b.Host):
		return nil
	case level < minCIDRLevel:
		return &Refusal{
			codeUnsupportedVersion, "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.",
		}
	}
	if _, err := ParseCIDR(b.Host); err != nil {
		return invalid("Invalid CIDR notation '" + b.Host + "': " + err.Error())
	}
	return nil
}
