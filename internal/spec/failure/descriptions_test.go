package failure

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestEveryAssertionOfTheSuitesNamesItsValue(t *testing.T) {
	for _, dir := range []string{
		"accounting", "acl", "cluster", "configpush", "hostile", "limits", "listing", "quotas", "stage", "internal/suitekit",
	} {
		t.Run(dir, func(t *testing.T) {
			paths, err := filepath.Glob(filepath.Join("..", "..", "..", "scenarios", dir, "*.go"))
			if err != nil || len(paths) == 0 {
				t.Fatalf("no files in %s: %v", dir, err)
			}
			for _, path := range paths {
				if !strings.HasSuffix(path, "_test.go") {
					checkDescriptions(t, path)
				}
			}
		})
	}
}

func checkDescriptions(t *testing.T, path string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		call, isCall := node.(*ast.CallExpr)
		if !isCall || len(call.Args) != 1 {
			continue
		}
		method := calledName(call)
		isAssertion := slices.Contains([]string{"To", "NotTo", "ToNot", "Should", "ShouldNot"}, method)
		if isAssertion && !explainsItself(method, calledName(call.Args[0])) {
			t.Errorf("%s: the assertion has no description", files.Position(call.Lparen))
		}
	}
}

// explainsItself reports whether an assertion fails with the text of an error, or with a message of its own.
func explainsItself(method, matcher string) bool {
	if strings.Contains(method, "Not") {
		return matcher == "HaveOccurred"
	}
	return matcher == "Succeed" || matcher == "BeExplained"
}

// calledName returns the name of the function or method that an expression calls, or "".
func calledName(expression ast.Expr) string {
	call, ok := expression.(*ast.CallExpr)
	if !ok {
		return ""
	}
	switch function := call.Fun.(type) {
	case *ast.Ident:
		return function.Name
	case *ast.SelectorExpr:
		return function.Sel.Name
	}
	return ""
}
