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
		out = fmt.Appendf(out, "%s=%s\n", escape(key, " =:#!"), EscapeValue(properties[key]))
	}
	return out
}

// EscapeValue writes one value as [Format] does.
func EscapeValue(value string) string {
	if strings.HasPrefix(value, " ") {
		return `\` + escape(value, "")
	}
	return escape(value, "")
}

// escape writes text in ASCII, with a backslash before each of the special characters.
func escape(text, special string) string {
	var out []byte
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
	return string(out)
}
