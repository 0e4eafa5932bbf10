package aclfile

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/texttable"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

var (
	terraformSource = regexp.MustCompile(`(?m)^resource "\w+" "`)
	yamlListField   = regexp.MustCompile(`(?mi)(^[ -]*|[{,] *)["']?(resource|pattern)[_ -]?type["']? *:`)
)

// maxHeadBytes is how much of a file the slower tests of its format read.
const maxHeadBytes = 1 << 20

// Detect guesses a file's format from its content or, failing that, from the extension of its name. The head parameter
// may hold only the first few kilobytes of the file. The result is just the format to try: [Set.Load] still rejects a file
// that turns out not to be in it. Detect returns an error for Terraform source files, and if it recognizes no format.
func Detect(name string, head []byte) (Format, error) {
	extension := strings.ToLower(filepath.Ext(name))
	format := detectFromContent(bytes.TrimSpace(head))
	isSourceByName := extension == ".tf" && format != Terraform
	isUnrecognizedSource := format == "" && (extension == ".tfvars" || terraformSource.Match(head[:min(len(head), maxHeadBytes)]))
	if isSourceByName || isUnrecognizedSource {
		return "", fmt.Errorf("%s: Terraform source files are not supported: %s", name, adviceReviewPlan)
	}
	if format != "" {
		return format, nil
	}
	switch extension {
	case ".yaml", ".yml":
		return Strimzi, nil
	case ".csv":
		return KSM, nil
	case ".tfstate":
		return Terraform, nil
	case ".jsonl", ".ndjson":
		return JSONLines, nil
	case ".txt":
		return KafkaACLs, nil
	}
	return "", fmt.Errorf("%s: cannot detect the format from the name and content (supported: %s). %s",
		name, formatNames(InputFormats()), adviceDerivedACLs())
}

// detectFromContent returns the format that text appears to have, or "" if it recognizes none.
func detectFromContent(text []byte) Format {
	contains := func(part string) bool { return bytes.Contains(text, []byte(part)) }
	hasLine := func(start string) bool { return bytes.HasPrefix(text, []byte(start)) || contains("\n"+start) }
	switch {
	case kubefile.BeginsAsJSON(text):
		return detectJSONFormat(contains)
	case hasLine("apiVersion:"), hasLine("apiVersion :"), hasLine("kind:") && (contains("KafkaUser") || !yamlListField.Match(text)):
		return Strimzi
	case hasLine("users:"):
		return KSMYAML
	case contains("ACLs for resource `"), contains("for resource `ResourcePattern("), contains("ACLs for principal `"):
		return KafkaACLs
	case contains("kind: KafkaUser"):
		return Strimzi
	}
	head := text[:min(len(text), maxHeadBytes)]
	switch t := texttable.Find(string(head), isColumn); {
	case t != nil && slices.Contains(t.Header.Cells, "KafkaPrincipal"):
		return KSM
	case t != nil:
		return Table
	case yamlListField.Match(head):
		return List
	}
	return ""
}

// detectJSONFormat chooses the format of a JSON text by the keys and values that occur in it. The "contains" function
// reports whether the text has a substring.
func detectJSONFormat(contains func(part string) bool) Format {
	switch {
	case contains(`"terraform_version"`), contains(`"lineage"`):
		return Terraform
	case contains(`"resourceType"`):
		return JSONLines
	case contains(`"KafkaUser"`), contains(`"apiVersion"`):
		return Strimzi
	case contains(`"resources"`) && contains(`"version"`):
		return Terraform
	}
	return List
}
