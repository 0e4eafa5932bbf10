// Package acl evaluates Kafka ACLs as Kafka's StandardAuthorizer does, including hosts that are CIDR ranges (KIP-1276).
//
// The package does no I/O and knows no wire format. A [Binding] is one ACL, and a [Query] is one authorization check. A
// broker calls an [Authorizer], whose [Index] decides a query in well under a microsecond among a million ACLs.
// [Authorizer.Explain] shows why each relevant ACL does or does not apply.
package acl
