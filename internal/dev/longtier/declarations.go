package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// always is the name of the declarations that affect every test: TestMain, init, `var _ =`, and blank and dot imports.
const always = "_"

// A declaration is a top-level declaration or an import.
type declaration struct {
	text string
	// uses holds its identifiers, its selectors as "kit.Long", and longVariable if one of its strings is that name.
	uses map[string]bool
}

// declarations indexes some files of a package by name. A method has the name of its receiver's type.
type declarations struct {
	pkg    string // the package's name, by which its external tests refer to it
	byName map[string][]*declaration
	tests  []string
}

// parseDeclarations reads the files in dir.
func parseDeclarations(pkg, dir string, files []string) (*declarations, error) {
	d := &declarations{pkg: pkg, byName: map[string][]*declaration{}}
	methods := map[string][]*declaration{}
	for _, name := range files {
		source, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, fmt.Errorf("read source: %w", err)
		}
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, filepath.Join(dir, name), source, parser.SkipObjectResolution)
		if err != nil {
			return nil, fmt.Errorf("parse source: %w", err)
		}
		for _, node := range topLevelNodes(file) {
			text := source[positions.Position(node.Pos()).Offset:positions.Position(node.End()).Offset]
			d.add(node, &declaration{text: string(text), uses: d.usesOf(node)}, methods)
		}
	}
	for receiver, list := range methods {
		if d.byName[receiver] == nil { // other files declare the type, so a test can use it without naming it
			receiver = always
		}
		d.byName[receiver] = append(d.byName[receiver], list...)
	}
	return d, nil
}

// topLevelNodes returns the declarations of a file, with each import on its own.
func topLevelNodes(file *ast.File) []ast.Node {
	var nodes []ast.Node
	for _, spec := range file.Imports {
		nodes = append(nodes, spec)
	}
	for _, decl := range file.Decls {
		nodes = append(nodes, decl)
	}
	return nodes
}

// add indexes a declaration. It puts a method into methods, under its receiver's type.
func (d *declarations) add(node ast.Node, decl *declaration, methods map[string][]*declaration) {
	if function, ok := node.(*ast.FuncDecl); ok {
		if function.Recv != nil {
			receiver := firstIdentifier(function.Recv.List[0].Type)
			methods[receiver] = append(methods[receiver], decl)
			return
		}
		if name := function.Name.Name; strings.HasPrefix(name, "Test") && name != "TestMain" {
			d.tests = append(d.tests, name)
		}
	}
	for _, name := range declaredNames(node) {
		if slices.Contains([]string{"TestMain", "init", "."}, name) {
			name = always
		}
		d.byName[name] = append(d.byName[name], decl)
	}
}

func firstIdentifier(node ast.Node) string {
	for n := range ast.Preorder(node) {
		if identifier, ok := n.(*ast.Ident); ok {
			return identifier.Name
		}
	}
	return ""
}

func declaredNames(node ast.Node) []string {
	var names []string
	switch node := node.(type) {
	case *ast.FuncDecl:
		names = append(names, node.Name.Name)
	case *ast.TypeSpec:
		names = append(names, node.Name.Name)
	case *ast.ValueSpec:
		for _, name := range node.Names {
			names = append(names, name.Name)
		}
	case *ast.ImportSpec:
		names = append(names, importName(node))
	case *ast.GenDecl:
		if node.Tok == token.IMPORT {
			break // topLevelNodes has split it
		}
		for _, spec := range node.Specs {
			names = append(names, declaredNames(spec)...)
		}
	}
	return names
}

func importName(spec *ast.ImportSpec) string {
	if spec.Name != nil {
		return spec.Name.Name
	}
	return path.Base(regexp.MustCompile(`"|[/.]v\d+"`).ReplaceAllString(spec.Path.Value, ""))
}

func (d *declarations) usesOf(node ast.Node) map[string]bool {
	uses := map[string]bool{}
	selected := map[*ast.Ident]bool{} // fields, methods and the names of other packages
	for n := range ast.Preorder(node) {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			selected[n.Sel] = true
			if left, ok := n.X.(*ast.Ident); ok {
				uses[left.Name+"."+n.Sel.Name] = true
				selected[n.Sel] = left.Name != d.pkg
			}
		case *ast.Ident:
			if !selected[n] {
				uses[n.Name] = true
			}
		case *ast.BasicLit:
			if strings.Trim(n.Value, "\"`") == longVariable {
				uses[longVariable] = true
			}
		}
	}
	return uses
}

// reach follows names from the given ones on. It returns the sorted texts of the declarations that it finds, and all
// that they use. A local name that equals a top-level one only makes the result larger.
func (d *declarations) reach(names ...string) (texts []string, uses map[string]bool) {
	uses = map[string]bool{}
	for len(names) > 0 {
		name := names[0]
		names = names[1:]
		if uses[name] {
			continue
		}
		uses[name] = true
		for _, decl := range d.byName[name] {
			texts = append(texts, decl.text)
			names = slices.AppendSeq(names, maps.Keys(decl.uses))
		}
	}
	slices.Sort(texts)
	return slices.Compact(texts), uses
}
