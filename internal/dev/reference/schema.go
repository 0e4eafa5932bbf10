package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strings"
)

// protocolTypes holds the structs that were parsed from the sources of package protocol.
type protocolTypes struct {
	structDocs    map[string]string            // doc comments, by struct name
	fieldDocs     map[string]map[string]string // field comments, by struct and field name
	fieldTypes    map[string]map[string]string // the type names of fields, by struct and field name
	fieldsMethods map[string]*ast.FuncDecl     // each struct's method named "fields"
}

// readProtocolTypes parses the sources of package protocol in the repository at root.
func readProtocolTypes(root string) (*protocolTypes, error) {
	p := &protocolTypes{
		structDocs:    map[string]string{},
		fieldDocs:     map[string]map[string]string{},
		fieldTypes:    map[string]map[string]string{},
		fieldsMethods: map[string]*ast.FuncDecl{},
	}
	files, err := filepath.Glob(filepath.Join(root, "broker", "protocol", "*.go"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		for _, d := range parsed.Decls {
			p.addDecl(d)
		}
	}
	return p, nil
}

// addDecl records d if it declares structs, or a method named "fields" with a pointer receiver.
func (p *protocolTypes) addDecl(d ast.Decl) {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Name.Name == "fields" && d.Recv != nil {
			if star, ok := d.Recv.List[0].Type.(*ast.StarExpr); ok {
				p.fieldsMethods[identName(star.X)] = d
			}
		}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			if t, ok := spec.(*ast.TypeSpec); ok {
				if s, ok := t.Type.(*ast.StructType); ok {
					p.addStruct(t.Name.Name, d.Doc.Text(), s)
				}
			}
		}
	}
}

// addStruct records a struct's doc comment, and the comment and type name of each field.
func (p *protocolTypes) addStruct(name, doc string, s *ast.StructType) {
	p.structDocs[name] = commentToText(doc)
	p.fieldDocs[name] = map[string]string{}
	p.fieldTypes[name] = map[string]string{}
	for _, f := range s.Fields.List {
		note := strings.TrimSpace(commentToText(f.Doc.Text()) + " " + commentToText(f.Comment.Text()))
		for _, n := range f.Names {
			p.fieldDocs[name][n.Name] = note
			p.fieldTypes[name][n.Name] = identName(f.Type)
		}
	}
}

// commentToText converts a Go comment to one line of text for the page. It removes the brackets of doc links and
// replaces nil with null.
func commentToText(text string) string {
	text = regexp.MustCompile(`\bnil\b`).ReplaceAllString(text, "null")
	text = regexp.MustCompile(`\[(\w[\w.]*)\]`).ReplaceAllString(text, "$1")
	return strings.Join(strings.Fields(text), " ")
}

// identName returns the name of an identifier or the last part of a selector, and "" for any other expression.
func identName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// writeSchemas writes the section that shows the request and response of an API.
func (p *protocolTypes) writeSchemas(b *strings.Builder, api *contract) error {
	fmt.Fprintf(b, "\n### %s, key %d\n\n%s\n\n- Versions: %s\n- Needs: %s\n- Errors: %s\n",
		api.name, api.key, upperFirst(api.summary)+".", api.versions, api.needs, api.errors)
	for _, suffix := range []string{"Request", "Response"} {
		name := api.name + suffix
		if p.structDocs[name] == "" {
			return fmt.Errorf("package protocol has no documented struct %s", name)
		}
		fmt.Fprintf(b, "\n**%s.** %s\n\n| field | type | description |\n|---|---|---|\n", suffix, upperFirst(p.structSummary(name))+".")
		if err := p.writeFieldRows(b, name, 0); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// writeFieldRows writes one table row for each field of a struct, in wire order. The fields of a nested struct are
// indented below their parent field.
func (p *protocolTypes) writeFieldRows(b *strings.Builder, name string, depth int) error {
	method := p.fieldsMethods[name]
	if method == nil {
		return errors.New("the struct has no fields method")
	}
	for _, statement := range method.Body.List {
		field, wireType, nestedType := parseFieldStatement(statement)
		if wireType == "tags" {
			continue
		}
		if wireType == "struct" {
			nestedType = p.fieldTypes[name][field]
		}
		note := p.fieldDocs[name][field]
		if nestedType != "" && note == "" {
			note = p.structSummary(nestedType)
		}
		if field == "" || wireType == "" || note == "" {
			return fmt.Errorf("field %q (%s) of %s has no known wire type or no comment", field, wireType, name)
		}
		fmt.Fprintf(b, "| %s`%s` | %s | %s |\n", strings.Repeat("&emsp;", depth), field, wireType, escapeCell(note))
		if nestedType == "" {
			continue
		}
		if err := p.writeFieldRows(b, nestedType, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// structSummary returns a struct's doc comment without the leading "Name is" and the final period.
func (p *protocolTypes) structSummary(name string) string {
	summary := strings.TrimPrefix(p.structDocs[name], name+" ")
	summary = strings.TrimPrefix(summary, "is ")
	return strings.TrimSuffix(summary, ".")
}

// parseFieldStatement parses one statement of a "fields" method. It returns the field's name, its wire type and, if the
// statement names one, the type of the nested struct.
func parseFieldStatement(s ast.Stmt) (field, wireType, nestedType string) {
	e, ok := s.(*ast.ExprStmt)
	if !ok {
		return "", "", ""
	}
	call, ok := e.X.(*ast.CallExpr)
	if !ok {
		return "", "", ""
	}
	callee := identName(call.Fun)
	wireTypes := map[string]string{
		"bool": "bool", "int8": "int8", "int16": "int16", "int32": "int32", "int64": "int64", "uint64": "uint64", "float64": "float64", "string": "string",
		"nullableString": "string or null", "nullableBytes": "bytes or null", "tags": "tags", "array": "[]", "nullable": "struct or absent",
		"tagsWithString": "string, tagged field 0", "tagsWithStruct": "struct, tagged field 0", "sharedString": "string", "clientAddress": "string",
	}
	if callee == "fields" { // a call such as x.Field.fields(...), which encodes a nested struct
		if sel, ok := call.Fun.(*ast.SelectorExpr); ok {
			return identName(sel.X), "struct", ""
		}
	}
	for _, arg := range call.Args {
		switch arg := arg.(type) {
		case *ast.UnaryExpr: // an argument such as &x.Field, which names the field
			field = identName(arg.X)
		case *ast.Ident: // the codec function for array elements that are not structs
			if arg.Name == "stringField" {
				return field, "[]string", ""
			}
		case *ast.SelectorExpr: // a method expression such as (*T).fields, which names the nested struct
			if paren, ok := arg.X.(*ast.ParenExpr); ok {
				if star, ok := paren.X.(*ast.StarExpr); ok {
					nestedType = identName(star.X)
				}
			}
		}
	}
	return field, wireTypes[callee], nestedType
}

func upperFirst(s string) string { return strings.ToUpper(s[:1]) + s[1:] }
