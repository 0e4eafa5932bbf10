package topology

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// keyHint says what to write instead of an unknown key of object. The meaning of a word comes before its spelling.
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
	return nearest(key, slices.Collect(maps.Keys(fieldsOf(object))))
}

// missingOwner returns "node", "subnet" or "group" if e is a setting in the place of such a name, and otherwise "". value is what the
// name would lead to.
func missingOwner(e entry, value reflect.Value) string {
	if _, scalar := e.value.(ast.ScalarNode); !scalar || e.value.Type() == ast.NullType {
		return ""
	}
	owner := ""
	switch value.Interface().(type) {
	case map[string]Text:
		if strings.Contains(e.key, ".") { // as in a broker config, and in no node's name
			return "node"
		}
	case FileNode:
		if strings.HasPrefix(e.path, "nodes.") { // the keys of defaults are kinds
			owner = "node"
		}
	case FileSubnet, FileLink:
		owner = "subnet"
	case FileClients:
		owner = "group"
	}
	if owner == "" || !fieldsOf(value)[e.key].IsValid() {
		return ""
	}
	return owner
}
