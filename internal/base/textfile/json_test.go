package textfile

import (
	"encoding/json/v2"
	"errors"
	"strings"
	"testing"
	"time"
)

// entry has the kinds of fields that encoding/json/v2 reads differently by default.
type entry struct {
	Password string        `json:"password"`
	Ports    []uint16      `json:"ports"`
	Wait     time.Duration `json:"wait_nanos"`
	ID       [2]byte       `json:"id"`
	Since    time.Time     `json:"since"`
}

// mistakeOf decodes a text that has a mistake.
func mistakeOf(t *testing.T, text string, into any) (line int, mistake error) {
	t.Helper()
	err := json.Unmarshal([]byte(text), into, JSONOptions(), json.RejectUnknownMembers(true))
	if err == nil {
		t.Fatalf("Unmarshal(%q) = nil, want an error", text)
	}
	offset, mistake := JSONMistake([]byte(text), err)
	return LineAt([]byte(text), offset), mistake
}

func TestJSONIsReadAsEncodingJSONReadsIt(t *testing.T) {
	t.Parallel()
	const text = `{"PassWord": "a\ud800", "ports": null, "wait_nanos": 1000, "waitnanos": 5, "id": [1, 2]}`
	var got entry
	err := json.Unmarshal([]byte(text), &got, JSONOptions())
	if err != nil || got.Password != "a\ufffd" || got.Ports != nil || got.Wait != time.Microsecond || got.ID != [2]byte{1, 2} {
		t.Errorf("Unmarshal(%s) = %+v, %v, want each value", text, got, err)
	}
}

func TestARefusedKeyOrValueIsNamedWithItsLine(t *testing.T) {
	t.Parallel()
	for member, want := range map[string]string{
		`"wait_nanos": 2`:     `the key "wait_nanos" is repeated`,
		`"Wait_Nanos": 2`:     `the key "Wait_Nanos" is repeated`,
		`"pasword": "a"`:      `unknown field "pasword"`,
		`"password": 1234`:    `"password" has an invalid value (number instead of a string)`,
		`"ports": [1, 65536]`: `"ports" has an invalid value (number 65536)`,
		`"ports": "secret"`:   `"ports" has an invalid value (string)`,
		`"ports": [true]`:     `"ports" has an invalid value (boolean)`,
		`"since": "today"`:    `"since" has an invalid value (string instead of a time such as 2026-01-02T15:04:05Z)`,
		`"ports": {}`:         `"ports" has an invalid value (object)`,
	} {
		if line, err := mistakeOf(t, "{\"wait_nanos\": 1,\n"+member+"\n}", new(entry)); line != 2 || err.Error() != want {
			t.Errorf("with %s: line %d, %v, want line 2, %s", member, line, err, want)
		}
	}
}

func TestAJSONMistakeIsFoundOnItsLine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		"{\"a\":4,\n\"b\":[]}\n\n\n}\n":        5,
		"{\"a\":4,\n\"b\":\"c,\n\"d\":[]}\n":   2,
		"{\"a\":[\n1,\nx\n]}":                  3,
		"{\"a\":1,\"c\":2,\n\"b\" 1}":          2,
		"{\n\"password\":\"ab\\users42\"\n}\n": 2,
	} {
		got, err := mistakeOf(t, text, new(any))
		if got != want || errors.Is(err, ErrJSONCutOff) {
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
		text := whole[:end]
		want := 1 + strings.Count(strings.TrimSpace(whole[:end]), "\n")
		if got, err := mistakeOf(t, text, new(any)); !errors.Is(err, ErrJSONCutOff) || got != want {
			t.Errorf("JSONMistake(%q) = line %d, %v, want it cut off on line %d", text, got, err, want)
		}
	}
}
