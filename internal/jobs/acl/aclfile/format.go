package aclfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Format names a file format for ACLs.
type Format string

// The formats.
const (
	KafkaACLs Format = "kafka-acls" // the output of kafka-acls.sh --list
	Strimzi   Format = "strimzi"    // Strimzi's KafkaUser resources
	KSM       Format = "ksm-csv"    // the CSV file of kafka-security-manager
	KSMYAML   Format = "ksm-yaml"   // the YAML file of kafka-security-manager
	// Terraform is a Terraform state of version 4, with kafka_acl (Mongey/kafka) or confluent_kafka_acl resources.
	Terraform Format = "terraform"
	JSONLines Format = "jsonl" // brokerlab's own format: one JSON object per line

	// Table is CSV or a table as tools print it in a terminal. It is read by the names of its columns, as [KSM] is, and
	// cannot be written.
	Table Format = "table"
	// List is a list of JSON or YAML objects. They are read by the names of their fields, as [JSONLines] is. The format
	// cannot be written.
	List Format = "list"
)

// Formats returns the formats that can be both read and written.
func Formats() []Format { return []Format{KafkaACLs, Strimzi, KSM, Terraform, JSONLines, KSMYAML} }

// InputFormats returns the formats that can be read.
func InputFormats() []Format { return append(Formats(), Table, List) }

// ParseFormat parses the name of one of the [Formats].
func ParseFormat(text string) (Format, error) { return parseFormat(text, Formats()) }

// ParseInputFormat parses the name of one of the [InputFormats].
func ParseInputFormat(text string) (Format, error) { return parseFormat(text, InputFormats()) }

// parseFormat returns the format with the given name, or an error unless it is one of the listed formats.
func parseFormat(text string, formats []Format) (Format, error) {
	if !slices.Contains(formats, Format(text)) {
		return "", fmt.Errorf("unknown format %q: one of %s", text, formatNames(formats))
	}
	return Format(text), nil
}

// formatNames joins the names of the formats with commas.
func formatNames(formats []Format) string {
	var names []string
	for _, f := range formats {
		names = append(names, string(f))
	}
	return strings.Join(names, ", ")
}

// commonTypes returns the resource types that Strimzi, Terraform and kafka-security-manager all support.
func commonTypes() []acl.ResourceType {
	return []acl.ResourceType{acl.Topic, acl.Group, acl.Cluster, acl.TransactionalID}
}

// Entry is an ACL and the line of the file on which it begins.
type Entry struct {
	acl.Binding

	Line int
}
