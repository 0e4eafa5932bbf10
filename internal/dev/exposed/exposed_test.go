package exposed

import (
	"flag"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
)

const baselinePath = "../../../compat/exposed.txt"

var renewBaseline = flag.Bool("renew-baseline", false, "write "+baselinePath+" from this tree")

func TestExposedTypesOfTheLastReleaseKeepTheirFieldsAndMethods(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the baseline describes the API on Linux")
	}
	current := describe(loadPublicPackages(t)...)
	if *renewBaseline {
		if err := os.WriteFile(baselinePath, []byte(strings.Join(current, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(baselinePath)
	if err != nil {
		t.Fatal(err)
	}
	// An empty file gives one empty line, which fails.
	for _, problem := range incompatibilities(strings.Split(strings.TrimSpace(string(text)), "\n"), current) {
		t.Errorf("%s (see Compatibility in CONTRIBUTING.md)", problem)
	}
}

func TestTheCheckAcceptsAdditionsAndRejectsRemovalsAndNewTypes(t *testing.T) {
	const source = `package health
type Details struct { Unread int; private Hidden; counts }
type counts struct { Sent int }
func (Details) Worst(limit int) map[string][]*Report { return nil }
type Report struct { Late bool }
type Hidden struct { Secret int }
`
	baseline := describeSource(t, "internal/health", source)
	for name, c := range map[string]struct {
		old, replacement string
		compatible       bool
	}{
		"a new field":              {"Unread int", "Unread, Lost int", true},
		"a renamed parameter":      {"limit", "most", true},
		"an unreachable type":      {"Secret", "Other", true},
		"a renamed field":          {"Unread", "Behind", false},
		"a field of another type":  {"Unread int", "Unread int64", false},
		"a renamed promoted field": {"Sent", "Written", false},
		"a field of a result":      {"Late", "Slow", false},
		"a renamed method":         {"Worst", "Best", false},
		"a pointer receiver":       {"(Details)", "(*Details)", false},
		"no longer comparable":     {"private Hidden", "private []Hidden", false},
		"a newly exposed type":     {"private Hidden", "Public Hidden", false},
	} {
		changed := describeSource(t, "internal/moved/health", strings.Replace(source, c.old, c.replacement, 1))
		if got := incompatibilities(baseline, changed); (len(got) == 0) != c.compatible {
			t.Errorf("%s: incompatibilities = %q, want compatible = %t", name, got, c.compatible)
		}
	}
}

// incompatibilities returns a message for each line of the baseline that no longer holds, and for each new type.
func incompatibilities(baseline, current []string) []string {
	var problems []string
	for _, line := range baseline {
		if !slices.Contains(current, line) {
			problems = append(problems, "removed or changed since the last release: "+line)
		}
	}
	for _, line := range current {
		declaresType := strings.Fields(line)[1] == "is"
		if declaresType && !slices.Contains(baseline, line) {
			problems = append(problems, "newly exposed by the public API: "+line)
		}
	}
	return problems
}

// describeSource describes a public package that has a variable of the type Details, which source declares in dir.
func describeSource(t *testing.T, dir, source string) []string {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "source.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	internal, err := new(types.Config).Check(module+"/"+dir, files, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	public := types.NewPackage(module+"/fleet", "fleet")
	public.Scope().Insert(types.NewVar(token.NoPos, public, "Health", internal.Scope().Lookup("Details").Type()))
	return describe(public)
}

// loadPublicPackages reads the compiler's export data of the packages that another module can import.
func loadPublicPackages(t *testing.T) []*types.Package {
	t.Helper()
	paths := slices.DeleteFunc(goList(t, `-f={{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./..."), isInternal)
	exportFiles := map[string]string{}
	for _, line := range goList(t, append([]string{"-export", "-f={{.ImportPath}} {{.Export}}"}, paths...)...) {
		path, file, _ := strings.Cut(line, " ")
		exportFiles[path] = file
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exportFiles[path]) }
	loader := importer.ForCompiler(token.NewFileSet(), "gc", open)
	var public []*types.Package
	for _, path := range paths {
		p, err := loader.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		public = append(public, p)
	}
	return public
}

// goList returns the lines that `go list` prints in the module's root.
func goList(t *testing.T, args ...string) []string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", append([]string{"list"}, args...)...)
	command.Dir = "../../.."
	command.Stderr = t.Output()
	out, err := command.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}
