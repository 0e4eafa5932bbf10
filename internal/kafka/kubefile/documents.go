// Package kubefile turns Kubernetes files into resources, each with its file and line.
//
// A file has YAML documents, a series of JSON values or a JSON array, and any resource may be a List of others. [Read]
// yields them all, and refuses a damaged file. [ClusterParts] finds those of a Strimzi cluster, also in a template,
// and [Search] those of a directory. [Node] looks up their fields. [Documents] and [Members] are the
// steps below those, for other YAML and JSON files.
package kubefile

import (
	"bytes"
	"fmt"
	"iter"
	"regexp"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/yamltext"
)

// Limits on the memory and time that reading a file may take.
const (
	MaxYAMLBytes = 64 << 20
	MaxItems     = 4_000_000  // the number of lines and list items in a file, estimated before parsing
	MaxVisits    = 20_000_000 // the number of visits to nodes; aliases can make it far larger than the file
	MaxDepth     = 16         // the nesting depth of lists and merge keys; a cyclic alias would make it infinite
)

// Error is a mistake in a file, or a limit that it exceeds. It quotes no value, which may be a password.
type Error struct {
	File    string
	Line    int // 0 stands for the whole file
	Err     error
	IsLimit bool
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %v", e.File, e.Err)
	}
	return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

func limitError(file string, line int, format string, args ...any) *Error {
	return &Error{File: file, Line: line, Err: fmt.Errorf(format+": split it into several files", args...), IsLimit: true}
}

// AliasError is the error of a file that takes more than [MaxVisits].
func AliasError(file string) *Error {
	return limitError(file, 0, "its YAML aliases expand to more than %d values", MaxVisits)
}

// CheckYAMLSize refuses a text above [MaxYAMLBytes] or [MaxItems]. It estimates the number of items without parsing, by
// counting the characters that can start one.
func CheckYAMLSize(file string, text []byte) *Error {
	items := 0
	for _, start := range []string{"\n", ",", "[", "{", "- ", "? "} {
		items += bytes.Count(text, []byte(start))
	}
	if len(text) > MaxYAMLBytes || items > MaxItems {
		return limitError(file, 0, "the file exceeds the limit for YAML of %d MiB or %d lines and list items",
			MaxYAMLBytes>>20, MaxItems)
	}
	return nil
}

var jsonStart = regexp.MustCompile(`^(\{\s*("|\}|$)|\[\s*([]["{]|$))`)

// BeginsAsJSON reports whether a text begins with a JSON object or array.
func BeginsAsJSON(text []byte) bool { return jsonStart.Match(bytes.TrimSpace(text)) }

// IsJSON reports whether [Documents] reads a text as JSON. JSON values with "---" between them are YAML.
func IsJSON(text []byte) bool { return BeginsAsJSON(text) && !bytes.Contains(text, []byte("\n---")) }

// Documents yields the root of each document of a YAML or JSON text, unless it is empty. An error ends the sequence.
func Documents(file string, text []byte) iter.Seq2[*yaml.Node, *Error] {
	if IsJSON(text) {
		return jsonDocuments(file, text)
	}
	return yamlDocuments(file, text)
}

func yamlDocuments(file string, text []byte) iter.Seq2[*yaml.Node, *Error] {
	return func(yield func(*yaml.Node, *Error) bool) {
		if err := CheckYAMLSize(file, text); err != nil {
			yield(nil, err)
			return
		}
		for document, mistake := range yamltext.Documents(text) {
			if mistake != nil {
				yield(nil, yamlError(file, text, mistake))
				return
			}
			if root := document.Content[0]; !IsNull(root) && !yield(root, nil) {
				return
			}
		}
	}
}

func yamlError(file string, text []byte, mistake *yamltext.Error) *Error {
	reason := mistake.Reason
	if bytes.Contains(text, []byte("{{")) {
		reason += " (render a template first, for example with `helm template`)"
	}
	return &Error{File: file, Line: mistake.Line, Err: fmt.Errorf("invalid YAML: %s", reason)}
}
