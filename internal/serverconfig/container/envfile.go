package container

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/brokerlab/brokerlab/internal/javaprops"
)

// ParseEnv reads an environment file whose text is from [texttable.Text]: NAME=value lines with optional export, quotes and
// comments. The variables are in the file's order. The error is a [*javaprops.SyntaxError].
func ParseEnv(name, text string, lookup Lookup) ([]Variable, error) {
	return newScope(lookup).parseEnv(name, text, false)
}

var (
	assignment    = regexp.MustCompile(`\A[ \t]*(?:export[ \t]+|declare -x )?([A-Za-z_][\w.-]*)[ \t]*(?:([=:])[ \t]*|\z)`)
	inlineComment = regexp.MustCompile(`[ \t]#.*`)
	afterQuote    = regexp.MustCompile(`\A[ \t]*;?[ \t]*(#.*)?\z`)
	shellOption   = regexp.MustCompile(`\Aset [-+][a-z]+( pipefail)?\z`)
)

// parseEnv reads an environment file. With raw, values are taken as they are written.
func (s scope) parseEnv(name, text string, raw bool) ([]Variable, error) {
	s.own = map[string]Variable{}
	var all []Variable
	for number := 1; text != ""; number++ {
		line, rest, _ := strings.Cut(text, "\n")
		if trimmed := strings.TrimSpace(line); trimmed == "" || trimmed[0] == '#' || shellOption.MatchString(trimmed) {
			text = rest
			continue
		}
		m := assignment.FindStringSubmatch(line)
		if m == nil {
			return nil, &javaprops.SyntaxError{File: name, Line: number, Reason: "not a NAME=value line; in an environment file, put a value of several lines in quotes"}
		}
		v, problem := Variable{Name: m[1], File: name, Line: number}, ""
		switch value := line[len(m[0]):]; {
		case m[2] == "":
			s.inherit(&v)
		case raw:
			v.Value = value
		case strings.HasPrefix(value, `"`) || strings.HasPrefix(value, "'"):
			rest, problem = s.quoted(&v, text[len(m[0]):])
			number += strings.Count(strings.TrimSuffix(text[:len(text)-len(rest)], "\n"), "\n")
		default:
			value = inlineComment.ReplaceAllString(line[len(strings.TrimRight(m[0], " \t")):], "")
			s.expandShell(&v, strings.TrimSpace(value))
		}
		if problem != "" {
			return nil, &javaprops.SyntaxError{File: name, Line: v.Line, Reason: problem}
		}
		s.own[v.Name], all, text = v, append(all, v), rest
	}
	return all, nil
}

// quoted reads the quoted value that text begins with, and returns the lines after it.
func (s scope) quoted(v *Variable, text string) (rest, problem string) {
	quote, end := text[0], 1
	for ; end < len(text) && text[end] != quote; end++ {
		if text[end] == '\\' {
			end++
		}
	}
	if end >= len(text) {
		return "", "the quote that begins the value is never closed"
	}
	after, rest, _ := strings.Cut(text[end+1:], "\n")
	if !afterQuote.MatchString(after) {
		return "", `text follows the closing quote; write a quote inside the value as \` + string(quote)
	}
	if quote == '\'' {
		v.Value = strings.ReplaceAll(text[1:end], `\'`, "'")
		return rest, ""
	}
	s.expandShell(v, strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\$`, "$$", `\n`, "\n", `\r`, "\r", `\t`, "\t", "\\\n", "").Replace(text[1:end]))
	return rest, ""
}

var commandOutput = regexp.MustCompile("\\$\\([a-z/][^)]*\\)|`[a-z/][^`]*`")

// expandShell is expand for a file that a shell may read, and so run commands in.
func (s scope) expandShell(v *Variable, text string) {
	if commandOutput.MatchString(text) {
		text = commandOutput.ReplaceAllLiteralString(text, Placeholder)
		v.Unknown = cmp.Or(v.Unknown, "it needs the output of a command")
	}
	s.expand(v, text)
}
