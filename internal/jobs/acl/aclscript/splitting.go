package aclscript

import "strings"

// separators returns the characters of IFS.
func (s *shell) separators() (ifs string, known bool) {
	v := s.variable("IFS")
	if len(v.values) == 0 {
		return defaultIFS, true
	}
	return v.values[0].text, isASCII(v.values[0].text)
}

// split divides the pieces of one word into fields, at the characters of IFS.
func (s *shell) split(pieces []piece) [][]piece {
	ifs, known := s.separators()
	sp := splitter{ifs: ifs}
	for _, p := range pieces {
		if p.startsWord {
			sp.endField()
		}
		switch {
		case !p.splits:
			sp.add(p)
		case known:
			s.spend(stepWork * countAny(p.text, ifs))
			sp.addSplit(p)
		default:
			sp.add(piece{word: unknownList("$IFS")[0]})
		}
	}
	sp.endField()
	return sp.fields
}

func countAny(text, characters string) (n int) {
	for _, c := range characters {
		n += strings.Count(text, string(c))
	}
	return n
}

type splitter struct {
	ifs        string
	fields     [][]piece
	current    []piece
	afterSpace bool // white space ended the last field, so a separator such as a comma still belongs to that field
}

func (sp *splitter) add(p piece) {
	if p.text != "" || p.quoted {
		sp.current = append(sp.current, p)
		sp.afterSpace = false
	}
}

func (sp *splitter) endField() {
	if len(sp.current) > 0 {
		sp.fields = append(sp.fields, sp.current)
		sp.current = nil
	}
}

func (sp *splitter) addSplit(p piece) {
	for {
		at := strings.IndexAny(p.text, sp.ifs)
		if at < 0 {
			sp.add(p)
			return
		}
		head := p
		head.text = p.text[:at]
		sp.add(head)
		if isSpace(rune(p.text[at])) {
			sp.afterSpace = sp.afterSpace || len(sp.current) > 0
		} else {
			if len(sp.current) == 0 && !sp.afterSpace {
				sp.current = []piece{head} // the empty field of a,,b
			}
			sp.afterSpace = false
		}
		sp.endField()
		p.text = p.text[at+1:]
	}
}

func isSpace(r rune) bool { return strings.ContainsRune(defaultIFS, r) }
