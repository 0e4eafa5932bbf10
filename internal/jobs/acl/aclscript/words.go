package aclscript

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// word is an expanded word, or the value of a variable.
type word struct {
	text    string // may have unknown pieces
	assumed bool   // it rests on an assumption, such as a default, and so decides no condition
	spreads bool   // it is unknown and stands for any number of words, as $NAME without quotes does
	line    int    // where the script has it; only set for the words of a running command
}

func unknownWord(shown string) word { return word{text: Unknown(shown)} }

func unknownList(shown string) []word { return []word{{text: Unknown(shown), spreads: true}} }

func scriptName() word { return unknownWord("$0") }

func (w word) isConstant() bool { return !w.assumed && !isUnknown(w.text) }

func (w word) isEmpty() truth {
	if !w.isConstant() {
		return maybe
	}
	return truthOf(w.text == "")
}

// decimal leaves out 010, which is octal in some places.
var decimal = regexp.MustCompile(`^(0|-?[1-9]\d{0,8})$`)

// number returns the value of a constant integer, or else 0.
func (w word) number() (n int, known bool) {
	if w.assumed || !decimal.MatchString(w.text) {
		return 0, false
	}
	n, err := strconv.Atoi(w.text)
	return n, err == nil
}

func hasKnownLength(list []word) bool {
	return !slices.ContainsFunc(list, func(w word) bool { return w.spreads })
}

func anyAssumed(list []word) bool {
	return slices.ContainsFunc(list, func(w word) bool { return w.assumed })
}

// dropFirst returns a list without its first n words, if it is known which those are.
func dropFirst(list []word, n int) (rest []word, known bool) {
	n = min(n, len(list))
	return list[n:], hasKnownLength(list[:n])
}

func texts(list []word) []string {
	all := make([]string, len(list))
	for i, w := range list {
		all[i] = w.text
	}
	return all
}

func joinWords(list []word, separator string) word {
	return word{text: strings.Join(texts(list), separator), assumed: anyAssumed(list)}
}
