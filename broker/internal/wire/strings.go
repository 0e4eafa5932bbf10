package wire

import (
	"errors"
	"math"
	"reflect"
	"strings"
)

// MaxStringLength is the maximum length of a string in bytes. Kafka and kmsg enforce it in flexible versions too.
const MaxStringLength = math.MaxInt16

// ErrLongString means that a message cannot be sent or accepted, because a string exceeds [MaxStringLength].
var ErrLongString = errors.New("a string has more than 32767 bytes")

// Shorten returns text if it fits into a string of the protocol. Otherwise it replaces the middle with an ellipsis,
// because an error message has its reason before or after the value that it quotes.
func Shorten(text string) string {
	if len(text) <= MaxStringLength {
		return text
	}
	const ellipsis = "…"
	const half = (MaxStringLength - len(ellipsis)) / 2
	return strings.ToValidUTF8(text[:half]+ellipsis+text[len(text)-half:], "") // the cuts may split characters
}

// ShortenList returns a comma-separated list if it fits into a string of the protocol. Otherwise it removes spaces and
// repeated entries, and then as many of the last entries as it must.
func ShortenList(list string) string {
	if len(list) <= MaxStringLength {
		return list
	}
	var kept []string
	seen := map[string]bool{}
	length := -1 // the first entry has no comma
	for entry := range strings.SplitSeq(list, ",") {
		entry = strings.TrimSpace(entry)
		if seen[entry] {
			continue
		}
		seen[entry] = true
		length += 1 + len(entry)
		if length > MaxStringLength {
			break
		}
		kept = append(kept, entry)
	}
	return strings.Join(kept, ",")
}

// HasLongString reports whether a message contains a string of more than [MaxStringLength] bytes, at any depth.
func HasLongString(message any) bool {
	found := false
	visitLongStrings(reflect.ValueOf(message), fieldOf{}, func(string, reflect.Value) { found = true })
	return found
}

// ShortenStrings applies [Shorten] to all strings of a message, and reports whether that changed any.
func ShortenStrings(message any) (changed bool) {
	visitLongStrings(reflect.ValueOf(message), fieldOf{}, func(_ string, field reflect.Value) {
		shortenField(field)
		changed = true
	})
	return changed
}

// fitResponse shortens the error messages of a response that are too long, and replaces such config values with null:
// a client might write a shortened value back. Other strings identify something, so they stay as they are.
func fitResponse(response any) {
	visitLongStrings(reflect.ValueOf(response), fieldOf{}, func(name string, field reflect.Value) {
		switch name {
		case "ErrorMessage":
			shortenField(field)
		case "Value":
			field.SetZero()
		}
	})
}

// shortenField shortens a string or a *string. It does not write through the pointer, whose target may be shared.
func shortenField(field reflect.Value) {
	if field.Kind() == reflect.Pointer {
		field.Set(reflect.ValueOf(new(Shorten(field.Elem().String()))))
		return
	}
	field.SetString(Shorten(field.String()))
}

// fieldOf identifies a field of a struct type. Looking up its name is slow, so that is left until the name is needed.
type fieldOf struct {
	owner reflect.Type
	index int
}

// visitLongStrings calls visit for each exported string or *string in v that is too long, with the name of its field.
func visitLongStrings(v reflect.Value, field fieldOf, visit func(name string, field reflect.Value)) {
	if !v.CanInterface() { // an unexported field
		return
	}
	switch target := reflect.Indirect(v); target.Kind() {
	case reflect.String:
		if target.Len() > MaxStringLength {
			visit(field.owner.Field(field.index).Name, v)
		}
	case reflect.Struct:
		for i := range target.NumField() {
			visitLongStrings(target.Field(i), fieldOf{target.Type(), i}, visit)
		}
	case reflect.Slice:
		switch target.Type().Elem().Kind() {
		case reflect.String, reflect.Struct, reflect.Pointer:
			for i := range target.Len() {
				visitLongStrings(target.Index(i), field, visit)
			}
		default: // numbers and bytes contain no strings
		}
	default:
	}
}
