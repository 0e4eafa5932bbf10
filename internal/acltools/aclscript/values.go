package aclscript

import (
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

func scalar(value string) expand.Variable {
	return expand.Variable{Set: true, Kind: expand.String, Str: value}
}

func array(values []string) expand.Variable {
	return expand.Variable{Set: true, Kind: expand.Indexed, List: values}
}

// lookup returns a variable or an argument, if the script decides it.
func (s *shell) lookup(name string) (v expand.Variable, decided bool) {
	args, given := s.vars["@"]
	open := !given || args.Kind != expand.Indexed || slices.ContainsFunc(args.List, func(a string) bool { return a == Unknown("$@") })
	switch n, err := strconv.Atoi(name); {
	case name == "*":
		return args, given
	case err == nil && n > 0 && n <= len(args.List):
		return scalar(args.List[n-1]), args.List[n-1] != Unknown("$@")
	case err == nil && n > 0:
		return v, !open
	}
	v, decided = s.vars[name]
	return v, decided || name == "IFS" || name == unsetName
}

// Get and Each are the environment of package expand.
func (s *shell) Get(name string) expand.Variable {
	v, decided := s.lookup(name)
	switch {
	case !decided && (name == "@" || name == "*"):
		return array([]string{Unknown("$@")})
	case !decided:
		return scalar(Unknown("$" + name))
	}
	s.spend(len(v.Str) + len(strings.Join(v.List, " ")))
	return v
}

func (*shell) Each(func(string, expand.Variable) bool) {}

// set assigns a variable. In doubt its value becomes unknown, and only the name of Kafka's tool is remembered.
func (s *shell) set(name string, v expand.Variable) {
	old := s.vars[name]
	v.Exported = old.Exported
	if old.ReadOnly || len(v.Str) > maxValue || s.doubt() > 0 && (!tool.MatchString(v.Str) || old.Str != "" && !tool.MatchString(old.Str)) {
		s.forget(name)
	} else {
		s.vars[name] = v
	}
}

func (s *shell) forget(names ...string) {
	for _, name := range names {
		s.spend(0)
		v := scalar(Unknown("$" + name))
		if name == "@" {
			v = array([]string{v.Str})
		}
		v.ReadOnly = s.vars[name].ReadOnly
		v.Exported = s.vars[name].Exported
		s.vars[name] = v
	}
}

// config has no access to files: a pattern matches none.
func (s *shell) config() *expand.Config {
	return &expand.Config{Env: s, ExtGlob: true, ReadDir2: func(string) ([]fs.DirEntry, error) { s.globbed = true; return nil, nil }}
}

// substitution stands for a command in messages, because its text may have a password.
const substitution = "$(...)"

var findsTool = regexp.MustCompile(`^\$\((which|command -v) kafka-acls(\.sh)?\b[^-]*(kafka-acls[^-]*)*\)$`)

// resolve replaces the parts of a word that package expand cannot, or must not, evaluate.
func (s *shell) resolve(parts []syntax.WordPart) *syntax.Word {
	parts = slices.Clone(parts)
	for i, part := range parts {
		switch p := part.(type) {
		case *syntax.DblQuoted:
			parts[i] = &syntax.DblQuoted{Parts: s.resolve(p.Parts).Parts}
		case *syntax.CmdSubst:
			s.subshell(true, p.Stmts...)
			if parts[i] = (&syntax.Lit{Value: Unknown(substitution)}); findsTool.MatchString(written(p)) {
				parts[i] = &syntax.Lit{Value: "kafka-acls"}
			}
		case *syntax.ProcSubst, *syntax.ArithmExp:
			s.skip(p)
			parts[i] = &syntax.Lit{Value: Unknown(substitution)}
		case *syntax.ParamExp:
			if known := s.parameter(p); known != nil {
				parts[i] = known
			} else {
				s.skip(p)
				parts[i] = &syntax.Lit{Value: Unknown("${" + p.Param.Value + "...}")}
			}
		}
	}
	return &syntax.Word{Parts: parts}
}

// lit returns the text of an expression that is one plain word.
func lit(x syntax.ArithmExpr) string {
	if word, ok := x.(*syntax.Word); ok {
		return word.Lit()
	}
	return ""
}

func assigns(op syntax.ParExpOperator) bool {
	return op == syntax.AssignUnset || op == syntax.AssignUnsetOrNull
}

// parameter follows $NAME, ${NAME[@]}, ${@:2} and defaults. It returns nil for any other expansion.
func (s *shell) parameter(p *syntax.ParamExp) *syntax.ParamExp {
	switch index := lit(p.Index); {
	case p.Names != 0, p.Length, p.Excl, p.Repl != nil, isUnknown(s.vars["IFS"].Str), p.Index != nil && (p.Exp != nil || index != "@" && index != "*"):
		return nil
	case p.Slice != nil:
		n, err := strconv.Atoi(lit(p.Slice.Offset))
		if err != nil || n < 1 || p.Slice.Length != nil || p.Param.Value != "@" || slices.Contains(s.Get("@").List, Unknown("$@")) {
			return nil
		}
	case p.Exp != nil:
		return s.withDefault(p.Param, p.Exp)
	}
	return p
}

// unsetName is a variable that no script can name.
const unsetName = "not set"

func (s *shell) withDefault(param *syntax.Lit, e *syntax.Expansion) *syntax.ParamExp {
	v, decided := s.lookup(param.Value)
	orNull := e.Op == syntax.DefaultUnsetOrNull || e.Op == syntax.AssignUnsetOrNull
	switch {
	case !orNull && e.Op != syntax.DefaultUnset && e.Op != syntax.AssignUnset, isUnknown(v.Str), v.Kind == expand.Indexed, !decided && (s.inherits || e.Word == nil):
		return nil
	case v.Str != "", v.Set && !orNull, e.Word == nil:
		return &syntax.ParamExp{Param: param}
	case !decided && !slices.Contains(s.Assumed, param.Value):
		s.Assumed = append(s.Assumed, param.Value)
	}
	word := s.resolve(e.Word.Parts)
	if assigns(e.Op) {
		s.set(param.Value, scalar(s.literal(word)))
	}
	return &syntax.ParamExp{Param: &syntax.Lit{Value: unsetName}, Exp: &syntax.Expansion{Op: syntax.DefaultUnset, Word: word}}
}

func (s *shell) literal(word *syntax.Word) string {
	if word == nil {
		return ""
	}
	text, err := expand.Literal(s.config(), s.resolve(word.Parts))
	s.spend(len(text))
	if err != nil {
		return Unknown(substitution)
	}
	return text
}

// fields expands words. A pattern such as * gives unknown file names, but one such as User:* is taken to match no file.
func (s *shell) fields(words ...*syntax.Word) (fields []string) {
	for _, word := range words {
		for field, err := range expand.FieldsSeq(s.config(), s.resolve(word.Parts)) {
			s.spend(len(field))
			if err != nil {
				field = Unknown(substitution)
			} else if s.globbed && (strings.HasPrefix(field, "*") || strings.Contains(field, "/")) {
				field = Unknown(show(field) + " (file names, without quotes)")
			}
			fields, s.globbed = append(fields, field), false
		}
	}
	return fields
}

// assign follows NAME=value, NAME=(values) and their forms with +=.
func (s *shell) assign(a *syntax.Assign) {
	name, old := a.Name.Value, expand.Variable{}
	if a.Append {
		old = s.Get(name)
	}
	switch {
	case a.Array == nil && a.Index == nil && len(s.vars[name].List) == 0:
		s.set(name, scalar(old.Str+s.literal(a.Value)))
	case a.Array == nil || old.Str != "" || slices.ContainsFunc(a.Array.Elems, func(e *syntax.ArrayElem) bool { return e.Index != nil }):
		s.skip(a)
		s.forget(name)
	default:
		values := slices.Clone(old.List)
		for _, e := range a.Array.Elems {
			values = append(values, s.fields(e.Value)...)
		}
		s.set(name, array(values))
	}
}
