package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/brokerlab/brokerlab"

// sourceFile is a parsed Go file. dir is its slash-separated directory relative to the module root, or "." for the
// root.
type sourceFile struct {
	dir, name string
	ast       *ast.File
	isTest    bool
}

// moduleImports returns the packages of this module that f imports, as directories relative to the module root.
func (f sourceFile) moduleImports() []string {
	var dirs []string
	for _, spec := range f.ast.Imports {
		if dir, inModule := strings.CutPrefix(importPath(spec), module+"/"); inModule {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func importPath(spec *ast.ImportSpec) string {
	path, err := strconv.Unquote(spec.Path.Value)
	if err != nil {
		return spec.Path.Value
	}
	return path
}

// parseModule parses the Go files of the module, including generated files. It skips hidden directories, and those
// named testdata, bin or reports.
func parseModule(t *testing.T) []sourceFile {
	t.Helper()
	const root = "../../.."
	var files []sourceFile
	fset := token.NewFileSet()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		if d.IsDir() {
			name := d.Name()
			isSkipped := strings.HasPrefix(name, ".") || name == "testdata" || name == "bin" || name == "reports"
			if isSkipped && rel != "." {
				return fs.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		parsed, err := parser.ParseFile(fset, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, sourceFile{
			dir: filepath.ToSlash(filepath.Dir(rel)), name: filepath.Base(rel),
			ast: parsed, isTest: strings.HasSuffix(path, "_test.go"),
		})
		return nil
	})
	if err != nil {
		t.Fatalf("parse the tree: %v", err)
	}
	if len(files) < 10 { // so few files mean that root is wrong
		t.Fatalf("parsed %d files, want the whole tree", len(files))
	}
	return files
}

// isUnder reports whether dir is root or a directory below it.
func isUnder(dir, root string) bool { return dir == root || strings.HasPrefix(dir, root+"/") }
