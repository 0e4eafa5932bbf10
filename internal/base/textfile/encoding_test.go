package textfile

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func inUTF16(t *testing.T, order unicode.Endianness, text string) string {
	t.Helper()
	saved, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return saved
}

func TestTextIsTheSameInEveryEncoding(t *testing.T) {
	half := strings.Repeat("grüß 🙂 日本語 a\ufeffb\n", 1000) // longer than the decoder's buffers
	want := half + half
	for form, saved := range map[string]string{
		"UTF-8": want, "BOM": "\ufeff" + want, "two BOMs": "\ufeff\ufeff" + want, "joined": "\ufeff" + half + "\ufeff" + half,
		"UTF-16LE": inUTF16(t, unicode.LittleEndian, want), "UTF-16BE": inUTF16(t, unicode.BigEndian, want),
		"joined UTF-16": strings.Repeat(inUTF16(t, unicode.LittleEndian, half), 2),
	} {
		if got, err := Decode([]byte(saved)); err != nil || string(got) != want {
			t.Errorf("Decode(%s) = %.40q, %v, want %.40q", form, got, err, want)
		}
		if got := UTF8([]byte(saved)); string(got) != want {
			t.Errorf("UTF8(%s) = %.40q, want %.40q", form, got, want)
		}
	}
}

func TestTheFirstLineThatIsNotTextIsNamed(t *testing.T) {
	long := strings.Repeat("grüß\n", 10_000)
	for saved, want := range map[string]int{
		"\xfc": 1, "a\n\xfc\n\x00": 2, "a\n\x00\n\xfc": 2, "a\r\nb\r\n\xfc": 3, "a\rb\r\xfc": 3, "\ufeffa\n\xfc": 2, "a\nb\xc3": 2,
		"a\x00\n\x00": 1, long + "\xfc\n" + long: 10_001, inUTF16(t, unicode.LittleEndian, long+"\x00"): 10_001,
		"\xff\xfea\x00\n\x00b": 2, "\xff\xfea\x00\n\x00\x00\xd8b\x00": 2,
	} {
		if _, err := Decode([]byte(saved)); err == nil || err.Line != want {
			t.Errorf("Decode(%.40q) = %#v, want line %d", saved, err, want)
		}
	}
}

func TestAReplacementCharacterIsTextInUTF8(t *testing.T) {
	if got, err := Decode([]byte("a\ufffd")); err != nil || string(got) != "a\ufffd" {
		t.Errorf("Decode() = %q, %v, want the same text", got, err)
	}
}
