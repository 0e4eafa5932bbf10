package topology

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// keyHint returns a suggestion to append to the error for an unknown key of object. It checks for known synonyms and
// misplaced keys before it looks for a similar spelling.
func keyHint(key string, object reflect.Value) string {
	switch object.Interface().(type) {
	case FileStep:
		switch key {
		case "expect", "expected", "check", "verify":
			return `: did you mean "assert"?`
		case "wait", "sleep":
			return `: did you mean "for" (a time), "until" (conditions) or "await" (a program)?`
		case "run", "cmd":
			return `: did you mean "exec"?`
		}
	case FileExec:
		if slices.Contains([]string{"status", "output", "timeout"}, key) {
			return fmt.Sprintf(": %s is a key of the step, beside exec", key)
		}
	}
	return suggest(key, slices.Collect(maps.Keys(fieldsByKey(object))))
}

// missingNameKind detects a setting that is written where a name belongs, as in "nodes: {kind: broker}". It returns
// "node", "subnet" or "group" for the kind of name that is missing, or "" if e is not such a setting. The value
// parameter is a zero value of the map's element type.
func missingNameKind(e mappingEntry, value reflect.Value) string {
	if _, scalar := e.value.(ast.ScalarNode); !scalar || e.value.Type() == ast.NullType {
		return ""
	}
	kind := ""
	switch value.Interface().(type) {
	case map[string]Text:
		if strings.Contains(e.key, ".") { // Broker config keys contain dots, and node names do not.
			return "node"
		}
	case FileNode:
		// FileNode is also used under "defaults", whose keys are kinds, not names.
		if strings.HasPrefix(e.path, "nodes.") {
			kind = "node"
		}
	case FileSubnet, FileLink:
		kind = "subnet"
	case FileClients:
		kind = "group"
	}
	if kind == "" || !fieldsByKey(value)[e.key].IsValid() {
		return ""
	}
	return kind
}
