package aclfile

import (
	"fmt"
	"slices"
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

	Table Format = "table" // read only: CSV or a terminal table, by the names of its columns; KSM is read alike
	List  Format = "list"  // read only: JSON or YAML objects, by the names of their fields; JSONLines is read alike
)

// Formats lists the formats that are read and written.
func Formats() []Format { return []Format{KafkaACLs, Strimzi, KSM, Terraform, JSONLines, KSMYAML} }

// InputFormats lists the formats that are read.
func InputFormats() []Format { return append(Formats(), Table, List) }

// ParseFormat reads the name of one of [Formats].
func ParseFormat(text string) (Format, error) { return parseFormat(text, Formats()) }

// ParseInputFormat reads the name of one of [InputFormats].
func ParseInputFormat(text string) (Format, error) { return parseFormat(text, InputFormats()) }

func parseFormat(text string, formats []Format) (Format, error) {
	if !slices.Contains(formats, Format(text)) {
		return "", fmt.Errorf("unknown format %q: one of %s", text, formatNames(formats))
	}
	return Format(text), nil
}

func formatNames(formats []Format) string {
	var names []string
	for _, f := range formats {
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
