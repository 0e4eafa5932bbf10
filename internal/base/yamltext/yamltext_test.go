package yamltext

import (
	"encoding/json"
	"strings"
	"testing"
)

// asJSON returns the documents of a text as JSON, separated by spaces.
func asJSON(t *testing.T, text string) (string, *Error) {
	t.Helper()
	var all []string
	for document, mistake := range Documents([]byte(text)) {
		if mistake != nil {
			return "", mistake
		}
		var value any
		if err := document.Decode(&value); err != nil {
			return "", NewError(nil, err)
		}
		encoded, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(encoded))
	}
	return strings.Join(all, " "), nil
}

func TestFormsOfOtherToolsKeepTheirValues(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"[kubectl, apply, -f, -]":                       `["kubectl","apply","-f","-"]`,
		"# é😀\r\na: [-, é, -]\r\n":                      `{"a":["-","é","-"]}`,
		"a: \"b\"# note\nc: [d]# note\ne: |# note\n  f": `{"a":"b","c":["d"],"e":"f"}`,
		`["it\'s", "\\'", '\', a#b]`:                    `["it's","\\'","\\","a#b"]`,
		"a: 1\n---\nb: 2\n---\n[-]\n---\nc: [-]":        `{"a":1} {"b":2} ["-"] {"c":["-"]}`,
		"a: &x [1]\n---\nb: *x":                         `{"a":[1]} {"b":[1]}`,
		"a: ! '*'\nb: ! c":                              `{"a":"*","b":"c"}`,
		"[cat, <<, EOF]":                                `["cat","\u003c\u003c","EOF"]`,
		`[2001:db8::, {a: }, b: c, "d":]`:               `["2001:db8::",{"a":null},{"b":"c"},{"d":null}]`,
		"- a:\n":                                        `[{"a":null}]`,
		"a: &x {b: 1, c: 1}\nd: {c: 2, <<: *x}":         `{"a":{"b":1,"c":1},"d":{"b":1,"c":2}}`,
		"[010, 0o10, 0x10, 1_000, yes, true]":           `[8,8,16,1000,"yes",true]`,
	} {
		if got, err := asJSON(t, text); got != want || err != nil {
			t.Errorf("Documents(%q) = %s, %v, want %s", text, got, err, want)
		}
	}
}

func TestAnErrorNamesTheDamagedLine(t *testing.T) {
	t.Parallel()
	const above, below = "# é\nspec:\n  kind: a\n", "\n  type: b\n  more:\n    c: d\n"
	for _, damaged := range []string{
		`  name: "ann`,
		`  name: 'ann`,
		`  name: [ann`,
		`  name: {ann: 1`,
		`  name ann`,
		"  groups\n\n    # note\n    billing: read",
		`    name: ann`,
		` name: ann`,
		"\tname: ann",
		`  name: a: b`,
		"  name: a\x01",
		`  name: "a\qb"`,
		`  name: @ann`,
		`  name: *s3cret!`,
		`  kind: twice`,
		`<<<<<<< HEAD`,
	} {
		if _, err := asJSON(t, above+damaged+below); err == nil || err.Line != 4 || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("with %q: error = %v, want line 4 and no password", damaged, err)
		}
	}
}

func TestAnInvisibleCharacterIsExplainedAtItsLine(t *testing.T) {
	t.Parallel()
	const above, below = "# \u00a0\nspec:\n  kind: a\n", "\n  type: b\n"
	for damaged, want := range map[string]string{
		"\tname: ann":           ReasonTab,
		"  more:\n\tname: ann":  ReasonTab,
		"\u00a0\u00a0name: ann": ReasonNoBreakSpace,
		"  \u00a0name: ann":     ReasonNoBreakSpace,
		"  name:\u00a0ann":      ReasonNoBreakSpace,
		"  # caf\xe9":           "save the file as UTF-8",
	} {
		line := 4 + strings.Count(damaged, "\n")
		if _, err := asJSON(t, above+damaged+below); err == nil || err.Line != line || !strings.Contains(err.Reason, want) {
			t.Errorf("with %q: error = %v, want line %d and %q", damaged, err, line, want)
		}
	}
	if _, err := asJSON(t, above+"  note: a\u00a0b:\u00a0c\td\n  text: |\n    \u00a0e: f"+below); err != nil {
		t.Errorf("inside of values: %v, want no error", err)
	}
}

func TestRewritesAreLimited(t *testing.T) {
	t.Parallel()
	if _, err := asJSON(t, strings.Repeat("- [-]\n", 100)); err != nil {
		t.Errorf("100 rewrites: %v, want no error", err)
	}
	if _, err := asJSON(t, strings.Repeat("- [-]\n", 101)); err == nil || err.Line != 101 {
		t.Errorf("101 rewrites: %v, want an error on line 101", err)
	}
}

func FuzzDocuments(f *testing.F) {
	for _, seed := range []string{"a: [-, b:]# c\n---\n\"\\'\"", "a: b\nc\n  d: e", "a: &x [*x]\n\x01"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for document, err := range Documents(text) {
			if (document == nil) == (err == nil) || err != nil && err.Line < 1 {
				t.Errorf("Documents(%q) yields %v, %v, want a document or an error with a line", text, document, err)
			}
		}
	})
}
