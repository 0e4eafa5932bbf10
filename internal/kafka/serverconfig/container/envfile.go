package container

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/template"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
)

// ParseEnv reads an environment file whose text is from [textfile.Text]: NAME=value lines with optional export, quotes and
// comments. As in a shell, an earlier line wins over lookup. The error is a [*javaprops.SyntaxError].
func ParseEnv(name, text string, lookup Lookup) (map[string]Variable, error) {
	own := map[string]Variable{}
	s := scope{layers: []map[string]Variable{own}, inserted: new(int)}
	if lookup != nil {
		s.shell = func(name string) (string, bool) {
			value, set := lookup(name)
			return value, set && own[name].Name == ""
		}
	}
	return own, s.parseEnv(own, name, text, false)
}

var (
	skipped       = regexp.MustCompile(`\A\s*(#.*|set [-+][a-z]+( pipefail)?\s*)?\z`)
	assignment    = regexp.MustCompile(`\A[ \t]*(?:export[ \t]+|declare -x )?([A-Za-z_][\w.-]*)[ \t]*(?:([=:])[ \t]*|\z)`)
	quoted        = regexp.MustCompile(`\A((?s:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'))[ \t]*;?[ \t]*(?:#.*)?(?:\n|\z)`)
	commandOutput = regexp.MustCompile("\\$\\([a-z/][^)]*\\)|`[a-z/][^`]*`") // a shell may read the file
)

// parseEnv adds the variables of an environment file to into. With raw, values are taken as they are written. It finds the
// assignments itself, because compose-go keeps no lines and quotes the text in its errors.
func (s scope) parseEnv(into map[string]Variable, name, text string, raw bool) error {
	for number := 1; text != ""; {
		line, rest, _ := strings.Cut(text, "\n")
		switch m := assignment.FindStringSubmatch(line); {
		case skipped.MatchString(line):
		case m == nil:
			return &javaprops.SyntaxError{File: name, Line: number, Reason: "not a NAME=value line; in an environment file, put a value of several lines in quotes"}
		case m[2] == "":
			into[m[1]] = s.inherit(Variable{Name: m[1], File: name, Line: number})
		case raw:
			into[m[1]] = Variable{Name: m[1], File: name, Line: number, Value: line[len(m[0]):]}
		default:
			v, value := Variable{Name: m[1], File: name, Line: number}, line[len(m[0]):]
			if q := quoted.FindStringSubmatch(text[len(m[0]):]); q != nil {
				value, rest = q[1], text[len(m[0])+len(q[0]):]
			} else if strings.IndexAny(value, `"'`) == 0 {
				return &javaprops.SyntaxError{File: name, Line: number, Reason: `the quote that begins the value does not end it; write a quote inside it as \" or \'`}
			}
			if v = s.expand(v, value, unquote); !strings.HasPrefix(value, "'") && commandOutput.MatchString(v.Value) {
				v.Value, v.Unknown = commandOutput.ReplaceAllLiteralString(v.Value, Placeholder), cmp.Or(v.Unknown, "it needs the output of a command")
			}
			into[v.Name] = v
		}
		number, text = number+strings.Count(text[:len(text)-len(rest)], "\n"), rest
	}
	return nil
}

func unquote(value string, lookup template.Mapping) (string, error) {
	values, err := dotenv.UnmarshalWithLookup("_="+value, dotenv.LookupFn(lookup))
	return values["_"], err
}
