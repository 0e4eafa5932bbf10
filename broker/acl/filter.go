package acl

import "strings"

// Filter selects ACLs as DescribeAcls and DeleteAcls do (ResourcePatternFilter, AccessControlEntryFilter). Strings are
// compared byte for byte, so a CIDR range selects only the ACLs whose host is spelled the same way.
type Filter struct {
	Type       ResourceType // AnyResource selects every type
	Name       *string      // nil selects every name
	Kind       PatternType  // AnyPattern selects every pattern type; Match selects the patterns that cover Name
	Principal  *string      // nil selects every principal
	Host       *string      // nil selects every host
	Operation  Operation    // AnyOperation selects every operation
	Permission Permission   // AnyPermission selects ALLOW and DENY
}

// AnyFilter returns a filter that selects every ACL.
func AnyFilter() Filter {
	return Filter{Type: AnyResource, Kind: AnyPattern, Operation: AnyOperation, Permission: AnyPermission}
}

// Filter returns a filter that selects every ACL with exactly this pattern.
func (p Pattern) Filter() Filter {
	return Filter{Type: p.Type, Name: &p.Name, Kind: p.Kind, Operation: AnyOperation, Permission: AnyPermission}
}

// Filter returns a filter that selects only this ACL.
func (b Binding) Filter() Filter {
	f := b.Pattern.Filter()
	f.Principal = &b.Principal
	f.Host = &b.Host
	f.Operation = b.Operation
	f.Permission = b.Permission
	return f
}

// Matches reports whether the filter selects b.
func (f Filter) Matches(b Binding) bool {
	return f.matchesPattern(b.Pattern) &&
		(f.Principal == nil || *f.Principal == b.Principal) &&
		(f.Host == nil || *f.Host == b.Host) &&
		(f.Operation == AnyOperation || f.Operation == b.Operation) &&
		(f.Permission == AnyPermission || f.Permission == b.Permission)
}

// matchesPattern reports whether the filter's resource type, pattern type and name select p.
func (f Filter) matchesPattern(p Pattern) bool {
	if f.Type != AnyResource && f.Type != p.Type {
		return false
	}
	if f.Kind != AnyPattern && f.Kind != Match && f.Kind != p.Kind {
		return false
	}
	if f.Name == nil {
		return true
	}
	if f.Kind == Match {
		return p.Covers(*f.Name) || (p.Kind == Literal && p.Name == AnyName)
	}
	return *f.Name == p.Name
}

// Covers reports whether the pattern applies to the resource with the given name. The wildcard "*" does not cover
// longer names that start with an asterisk, such as a group named "*a". For such a name, Kafka's authorizer treats the
// wildcard as an ordinary literal (StandardAuthorizerData.checkSection).
func (p Pattern) Covers(name string) bool {
	if p.Kind == Prefixed {
		return strings.HasPrefix(name, p.Name)
	}
	return p.Name == name || (p.Name == AnyName && !strings.HasPrefix(name, AnyName))
}

// AnyName is the wildcard resource name. A literal pattern with this name covers every resource of its type; see
// [Pattern.Covers] for the exception.
const AnyName = "*"
