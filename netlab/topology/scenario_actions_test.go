package topology

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/brokerlab/brokerlab/internal/step/action"
)

func TestEachActionHasARowOfTraits(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var declared []string
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || len(spec.Values) != 1 {
				continue
			}
			kind, _ := spec.Type.(*ast.Ident)
			if literal, ok := spec.Values[0].(*ast.BasicLit); ok && kind != nil && kind.Name == "Action" {
				value, _ := strconv.Unquote(literal.Value)
				declared = append(declared, value)
			}
		}
	}
	slices.Sort(declared)
	if !slices.Equal(declared, action.Names()) {
		t.Errorf("the constants of type Action are\n%q, and package action has rows for\n%q", declared, action.Names())
	}
}
