package aclfile

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/texttable"
)

var (
	terraformSource = regexp.MustCompile(`(?m)^resource "\w+" "`)
	jsonStart       = regexp.MustCompile(`^(\{\s*("|\}|$)|\[\s*([]["{]|$))`)
	yamlListField   = regexp.MustCompile(`(?mi)(^[ -]*|[{,] *)["']?(resource|pattern)[_ -]?type["']? *:`)
)

// Detect guesses a file's format from its name and content. head may be only the first few kilobytes. The result is
// just the format to try: [Load] still rejects a file that turns out not to be in it.
func Detect(name string, head []byte) (Format, error) {
	extension := strings.ToLower(filepath.Ext(name))
	f := detectFromContent(bytes.TrimSpace(bytes.TrimPrefix(head, []byte(bom))))
	if extension == ".tf" && f != Terraform || f == "" && (extension == ".tfvars" || terraformSource.Match(head)) {
		return "", fmt.Errorf("%s: Terraform source files are not supported: %s", name, advicePullState)
	}
	if f != "" {
		return f, nil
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
		name, formatNames(InputFormats()), adviceDerivedACLs)
}

// detectFromContent returns the format that text appears to have, or "" if it recognizes none.
func detectFromContent(text []byte) Format {
	has := func(part string) bool { return bytes.Contains(text, []byte(part)) }
	hasLine := func(start string) bool { return bytes.HasPrefix(text, []byte(start)) || has("\n"+start) }
	switch {
	case jsonStart.Match(text):
		return detectJSONFormat(has)
	case hasLine("apiVersion:"), hasLine("kind:") && (has("KafkaUser") || !yamlListField.Match(text)):
		return Strimzi
	case hasLine("users:"):
		return KSMYAML
	case has("ACLs for resource `"), has("for resource `ResourcePattern("), has("ACLs for principal `"):
		return KafkaACLs
	case has("kind: KafkaUser"):
		return Strimzi
	}
	head := text[:min(len(text), 1<<20)]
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

// detectJSONFormat chooses the format of a JSON text. has reports whether the text contains a string.
func detectJSONFormat(has func(part string) bool) Format {
	switch {
	case has(`"terraform_version"`), has(`"lineage"`):
		return Terraform
	case has(`"resourceType"`):
		return JSONLines
	case has(`"KafkaUser"`), has(`"apiVersion"`):
		return Strimzi
	case has(`"resources"`) && has(`"version"`):
		return Terraform
	}
	return List
}
