package javaprops

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"
)

// Format writes properties in ASCII, sorted by key, so that Java and [Parse] read the same keys and values back.
func Format(properties map[string]string) []byte {
	var out []byte
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		out = append(escape(out, key, " =:#!"), '=')
		value := properties[key]
		if strings.HasPrefix(value, " ") {
			out = append(out, '\\')
		}
		out = append(escape(out, value, ""), '\n')
	}
	return out
}

// escape appends text, with a backslash before each of the special characters.
func escape(out []byte, text, special string) []byte {
	for _, unit := range utf16.Encode([]rune(text)) {
		switch control := strings.IndexRune("\t\r\n\f", rune(unit)); {
		case control >= 0:
			out = append(out, '\\', "trnf"[control])
		case unit < ' ' || unit > '~':
			out = fmt.Appendf(out, `\u%04x`, unit)
		case unit == '\\' || strings.ContainsRune(special, rune(unit)):
			out = append(out, '\\', byte(unit))
		default:
			out = append(out, byte(unit))
		}
	}
	return out
}
