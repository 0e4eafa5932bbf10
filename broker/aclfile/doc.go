// Package aclfile reads and writes the files in which people keep ACLs, and so converts between them.
//
// [Load] reads a file whole or refuses it: the error lists every problem with its line. What is readable but may not be what the
// user expects, such as a file without ACLs, gets a warning. Hosts are kept as written, also those that can never match.
// Tables and JSON or YAML lists are read by the names of their columns and fields (columns.go), whichever tool wrote them.
// [Export] refuses ACLs that a format cannot express and names them: nothing is lost, and a host never turns into "*".
// Input is bounded by [MaxACLs], [MaxBytes] and [MaxYAMLBytes].
//
// The format jsonl is brokerlab's own: one object a line, with Kafka's names for fields and values, as `brokerlab acls --list
// --format json` prints them in an array, which is read as well:
//
//	{"resourceType":"TOPIC","name":"orders","patternType":"LITERAL","principal":"User:alice","host":"10.0.0.0/8","operation":"READ","permissionType":"ALLOW"}
package aclfile
