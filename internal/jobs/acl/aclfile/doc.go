// Package aclfile reads and writes Kafka ACLs in the file formats of common tools, and so converts between them.
//
// [Set.Load] reads a whole file or rejects it, with an error that lists the problems by line. Content that is readable
// but unexpected, such as an unknown column, gets a warning. Hosts are kept as written, even those that can never
// match. Tables and JSON or YAML lists are read by the names of their columns and fields (columns.go), whichever tool
// wrote them. [Export] fails on ACLs that a format cannot express, and names them. It never drops an ACL or widens a
// host to "*". Input is limited by [MaxACLs], [MaxBytes] and the limits of package kubefile.
//
// The format jsonl is brokerlab's own. It has one object per line, with Kafka's names for fields and values. `brokerlab
// acls --list --format json` prints the same objects in an array, which can be read too:
//
//	{"resourceType":"TOPIC","name":"orders","patternType":"LITERAL","principal":"User:alice","host":"10.0.0.0/8","operation":"READ","permissionType":"ALLOW"}
package aclfile
