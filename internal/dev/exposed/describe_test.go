package exposed

import (
	"go/types"
	"slices"
	"strings"
)

const module = "github.com/brokerlab/brokerlab"

func inModule(path string) bool   { return strings.HasPrefix(path+"/", module+"/") }
func isInternal(path string) bool { return strings.Contains(path+"/", "/internal/") }

// describe returns sorted lines about the internal types that the exported names of the packages lead to. Each line
// starts with a type, and states one thing that a program may rely on:
//
//	health.Details is struct
//	health.Details comparable
//	health.Details field Unread int
//	health.Details method (*) Add(health.Details)
func describe(public ...*types.Package) []string {
	w := walker{seen: map[types.Type]bool{}}
	for _, p := range public {
		for _, name := range p.Scope().Names() {
			if object := p.Scope().Lookup(name); object.Exported() {
				w.walk(object.Type())
			}
		}
	}
	slices.Sort(w.lines)
	return slices.Compact(w.lines)
}

// walker visits every type of this module that another module can reach.
type walker struct {
	seen  map[types.Type]bool
	lines []string
}

func (w *walker) walk(t types.Type) {
	t = types.Unalias(t)
	if w.seen[t] {
		return
	}
	w.seen[t] = true
	if named, ok := t.(*types.Named); ok {
		for argument := range named.TypeArgs().Types() {
			w.walk(argument)
		}
		p := named.Obj().Pkg()
		if p == nil || !inModule(p.Path()) {
			return
		}
		if isInternal(p.Path()) {
			w.record(named.Origin())
		}
	}
	for _, method := range slices.Concat(methodsOf(t), methodsOf(types.NewPointer(t))) {
		w.walk(method.Type())
	}
	for _, part := range partsOf(t.Underlying()) {
		w.walk(part)
	}
}

// record adds the lines of an internal type.
func (w *walker) record(t *types.Named) {
	add := func(fact string) { w.lines = append(w.lines, t.Obj().Pkg().Name()+"."+t.Obj().Name()+" "+fact) }
	if _, isStruct := t.Underlying().(*types.Struct); isStruct {
		add("is struct")
	} else {
		add("is " + format(t.Underlying())) // an interface is listed whole, because a new method breaks its implementers
	}
	if types.Comparable(t) {
		add("comparable")
	}
	for _, field := range fieldsOf(t) {
		add("field " + field.Name() + " " + format(field.Type()))
	}
	for receiver, label := range map[types.Type]string{t: "method ", types.NewPointer(t): "method (*) "} {
		for _, method := range methodsOf(receiver) {
			add(label + method.Name() + strings.TrimPrefix(format(method.Type()), "func"))
		}
	}
}

// partsOf returns the accessible types that an unnamed type is composed of.
func partsOf(t types.Type) []types.Type {
	var variables []*types.Var
	switch t := t.(type) {
	case *types.Map:
		return []types.Type{t.Key(), t.Elem()}
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		return []types.Type{t.Elem()}
	case *types.Struct:
		variables = fieldsOf(t)
	case *types.Signature:
		variables = slices.AppendSeq(slices.Collect(t.Params().Variables()), t.Results().Variables())
	}
	var parts []types.Type
	for _, v := range variables {
		parts = append(parts, v.Type())
	}
	return parts
}

// fieldsOf returns the exported fields of a struct or a pointer to one, including promoted fields. The enclosing
// structs end the recursion for a type that embeds itself.
func fieldsOf(t types.Type, enclosing ...*types.Struct) []*types.Var {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || slices.Contains(enclosing, s) {
		return nil
	}
	var fields []*types.Var
	for field := range s.Fields() {
		if field.Exported() {
			fields = append(fields, field)
		}
		if field.Embedded() {
			fields = append(fields, fieldsOf(field.Type(), append(enclosing, s)...)...)
		}
	}
	return fields
}

// methodsOf returns the exported methods of t, including promoted methods.
func methodsOf(t types.Type) []types.Object {
	var methods []types.Object
	for method := range types.NewMethodSet(t).Methods() {
		if method.Obj().Exported() {
			methods = append(methods, method.Obj())
		}
	}
	return methods
}

// format prints a type without import paths, and a function without the names of its parameters and results.
func format(t types.Type) string {
	t = types.Unalias(t)
	if f, ok := t.(*types.Signature); ok {
		t = types.NewSignatureType(nil, nil, nil, withoutNames(f.Params()), withoutNames(f.Results()), f.Variadic())
	}
	return types.TypeString(t, (*types.Package).Name)
}

func withoutNames(tuple *types.Tuple) *types.Tuple {
	var unnamed []*types.Var
	for v := range tuple.Variables() {
		unnamed = append(unnamed, types.NewParam(v.Pos(), v.Pkg(), "", types.Unalias(v.Type())))
	}
	return types.NewTuple(unnamed...)
}
