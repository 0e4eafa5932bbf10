package aclscript

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/pattern"
	"mvdan.cc/sh/v3/syntax"
)

// piece is a part of a word after its variables are expanded, and before it is split. Package expand cannot do this step, because
// it does not say which words came from an unknown or an assumed value.
type piece struct {
	word

	quoted     bool
	splits     bool // it is the result of an expansion without quotes
	startsWord bool // it is an element of "$@" or of an array, and not the first
}

// quoting says where a part of a word stands.
type quoting int

const (
	unquoted quoting = iota
	inDoubleQuotes
	inDocument
)

// expandText expands a word that is not split, such as the value of an assignment. The word may be nil.
func (s *shell) expandText(node *syntax.Word) word { return joinPieces(s.wordPieces(node)) }

// expandArguments expands the words of a command.
func (s *shell) expandArguments(nodes []*syntax.Word) (words []word) {
	for _, node := range nodes {
		for _, w := range s.expandWord(node, false) {
			w.line = s.lineOf(node)
			words = append(words, w)
		}
	}
	return words
}

// expandList expands the items of a for loop or an array.
func (s *shell) expandList(nodes ...*syntax.Word) (words []word) {
	for _, node := range nodes {
		words = append(words, s.expandWord(node, true)...)
	}
	return words
}

// expandWord takes bash's steps in order: braces, variables and commands, splitting, and file names.
func (s *shell) expandWord(node *syntax.Word, inList bool) (words []word) {
	for _, alternative := range s.expandBraces(node) {
		for _, field := range s.split(s.wordPieces(alternative)) {
			w := joinPieces(field)
			if pattern.HasMeta(patternOf(field).text, 0) {
				w = s.fileNames(w, inList)
			}
			words = append(words, w)
		}
	}
	return words
}

// nameAtBrace matches $A{x,y} and {$A,y}x, in which bash reads the variable Ax.
var nameAtBrace = regexp.MustCompile(`\$\w+(\{|(,[^}]*)?\}[\w{])`)

func (s *shell) expandBraces(node *syntax.Word) (alternatives []*syntax.Word) {
	braced := *node // SplitBraces changes its argument
	if !syntax.SplitBraces(&braced) {
		return []*syntax.Word{node}
	}
	for alternative, err := range expand.BracesSeq(nil, &braced) {
		if err != nil {
			panic("its braces expand to too many words")
		}
		s.spend(stepWork * len(alternative.Parts))
		alternatives = append(alternatives, alternative)
	}
	if len(alternatives) > 1 && nameAtBrace.MatchString(written(node)) {
		s.refuseConstruct("$NAME next to a brace expansion")
	}
	return alternatives
}

func (s *shell) wordPieces(node *syntax.Word) []piece {
	if node == nil {
		return nil
	}
	return s.pieces(node.Parts, unquoted)
}

func (s *shell) pieces(parts []syntax.WordPart, q quoting) (all []piece) {
	for _, part := range parts {
		for _, p := range s.partPieces(part, q) {
			s.spend(len(p.text))
			p.assumed = p.assumed || s.assumedText
			all = append(all, p)
		}
	}
	return all
}

func (s *shell) partPieces(part syntax.WordPart, q quoting) []piece {
	switch p := part.(type) {
	case *syntax.Lit:
		return literalPieces(p.Value, q)
	case *syntax.SglQuoted:
		return quotedText(singleQuoted(p))
	case *syntax.DblQuoted:
		if len(p.Parts) == 0 {
			return quotedText("")
		}
		return s.pieces(p.Parts, inDoubleQuotes)
	case *syntax.ParamExp:
		return s.parameter(p, q)
	case *syntax.CmdSubst:
		return expanded(q, s.commandSubstitution(p))
	case *syntax.ArithmExp:
		return expanded(q, s.arithmetic(p.X))
	case *syntax.ProcSubst:
		s.processSubstitution(p)
		return quotedText(Unknown(substitution))
	}
	return expanded(q, unknownList("(file names, without quotes)")...)
}

func quotedText(text string) []piece { return []piece{{word: word{text: text}, quoted: true}} }

// expanded returns the pieces for the result of an expansion.
func expanded(q quoting, values ...word) (all []piece) {
	for i, value := range values {
		all = append(all, piece{word: value, quoted: q != unquoted, splits: q == unquoted, startsWord: i > 0})
	}
	return all
}

// singleQuoted returns the text of '...' or $'...'.
func singleQuoted(part *syntax.SglQuoted) string {
	text, err := expand.Literal(nil, &syntax.Word{Parts: []syntax.WordPart{part}})
	if err != nil {
		return Unknown("$'...'")
	}
	return text
}

var (
	escapeInQuotes   = regexp.MustCompile("\\\\([$`\\\\\"])")
	escapeInDocument = regexp.MustCompile("\\\\([$`\\\\])")
	homeDirectory    = regexp.MustCompile(`(^|[:=])~`)
)

// literalPieces removes the backslashes of plain text.
func literalPieces(text string, q quoting) (all []piece) {
	switch q {
	case inDoubleQuotes:
		return quotedText(escapeInQuotes.ReplaceAllString(text, "$1"))
	case inDocument:
		return quotedText(escapeInDocument.ReplaceAllString(text, "$1"))
	case unquoted:
	}
	text = homeDirectory.ReplaceAllString(text, "${1}"+Unknown("~"))
	for {
		before, after, _ := strings.Cut(text, `\`)
		if after == "" {
			return append(all, piece{word: word{text: text}})
		}
		_, size := utf8.DecodeRuneInString(after)
		all = append(all, piece{word: word{text: before}})
		all = append(all, quotedText(after[:size])...)
		text = after[size:]
	}
}

func joinPieces(pieces []piece) word {
	var joined word
	var text strings.Builder
	for i, p := range pieces {
		if p.startsWord && i > 0 {
			text.WriteByte(' ')
		}
		text.WriteString(p.text)
		joined.assumed = joined.assumed || p.assumed
		if p.spreads || !p.quoted && isUnknown(p.text) {
			joined.spreads = true
		}
	}
	joined.text = text.String()
	return joined
}
