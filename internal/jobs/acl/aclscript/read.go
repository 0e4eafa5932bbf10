package aclscript

import (
	"regexp"
	"slices"
	"strings"
)

// plainRead matches the arguments of read that are followed: -r, and then names, or -a with one name.
var plainRead = regexp.MustCompile(`^(-r )?(-r?a [A-Za-z_]\w*|[A-Za-z_]\w*( [A-Za-z_]\w*)*)$`)

// read follows the builtin if its input is a known here-document or here-string.
func (s *shell) read(args []string) {
	names := slices.DeleteFunc(slices.Clone(args), isFlag)
	flags := strings.Join(args[:len(args)-len(names)], "")
	ifs, ifsKnown := s.separators()
	line, rest, complete := strings.Cut(s.input.rest.text, "\n")
	hasEscapes := strings.Contains(line, `\`) && !strings.Contains(flags, "r")
	lineKnown := s.input.known && s.doubt() == 0 && !hasEscapes
	if !lineKnown || !ifsKnown || !plainRead.MatchString(strings.Join(args, " ")) {
		s.readUnknown("read", args)
		return
	}
	s.input.rest.text = rest
	if complete {
		s.linesRead++
	}
	s.setOutcome(truthOf(complete))

	value := word{text: line, assumed: s.input.rest.assumed}
	if !strings.Contains(flags, "a") {
		s.assignFields(names, value, ifs)
		return
	}
	var elements []word
	for _, field := range s.split(expanded(unquoted, value)) {
		elements = append(elements, joinPieces(field))
	}
	s.setArray(names[0], elements)
}

// assignFields gives each variable one field of a line, and the last variable all that remains.
func (s *shell) assignFields(names []string, line word, ifs string) {
	isPadding := func(r rune) bool { return isSpace(r) && strings.ContainsRune(ifs, r) }
	remaining := strings.TrimFunc(line.text, isPadding)
	for i, name := range names {
		end := strings.IndexAny(remaining, ifs)
		if end < 0 {
			end = len(remaining)
		}
		field := remaining[:end]
		after := strings.TrimLeftFunc(remaining[end:], isPadding)
		if strings.IndexAny(after, ifs) == 0 {
			after = strings.TrimLeftFunc(after[1:], isPadding)
		}
		if i == len(names)-1 && after != "" {
			field = remaining
		}
		s.set(name, word{text: field, assumed: line.assumed})
		remaining = after
	}
}

// valueFollows matches the flags of read whose value is not the name of a variable.
var valueFollows = regexp.MustCompile(`^-[ers]*[dinNptu]$`)

// readUnknown follows a builtin that assigns unknown values to the variables that it names.
func (s *shell) readUnknown(builtin string, args []string) {
	s.input.known = false
	s.status = unknownStatus()
	s.forget("REPLY", "OPTARG", "MAPFILE")
	for i, arg := range args {
		isValue := builtin == "read" && i > 0 && valueFollows.MatchString(args[i-1])
		switch {
		case isValue:
		case isUnknown(arg) && builtin != "wait":
			s.forgetAll()
		default:
			s.forget(identifier.FindAllString(arg, -1)...)
		}
	}
}
