package texttable

import (
	"errors"
	"strings"
	"testing"
)

func TestAJSONMistakeIsFoundOnItsLine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		"{\"a\":4,\n\"b\":[]}\n\n\n}\n":        5,
		"{\"a\":4,\n\"b\":\"c,\n\"d\":[]}\n":   2,
		"{\"a\":[\n1,\nx\n]}":                  3,
		"{\"a\":1,\"a\":2,\n\"b\" 1}":          2,
		"{\n\"password\":\"ab\\users42\"\n}\n": 2,
	} {
		offset, err := JSONMistake([]byte(text))
		if got := LineAt([]byte(text), offset); got != want || errors.Is(err, ErrJSONCutOff) {
			t.Errorf("JSONMistake(%q) = line %d, %v, want invalid JSON on line %d", text, got, err, want)
		}
		if strings.Contains(err.Error(), "sers") {
			t.Errorf("JSONMistake(%q) = %v, want no part of the password", text, err)
		}
	}
}

func TestEveryPrefixOfAJSONValueIsCutOffOnItsLastLine(t *testing.T) {
	t.Parallel()
	const whole = "{\n\"a\": [\n{\"b\": -1.5e3},\n\"\\u00e9\",\ntrue\n],\n\"c\": null\n}"
	for end := range len(whole) {
		text := []byte(whole[:end])
		want := 1 + strings.Count(strings.TrimSpace(whole[:end]), "\n")
		if offset, err := JSONMistake(text); !errors.Is(err, ErrJSONCutOff) || LineAt(text, offset) != want {
			t.Errorf("JSONMistake(%q) = line %d, %v, want it cut off on line %d", text, LineAt(text, offset), err, want)
		}
	}
}
