package aclscript

import (
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// stream is a standard input. All paths and subshells share it, so it is known only while every read from it is certain.
type stream struct {
	document string // the whole here-document or here-string, if it is one
	rest     word   // what has not been read
	known    bool
}

var (
	notAFile    = regexp.MustCompile(`^/dev/(null|stdout|stderr|tty)$`)
	descriptor  = regexp.MustCompile(`^\d*-?$`)
	leadingTabs = regexp.MustCompile(`\n\t+`)
)

// redirect applies the redirections of a statement to the surroundings. It returns whether their files can be opened.
func (s *shell) redirect(stmt *syntax.Stmt) status {
	opened := success()
	var documents []word
	for _, r := range stmt.Redirs {
		if r.N != nil && !descriptor.MatchString(r.N.Value) { // {NAME}>file
			s.forgetNamed(strings.Trim(r.N.Value, "{}"))
		}
		input := &stream{}
		switch r.Op {
		case syntax.Hdoc, syntax.DashHdoc, syntax.WordHdoc:
			text := s.document(r)
			documents = append(documents, text)
			input = &stream{document: text.text, rest: text, known: !isUnknown(text.text)}
		default:
			opened = opened.and(s.redirectFile(r))
		}
		if r.Op == syntax.DplIn || startsWith(stmt, "exec") { // the old input gets another name, or is replaced for good
			s.input.known = false
		}
		if descriptorOf(r) == "0" {
			s.input = input
		}
	}
	onlyPrinted := startsWith(stmt, "cat") && !s.captured
	if !onlyPrinted && changesACLs.MatchString(joinWords(documents, "\n").text) {
		s.refuse("the commands in a here-document are not read: move them into a script of their own")
	}
	return opened
}

func startsWith(stmt *syntax.Stmt, name string) bool {
	call, ok := stmt.Cmd.(*syntax.CallExpr)
	return ok && len(call.Args) > 0 && call.Args[0].Lit() == name
}

func descriptorOf(r *syntax.Redirect) string {
	switch {
	case r.N != nil:
		return r.N.Value
	case strings.HasPrefix(r.Op.String(), "<"):
		return "0"
	}
	return "1"
}

func (s *shell) redirectFile(r *syntax.Redirect) status {
	names := s.expandWord(r.Word, false)
	target := joinWords(names, " ").text
	if target == "" || len(names) > 1 {
		s.refuseConstruct("a redirection that does not name one file")
	}
	duplicates := (r.Op == syntax.DplIn || r.Op == syntax.DplOut) && descriptor.MatchString(target)
	if duplicates && target != "1" && target != "2" { // exec may have opened a file for it
		s.captured = true
	}
	if duplicates || notAFile.MatchString(target) {
		return success()
	}
	s.files = append(slices.Clip(s.files), r.Op.String(), target)
	if strings.HasPrefix(r.Op.String(), "<") {
		return s.setupStatus()
	}
	s.captured = true
	if strings.HasPrefix(target, "/dev/") { // /dev/tcp/HOST/PORT
		return unknownStatus()
	}
	return s.usualSuccess()
}

// noteFiles lists a builtin in [Script.Others] only if it reads or writes a file.
func (s *shell) noteFiles(words []string) {
	if len(s.files) > 0 {
		s.noteCall(words, false)
	}
}

// document expands a here-document or a here-string.
func (s *shell) document(r *syntax.Redirect) word {
	if r.Op == syntax.WordHdoc {
		text := s.expandText(r.Word)
		text.text += "\n"
		return text
	}
	if r.Hdoc == nil {
		return word{}
	}
	body := r.Hdoc
	if r.Op == syntax.DashHdoc {
		body = withoutLeadingTabs(body)
	}
	if !endsLine(body) { // the parser accepts this at the end of a text
		s.refuseConstruct("a here-document without its closing line")
	}
	if strings.ContainsAny(written(r.Word), `'"\`) { // a quoted delimiter turns expansion off
		return word{text: body.Lit(), assumed: s.assumedText}
	}
	return joinPieces(s.pieces(body.Parts, inDocument))
}

func endsLine(body *syntax.Word) bool {
	last, ok := body.Parts[len(body.Parts)-1].(*syntax.Lit)
	return ok && (last.Value == "" || strings.HasSuffix(last.Value, "\n"))
}

func withoutLeadingTabs(body *syntax.Word) *syntax.Word {
	parts := slices.Clone(body.Parts)
	for i, part := range parts {
		if literal, ok := part.(*syntax.Lit); ok {
			text := leadingTabs.ReplaceAllString(literal.Value, "\n")
			if i == 0 {
				text = strings.TrimLeft(text, "\t")
			}
			parts[i] = &syntax.Lit{Value: text}
		}
	}
	return &syntax.Word{Parts: parts}
}
