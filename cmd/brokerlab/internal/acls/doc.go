// Package acls implements the ACL commands that Kafka has no tool for: explain, lint, matrix, diff, suggest, fold,
// expand, import and export.
package acls
