package aclfile

import (
	"fmt"
	"io"
	"maps"

	"go.yaml.in/yaml/v3"
)

// Set loads the files that together have the ACLs of one cluster. What would refuse one file, such as the ACLs of two clusters or
// two definitions of a KafkaUser, refuses the later of two files. A file that is refused does not count against later ones.
type Set struct {
	// Visit, if it is not nil, is called with each Kubernetes resource of a file in the format [Strimzi], whatever its kind.
	Visit func(resource *yaml.Node)

	labels, namespaces    origins // of the KafkaUsers that have ACLs
	first, unlabelled     place   // the first KafkaUser with ACLs, and the first of those without a cluster label
	columnClusters        origins // of tables and lists
	stateClusters         origins // of confluent_kafka_acl resources
	withHost, withoutHost place   // the first ACL of a table or list with a host, and without
	users                 map[userKey]definition
	listed                map[listKey]definition
	servers               string // the bootstrap servers of the first command
}

// NewSet returns a set without files.
func NewSet() *Set { return &Set{users: map[userKey]definition{}, listed: map[listKey]definition{}} }

// Load is the function [Load] for the next file. It leaves two warnings to the caller, who knows the other files: that there are no
// ACLs, and that a Kafka resource has settings.
func (s *Set) Load(r io.Reader, name string, format Format) (*File, error) {
	before := *s
	file, err := (&reading{name: name, set: s, inSet: true}).file(r, format)
	if err != nil {
		*s = before
		maps.DeleteFunc(s.users, func(_ userKey, d definition) bool { return d.file == name })
		maps.DeleteFunc(s.listed, func(_ listKey, d definition) bool { return d.file == name })
	}
	return file, err
}

// StrimziCluster returns the name of the Kafka resource that the KafkaUsers belong to, or "".
func (s *Set) StrimziCluster() string {
	if len(s.labels.names) == 0 {
		return ""
	}
	return s.labels.names[0]
}

// definition is the ACLs of a KafkaUser or of a listed resource.
type definition struct {
	place

	entries []Entry
}

// from names a place for a message about a file.
func (p place) from(file string) string {
	if p.file == file {
		return fmt.Sprint("on line ", p.line)
	}
	return "at " + p.String()
}
