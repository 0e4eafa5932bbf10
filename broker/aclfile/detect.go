package aclfile

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
)

// Detect tells a file's format by its name and its first bytes, a few kilobytes at best.
func Detect(name string, head []byte) (Format, error) {
	head = bytes.TrimSpace(bytes.TrimPrefix(head, []byte(bom)))
	has := func(text string) bool { return bytes.Contains(head, []byte(text)) }
	first := byte(0)
	if len(head) > 0 {
		first = head[0]
	}
	extension := strings.ToLower(filepath.Ext(name))
	switch {
	case has("for resource `ResourcePattern("), has("ACLs for principal `"):
		return KafkaACLs, nil
	case first == '[':
		return JSONLines, nil
	case first == '{' && has(`"resourceType"`):
		return JSONLines, nil
	case first == '{' && (has(`"terraform_version"`) || has(`"resources"`) || has(`"lineage"`)):
		return Terraform, nil
	case bytes.HasPrefix(head, []byte("KafkaPrincipal")):
		return KSM, nil
	case has("kind: KafkaUser"):
		return Strimzi, nil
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
	return "", fmt.Errorf("%s: fits no format by its name and content: say which of %v it is", name, Formats())
}
