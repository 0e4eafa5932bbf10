package aclfile

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
)

// Detect tells a file's format by its name and its content; head may be the first few kilobytes only. The result is the reader to
// try: that reader refuses a file of another tool.
func Detect(name string, head []byte) (Format, error) {
	if f := formatOfContent(bytes.TrimSpace(bytes.TrimPrefix(head, []byte(bom)))); f != "" {
		return f, nil
	}
	switch strings.ToLower(filepath.Ext(name)) {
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
	case ".tf":
		return "", fmt.Errorf("%s: Terraform source files are not supported: %s", name, pullState)
	}
	return "", fmt.Errorf("%s: cannot detect the format from the name and content (supported: %s): %s", name, formatNames(), listInstead)
}

// formatOfContent is empty where the content does not tell.
func formatOfContent(text []byte) Format {
	has := func(part string) bool { return bytes.Contains(text, []byte(part)) }
	starts := func(part string) bool { return bytes.HasPrefix(text, []byte(part)) }
	hasLine := func(start string) bool { return starts(start) || has("\n"+start) }
	firstLine, _, _ := bytes.Cut(text[:min(len(text), 1024)], []byte("\n"))
	switch {
	case starts("{") && (has(`"terraform_version"`) || has(`"lineage"`)):
		return Terraform
	case (starts("{") || starts("[")) && has(`"resourceType"`):
		return JSONLines
	case starts("{") && has(`"KafkaUser"`):
		return Strimzi
	case starts("{") && has(`"resources"`):
		return Terraform
	case hasLine("kind:"), hasLine("apiVersion:"):
		return Strimzi
	case hasLine("users:"):
		return KSMYAML
	case has("for resource `ResourcePattern("), has("ACLs for principal `"):
		return KafkaACLs
	case starts("["):
		return JSONLines
	case starts("KafkaPrincipal"), bytes.Contains(firstLine, []byte("KafkaPrincipal")) && bytes.Contains(firstLine, []byte("ResourceName")):
		return KSM
	case has("kind: KafkaUser"):
		return Strimzi
	}
	return ""
}
