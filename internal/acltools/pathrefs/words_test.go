package pathrefs

import (
	"slices"
	"strings"
	"testing"
)

func TestEncodedDataIsNoPath(t *testing.T) {
	text := "source ../lib/vars.sh\necho " + strings.Repeat("QUJD/", 200_000)
	if got, want := wordsOf(text), []string{"../lib/vars.sh", "echo", "source"}; !slices.Equal(got, want) {
		t.Errorf("wordsOf = %.40q, want %q", got, want)
	}
}
