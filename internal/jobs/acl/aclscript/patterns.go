package aclscript

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"mvdan.cc/sh/v3/pattern"
	"mvdan.cc/sh/v3/syntax"
)

// expandPattern expands a word to a pattern, in which what was quoted matches only itself.
func (s *shell) expandPattern(node *syntax.Word) word {
	pieces := s.wordPieces(node)
	afterBracket := false
	for _, p := range pieces {
		if afterBracket && p.quoted && strings.ContainsAny(p.text, "-!^]") { // patternOf does not quote these
			return unknownWord("[...]")
		}
		afterBracket = afterBracket || !p.quoted && strings.Contains(p.text, "[")
	}
	return patternOf(pieces)
}

func patternOf(pieces []piece) word {
	pieces = slices.Clone(pieces)
	for i, p := range pieces {
		if p.quoted {
			pieces[i].text = pattern.QuoteMeta(p.text, 0)
		}
	}
	return joinPieces(pieces)
}

var extendedPattern = regexp.MustCompile(`[?*+@!]\(`)

// compile returns an expression that matches the same whole texts as a pattern, or nil if the pattern is not followed.
func (s *shell) compile(glob word) *regexp.Regexp {
	if isUnknown(glob.text) || extendedPattern.MatchString(glob.text) || s.options["nocasematch"] != no {
		return nil
	}
	s.spend(stepWork * len(glob.text))
	source, err := pattern.Regexp(glob.text, pattern.EntireString)
	if err != nil {
		return nil
	}
	compiled, err := regexp.Compile(source)
	if err != nil {
		return nil
	}
	return compiled
}

// matches evaluates a pattern of case or [[ ]].
func (s *shell) matches(subject word, node *syntax.Word) truth {
	glob := s.expandPattern(node)
	if glob.text == "*" && glob.isConstant() {
		return yes
	}
	if !subject.isConstant() || !glob.isConstant() {
		return equal(subject, glob)
	}
	compiled := s.compile(glob)
	dependsOnLocale := !isASCII(subject.text) && strings.ContainsAny(glob.text, "?[")
	if compiled == nil || dependsOnLocale {
		return maybe
	}
	s.spend(len(subject.text) * len(glob.text))
	return truthOf(compiled.MatchString(subject.text))
}

// trim follows ${NAME#pattern} and its forms with ##, % and %%.
func (s *shell) trim(value word, e *syntax.Expansion) (trimmed word, known bool) {
	glob := s.expandPattern(e.Word)
	compiled := s.compile(glob)
	if compiled == nil || !isASCII(value.text) || len(value.text) > maxMatched {
		return word{}, false
	}
	value.assumed = value.assumed || glob.assumed
	fromStart := e.Op == syntax.RemSmallPrefix || e.Op == syntax.RemLargePrefix
	cutsLate := e.Op == syntax.RemLargePrefix || e.Op == syntax.RemSmallSuffix
	for cut := range len(value.text) + 1 {
		if cutsLate {
			cut = len(value.text) - cut
		}
		kept := value.text[:cut]
		removed := value.text[cut:]
		if fromStart {
			kept, removed = removed, kept
		}
		s.spend(len(removed))
		if compiled.MatchString(removed) {
			value.text = kept
			break
		}
	}
	return value, true
}

// isASCII reports whether a text is known, and has the same characters in every locale.
func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
}

// fileNames follows a word that bash replaces by the names of the files that match it. Those are unknown. But User:* is assumed
// to match no file, and so is orders-* unless it is an item of a list.
func (s *shell) fileNames(w word, inList bool) word {
	certainStart := strings.TrimLeftFunc(w.text, isMarker) // an unknown piece may be empty
	matchesMuch := strings.IndexAny(certainStart, "*?") == 0 || strings.Contains(w.text, "/")
	listsFiles := inList && !strings.Contains(w.text, ":")
	mayVanish := s.options["nullglob"].or(s.options["failglob"]) != no
	if matchesMuch || listsFiles || mayVanish {
		return unknownList(show(w.text) + " (file names, without quotes)")[0]
	}
	w.assumed = true
	return w
}
