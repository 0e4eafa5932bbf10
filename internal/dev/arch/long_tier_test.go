package arch

import (
	"go/ast"
	"go/types"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// longParts returns the Makefile's LONG_PARTS.
func longParts(t *testing.T) (parts []string) {
	t.Helper()
	for _, match := range findInFile(t, "Makefile", `(?m)^LONG_PARTS [:+]= (.+)$`) {
		parts = append(parts, strings.Fields(match)...)
	}
	return parts
}

// findInFile returns the first group of each match in a file of the repository.
func findInFile(t *testing.T, file, pattern string) (groups []string) {
	t.Helper()
	text, err := os.ReadFile("../../../" + file)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		groups = append(groups, match[1])
	}
	return groups
}

func isTestHelper(f sourceFile) bool {
	return isUnder(f.dir, "internal/dev") || isUnder(f.dir, "e2e/internal")
}

// usesMark reports whether a part of a file names BROKERLAB_LONG or one of the marks.
func usesMark(f sourceFile, node ast.Node, marks map[string]bool) bool {
	for n := range ast.Preorder(node) {
		var name string
		switch n := n.(type) {
		case *ast.BasicLit:
			name = n.Value
		case *ast.Ident:
			name = f.ast.Name.Name + "." + n.Name
		case *ast.SelectorExpr:
			if pkg, ok := n.X.(*ast.Ident); ok {
				name = pkg.Name + "." + n.Sel.Name
			}
		}
		if marks[name] {
			return true
		}
	}
	return false
}

// longMarks returns the names that make a test depend on BROKERLAB_LONG: the variable, the label of specs, and each
// helper that reaches those. A method counts as its type.
func longMarks(files []sourceFile) map[string]bool {
	marks := map[string]bool{`"BROKERLAB_LONG"`: true, "stage.Long": true, "stage.LongVariable": true}
	for known := 0; known < len(marks); {
		known = len(marks)
		for _, f := range files {
			if f.isTest || f.ast.Name.Name == "main" || !isTestHelper(f) {
				continue
			}
			for _, declaration := range f.ast.Decls {
				function, ok := declaration.(*ast.FuncDecl)
				if !ok || !usesMark(f, function, marks) {
					continue
				}
				name := function.Name.Name
				if function.Recv != nil {
					name = strings.TrimPrefix(types.ExprString(function.Recv.List[0].Type), "*")
				}
				marks[f.ast.Name.Name+"."+name] = true
			}
		}
	}
	return marks
}

func TestThePartsOfTheLongTierRunExactlyThePackagesWithLongTests(t *testing.T) {
	dirs := slices.DeleteFunc(longParts(t), func(part string) bool { return part == "cross" || part == "fuzz" })
	script := exec.CommandContext(t.Context(), "scripts/packages.sh", append([]string{"long"}, dirs...)...)
	script.Dir, script.Stderr = "../../..", t.Output()
	out, err := script.Output()
	if err != nil {
		t.Fatal(err)
	}
	selected := strings.Fields(string(out))

	files := parseModule(t)
	marks, marked := longMarks(files), map[string]bool{}
	for _, f := range files {
		definesMarks := !f.isTest && (isTestHelper(f) || f.dir == "scenarios/stage") || f.dir == "internal/dev/arch"
		if !definesMarks && usesMark(f, f.ast, marks) {
			marked["./"+f.dir] = true
		}
	}
	for dir := range marked {
		if !slices.Contains(selected, dir) {
			t.Errorf("%s has a long mark, but no part runs it: see LONG_PARTS and scripts/packages.sh", dir)
		}
	}
	for _, dir := range selected {
		if !marked[dir] {
			t.Errorf("scripts/packages.sh selects %s, which has no long mark", dir)
		}
	}
}

func TestTheWeeklyWorkflowRunsEveryPartOfTheLongTier(t *testing.T) {
	got, want := findInFile(t, ".github/workflows/long.yml", `(?m)^ {10}- (\S+)$`), longParts(t)
	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("the parts of long.yml = %v, want the Makefile's %v", got, want)
	}
}
