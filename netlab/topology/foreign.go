package topology

import (
	"slices"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// IsOtherYAML reports whether content is valid YAML for another purpose, such as a Compose file. It is false for all that could be a
// damaged lab file: an empty text, a syntax error, or a document with a key such as nodes or steps.
func IsOtherYAML(content []byte) (other bool) {
	text, _, err := decodeText(content)
	if err != nil || len(text) > maxSaved || tooDeep(text) > 0 {
		return false
	}
	defer func() {
		if recover() != nil { // see parseYAML
			other = false
		}
	}()
	parsed, err := parser.ParseBytes(text, 0)
	if err != nil {
		return false
	}
	for _, doc := range parsed.Docs {
		for _, e := range topLevel(doc.Body) {
			if slices.Contains([]string{"nodes", "brokers", "subnets", "clients", "steps"}, e.key) {
				return false
			}
			other = other || e.key != "name" && e.key != varsKey
		}
		_, isList := doc.Body.(*ast.SequenceNode)
		other = other || isList
	}
	return other
}
