package aclfile

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Format is a kind of file.
type Format string

// The formats.
const (
	KafkaACLs Format = "kafka-acls" // what kafka-acls.sh --list prints
	Strimzi   Format = "strimzi"    // KafkaUser resources of Strimzi, YAML
	KSM       Format = "ksm-csv"    // the CSV file of kafka-security-manager
	KSMYAML   Format = "ksm-yaml"   // the YAML file of kafka-security-manager
	Terraform Format = "terraform"  // state, version 4, with kafka_acl (Mongey/kafka) or confluent_kafka_acl resources
	JSONLines Format = "jsonl"      // brokerlab's own: an object a line
)

// Formats lists the formats.
func Formats() []Format { return []Format{KafkaACLs, Strimzi, KSM, Terraform, JSONLines, KSMYAML} }

// ParseFormat reads the name of a format.
func ParseFormat(text string) (Format, error) {
	for _, f := range Formats() {
		if string(f) == text {
			return f, nil
		}
	}
	return "", fmt.Errorf("unknown format %q: one of %s", text, formatNames())
}

func formatNames() string {
	var names []string
	for _, f := range Formats() {
		names = append(names, string(f))
	}
	return strings.Join(names, ", ")
}

// commonTypes are the resource types that Strimzi, Terraform and kafka-security-manager know.
func commonTypes() []acl.ResourceType {
	return []acl.ResourceType{acl.Topic, acl.Group, acl.Cluster, acl.TransactionalID}
}

// Entry is a rule and the line of the file on which it begins.
type Entry struct {
	acl.Binding

	Line int
}
