package acl

import (
	"net/netip"
	"strings"
)

// Pattern is a resource pattern. It selects the resources that an ACL applies to.
type Pattern struct {
	Type ResourceType
	Name string
	Kind PatternType
}

// Binding is one ACL, like Kafka's AclBinding. It allows or denies a principal an operation on resources, from a host.
// Two ACLs are the same only if they are equal byte for byte, so the hosts 10.0.0.0/8 and 10.0.0.5/8 make two different
// ACLs.
type Binding struct {
	Pattern
	Principal string // Type:name; "User:*" matches every principal
	// Host is stored as it was written. To match a client, it must be "*", an address as Java prints it, or a CIDR
	// range.
	Host       string
	Operation  Operation
	Permission Permission
}

// String formats the ACL as Kafka's authorizer logs it.
func (b Binding) String() string {
	return "StandardAcl[resourceType=" + b.Type.String() + ", resourceName=" + b.Name + ", patternType=" +
		b.Kind.String() +
		", principal=" + b.Principal + ", host=" + b.Host + ", operation=" + b.Operation.String() +
		", permissionType=" + b.Permission.String() + "]"
}

// Query is one authorization check: a principal at a client address wants to perform an operation on a named resource.
type Query struct {
	Principal string // in the form Type:name, such as User:alice
	Client    netip.Addr
	Operation Operation
	Type      ResourceType
	Name      string
}

// SplitPrincipal splits Type:name at the first colon. ok is false if there is no colon.
func SplitPrincipal(principal string) (kind, name string, ok bool) {
	return strings.Cut(principal, ":")
}
