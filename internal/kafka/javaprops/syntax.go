package javaprops

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
)

// blanks are the white space within a line.
const blanks = " \t\f"

// logicalLine is a line joined with its continuation lines.
type logicalLine struct {
	number int // the line number at which it starts, counted from 1
	text   []byte
	breaks []int // the offsets in text at which the continuation lines begin
}

// logicalLines splits content as Java's Properties.LineReader does, without comments and blank lines.
func logicalLines(content []byte) []logicalLine {
	var lines []logicalLine
	var current logicalLine
	for number := 1; len(content) > 0; number++ {
		text, rest, atEnd := cutLine(content)
		content = rest
		text = bytes.TrimLeft(text, blanks)
		if len(current.text) == 0 {
			if len(text) == 0 || text[0] == '#' || text[0] == '!' {
				continue
			}
			current.number = number
		}
		continues := (len(text)-len(bytes.TrimRight(text, `\`)))%2 == 1
		if continues {
			text = text[:len(text)-1]
		}
		if len(current.text) > 0 {
			current.breaks = append(current.breaks, len(current.text))
		}
		current.text = append(current.text, text...)
		if !continues || atEnd {
			lines, current = append(lines, current), logicalLine{}
		}
	}
	if len(current.text) > 0 {
		lines = append(lines, current)
	}
	return lines
}

// valueLines returns [Entry.Lines] for the value that ends the text.
func (l logicalLine) valueLines(rawValue []byte) string {
	if len(l.breaks) == 0 {
		return ""
	}
	var lines []string
	start := len(l.text) - len(rawValue)
	for _, end := range append(l.breaks, len(l.text)) {
		if end < start {
			continue
		}
		if line, ok := unescape(l.text[start:end]); ok { // otherwise the break is inside a \uXXXX
			lines = append(lines, line)
			start = end
		}
	}
	return strings.Join(lines, "\n")
}

// cutLine takes one line, ended by LF, CR or CRLF, off content. atEnd tells that at most one byte follows the line's text.
func cutLine(content []byte) (text, rest []byte, atEnd bool) {
	end := bytes.IndexAny(content, "\r\n")
	if end < 0 {
		return content, nil, true
	}
	rest = content[end+1:]
	atEnd = len(rest) == 0
	if content[end] == '\r' {
		rest = bytes.TrimPrefix(rest, []byte("\n"))
	}
	return content[:end], rest, atEnd
}

// splitEntry splits a logical line at the first unescaped '=', ':' or blank.
func splitEntry(line []byte) (key, value []byte) {
	end := 0
	for end < len(line) && strings.IndexByte("=:"+blanks, line[end]) < 0 {
		if line[end] == '\\' {
			end++ // a logical line never ends in an unpaired backslash
		}
		end++
	}
	value = bytes.TrimLeft(line[end:], blanks)
	if len(value) > 0 && (value[0] == '=' || value[0] == ':') {
		value = bytes.TrimLeft(value[1:], blanks)
	}
	return line[:end], value
}

// unescape decodes ISO 8859-1 and escapes. ok is false for a malformed \uXXXX.
func unescape(raw []byte) (text string, ok bool) {
	units := make([]uint16, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		unit := uint16(raw[i])
		if unit == '\\' {
			i++
			unit = uint16(raw[i])
			if at := strings.IndexByte("trnf", raw[i]); at >= 0 {
				unit = uint16("\t\r\n\f"[at])
			} else if unit == 'u' {
				digits := string(raw[i+1 : min(i+5, len(raw))])
				n, err := strconv.ParseUint(digits, 16, 16)
				if err != nil || len(digits) < 4 {
					return "", false
				}
				unit, i = uint16(n), i+4
			}
		}
		units = append(units, unit)
	}
	return string(utf16.Decode(units)), true
}
