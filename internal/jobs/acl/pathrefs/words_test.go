package pathrefs

import (
	"slices"
	"strings"
	"testing"
)

func TestEncodedDataIsNoPath(t *testing.T) {
	text := "source ../lib/vars.sh\necho " + strings.Repeat("QUJD/", 200_000)
	if got, want := wordsOf([]byte(text)), []string{"../lib/vars.sh", "echo", "source"}; !slices.Equal(got, want) {
		t.Errorf("wordsOf = %.40q, want %q", got, want)
	}
}

func TestTheDefaultOfAVariableIsPartOfItsPath(t *testing.T) {
	for text, want := range map[string]string{
		"bash ${S-../acls.sh}":              "../acls.sh",
		"bash ${S+ops.sh}":                  "ops.sh",
		"- ./${D:-..}/acls.sh:/acls.sh":     "./../acls.sh",
		`bash ${D:="../ops"}/acls.sh`:       "../ops/acls.sh",
		"bash ${A:-${B:-${C:-..}}}/acls.sh": "../acls.sh",
		"bash ${D-../${STAGE}}/acls.sh":     "../*/acls.sh",
		"bash ../${STAGE:-dev}/acls.sh":     "../*/acls.sh",
	} {
		if got := wordsOf([]byte(text)); !slices.Contains(got, want) {
			t.Errorf("wordsOf(%q) = %q, want %q among them", text, got, want)
		}
	}
}
