// Package container reads the environment of a container from an environment file or a Docker Compose file, by Compose's
// rules. It knows nothing of Kafka.
//
// A variable that the files do not define is never taken as empty: the value that needs it is marked as not known. No error
// contains a value.
package container

import (
	"cmp"
	"regexp"
	"strings"
)

// Variable is one environment variable.
type Variable struct {
	Name    string
	Value   string // a part that is not known is [Placeholder]
	File    string
	Line    int
	Unknown string // why the value is not known, or ""
	Assumed string // a variable whose default was used, although it may be set where the container starts
}

// Lookup returns a variable of the environment in which the container starts. A nil Lookup is an environment that is not known.
type Lookup func(name string) (value string, set bool)

// Placeholder stands for a value, or a part of one, that is not known.
const Placeholder = "${...}"

// Limits of interpolation, which can double a value on each line.
const (
	maxDepth    = 32
	maxInserted = 16 << 20 // bytes, for one file
)

// scope is the variables that values can refer to.
type scope struct {
	own      map[string]Variable // earlier lines of an environment file; they win
	lookup   Lookup
	project  map[string]Variable // Compose's .env
	inserted *int
}

func newScope(lookup Lookup) scope { return scope{lookup: lookup, inserted: new(int)} }

func (s scope) get(name string) (Variable, bool) {
	if v, ok := s.own[name]; ok {
		return v, true
	}
	if s.lookup != nil {
		if value, ok := s.lookup(name); ok {
			return Variable{Value: value}, true
		}
	}
	v, ok := s.project[name]
	return v, ok
}

var (
	plainName = regexp.MustCompile(`\A[A-Za-z_]\w*`)
	braced    = regexp.MustCompile(`(?s)\A([A-Za-z_]\w*)(?:(:?)([-+?])(.*))?\z`)
)

// expand appends text to the value of v, with $$, $NAME, ${NAME} and the forms with - + ? replaced. Any other $ is text, as in
// a mapping rule's $1 or a config provider's ${env:NAME}.
func (s scope) expand(v *Variable, text string) {
	var out strings.Builder
	s.write(&out, v, text, 0)
	v.Value += out.String()
}

func (s scope) write(out *strings.Builder, v *Variable, text string, depth int) {
	if depth > maxDepth {
		v.Unknown = "its variables are nested too deeply"
		out.WriteString(Placeholder)
		return
	}
	for {
		before, rest, found := strings.Cut(text, "$")
		out.WriteString(before)
		if !found {
			return
		}
		name := plainName.FindString(rest)
		switch {
		case strings.HasPrefix(rest, "$"):
			out.WriteByte('$')
			text = rest[1:]
		case name != "":
			s.insert(out, v, name)
			text = rest[len(name):]
		case strings.HasPrefix(rest, "{"):
			text = s.writeBraced(out, v, rest, depth)
		default:
			out.WriteByte('$')
			text = rest
		}
	}
}

// writeBraced writes the ${…} whose brace text begins with, and returns what follows it.
func (s scope) writeBraced(out *strings.Builder, v *Variable, text string, depth int) (rest string) {
	end := closingBrace(text)
	if end < 0 {
		out.WriteString("$" + text)
		return ""
	}
	m := braced.FindStringSubmatch(text[1:end])
	if m == nil {
		out.WriteString("$" + text[:end+1])
		return text[end+1:]
	}
	name, operator, word := m[1], m[3], m[4]
	found, set := s.get(name)
	if !set && s.lookup == nil && (operator == "-" || operator == "+") {
		v.Assumed = name
	}
	usable := set && (m[2] == "" || found.Value != "")
	switch {
	case operator == "-" && !usable, operator == "+" && usable && found.Unknown == "":
		s.write(out, v, word, depth+1)
	case operator != "+" || usable:
		s.insert(out, v, name)
	}
	return text[end+1:]
}

func closingBrace(text string) int {
	open := 0
	for i := range len(text) {
		switch text[i] {
		case '{':
			open++
		case '}':
			open--
			if open == 0 {
				return i
			}
		}
	}
	return -1
}

// insert writes the value of a variable.
func (s scope) insert(out *strings.Builder, v *Variable, name string) {
	found, set := s.get(name)
	*s.inserted += len(found.Value)
	if name != strings.ToUpper(name) {
		name = "after a $ (write a literal $ as $$)" // it may be the end of a password
	}
	switch {
	case *s.inserted > maxInserted:
		found = Variable{Value: Placeholder, Unknown: "the file's variables expand to more than 16 MiB"}
	case !set && s.lookup == nil:
		found = Variable{Value: Placeholder, Unknown: "it needs the variable " + name + " from the environment where the container starts"}
	case !set:
		found = Variable{Value: Placeholder, Unknown: "it needs the variable " + name + ", which is not set"}
	}
	out.WriteString(found.Value)
	v.Unknown, v.Assumed = cmp.Or(v.Unknown, found.Unknown), cmp.Or(v.Assumed, found.Assumed)
}

// inherit gives a variable that is listed without a value that of the same name in the scope.
func (s scope) inherit(v *Variable) {
	var out strings.Builder
	s.insert(&out, v, v.Name)
	v.Value = out.String()
}
