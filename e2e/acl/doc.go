// Package acl tests ACL reviews, acls explain and check.
package acl
