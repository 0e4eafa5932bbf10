package javaprops_test

import (
	"encoding/json"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
)

func TestFilesAreReadAsJavaReadsThem(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("testdata/properties.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Text       string
		Properties map[string]string // nil where Java refuses the text
	}
	if err := json.Unmarshal(raw, &cases); err != nil || len(cases) < 1000 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}
	for _, c := range cases {
		var latin1 []byte
		for _, r := range c.Text {
			latin1 = append(latin1, byte(r))
		}
		f, err := javaprops.Parse("f", latin1)
		switch {
		case (err != nil) != (c.Properties == nil):
			t.Errorf("%q: error %v, Java reads %q", c.Text, err, c.Properties)
		case err == nil && !maps.Equal(f.Map(), c.Properties):
			t.Errorf("%q: read %q, Java reads %q", c.Text, f.Map(), c.Properties)
		}
	}
}

func parse(t *testing.T, text string) *javaprops.File {
	t.Helper()
	f, err := javaprops.Parse("f", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestWhereReturnsTheFirstLineOfTheEffectiveEntry(t *testing.T) {
	t.Parallel()
	f := parse(t, "# comment\r\na=1\rb=x\\\r\n  y\n\nc=3\na=2\n")
	for key, want := range map[string]string{"a": "f:7", "b": "f:3", "c": "f:6", "absent": "f"} {
		if got := f.Where(key); got != want {
			t.Errorf("Where(%s) = %s, want %s", key, got, want)
		}
	}
}

func TestWarningsNameTheLineAndNeverTheValue(t *testing.T) {
	t.Parallel()
	//nolint:dupword // the inputs repeat keys on purpose
	for text, want := range map[string]string{
		"\ufeffa.b=hunter2":            "f:1: the file begins with a UTF-8 byte order mark",
		"x=1\na.b=hunter2ü":            "f:2: a.b: the text looks like UTF-8",
		"x=1\nhunter2ü":                "f:2: the text looks like UTF-8",
		"a.b=hunter2\na.b=hunter2":     "f:2: a.b: given before at f:1",
		"a.b=\xfc\\u00fc\n# ü":         "",
		"=====\n-----\n=====\n-----\n": "",
		"hunter2\nhunter2":             "",
	} {
		warnings := parse(t, text).Warnings
		got := strings.Join(warnings, "\n")
		if len(warnings) != min(len(want), 1) || !strings.HasPrefix(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%q: warnings %q, want %q", text, warnings, want)
		}
	}
}

func TestUnreadableContentIsRefusedWithItsCause(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"\xff\xfea\x00=\x00":    "f: the file is encoded in UTF-16",
		"\xfe\xff\x00a\x00=":    "f: the file is encoded in UTF-16",
		"a\x00=\x001\x00":       "f: the file is encoded in UTF-16",
		"\x00a\x00=\x001":       "f: the file is encoded in UTF-16",
		"a=1\nb=\x00\x00":       "f:2: a NUL byte",
		"a=1\nb=C:\\users\\bob": `f:2: malformed \uxxxx escape`,
	} {
		if _, err := javaprops.Parse("f", []byte(text)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", text, err, want)
		}
	}
}

func TestAnEndlessFileIsRefused(t *testing.T) {
	t.Parallel()
	if _, err := javaprops.Load("/dev/zero"); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("Load = %v, want too large", err)
	}
}

func TestTrimKeepsTheLastByteOfUTF8(t *testing.T) {
	t.Parallel()
	if got := javaprops.Trim(parse(t, "a=à \t").Map()["a"]); got != "Ã\u00a0" {
		t.Errorf("Trim = %q", got)
	}
}

// Whatever is read is read again from what Format writes.
func FuzzFormat(f *testing.F) {
	f.Add("a\\ b\\=\\:=\\  x \\\\\n\\#c=\\ud83d\\ude00\xe9\\n\\t\\r\\f\\u0000\n=v\n\\!=")
	f.Add("a=b\\")
	f.Fuzz(func(t *testing.T, text string) {
		file, err := javaprops.Parse("f", []byte(text))
		if err != nil {
			return
		}
		written := javaprops.Format(file.Map())
		if again := parse(t, string(written)); !maps.Equal(again.Map(), file.Map()) || len(again.Warnings) > 0 {
			t.Errorf("%q is read as %q with %q, want %q", written, again.Map(), again.Warnings, file.Map())
		}
	})
}
