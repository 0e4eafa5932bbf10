package topology

import (
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// IsOtherYAML reports whether content is valid YAML for another purpose, such as a Compose file. It returns false for
// anything that could be a damaged lab file: empty text, a syntax error, a document with a key such as "nodes" or
// "steps" in any case, a document with only "name" and "vars", or a scenario nested in a list or below a key.
func IsOtherYAML(content []byte) (isOther bool) {
	text, _, err := decodeText(content)
	if err != nil || len(text) > maxEncodedBytes || findTooDeepLine(text) > 0 {
		return false
	}
	defer func() {
		if recover() != nil { // The YAML parser can panic: see parseYAML.
			isOther = false
		}
	}()
	parsed, err := parser.ParseBytes(text, 0)
	if err != nil {
		return false
	}
	for _, doc := range parsed.Docs {
		if doc.Body == nil {
			continue
		}
		hasScenario := slices.ContainsFunc(ast.Filter(ast.MappingType, doc.Body), func(n ast.Node) bool {
			return hasLabKey(n) && hasKey(n, "steps")
		})
		if hasScenario || hasLabKey(doc.Body) || hasKey(doc.Body, "steps") {
			return false
		}
		for _, e := range topLevelEntries(doc.Body) {
			isOther = isOther || e.key != "name" && e.key != varsKey
		}
		_, isList := doc.Body.(*ast.SequenceNode)
		isOther = isOther || isList
	}
	return isOther
}

// hasLabKey reports whether n is a mapping with a top-level key that is typical of a lab file.
func hasLabKey(n ast.Node) bool { return hasKey(n, "nodes", "brokers", "subnets", "clients") }

// hasKey reports whether n is a mapping with one of these keys, in any case.
func hasKey(n ast.Node, keys ...string) bool {
	return slices.ContainsFunc(topLevelEntries(n), func(e mappingEntry) bool {
		return slices.Contains(keys, strings.ToLower(e.key))
	})
}
