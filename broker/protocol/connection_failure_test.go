package protocol

import (
	"strings"
	"testing"
)

func TestALongNameIsTruncated(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"short":                           "short",
		strings.Repeat("a", 256):          strings.Repeat("a", 256),
		"a" + strings.Repeat("ä", 20_000): "a" + strings.Repeat("ä", 127) + "…",
	} {
		if got := Truncate(text); got != want {
			t.Errorf("Truncate(%.10q) = %q, want %q", text, got, want)
		}
	}
}

// A reader that predates the field sees one unknown tag, and a writer that predates it sends none.
func TestAFailureIsATaggedField(t *testing.T) {
	t.Parallel()
	before := appendTo(nil, new(DescribeClosedConnectionsResponseConnection).fields)
	row := DescribeClosedConnectionsResponseConnection{Failure: &ConnectionFailure{Cause: "c", ClaimedName: "n"}}
	want := string(before[:len(before)-1]) + "\x01\x00\x07" + "\x02c\x01\x01\x02n\x00"
	if got := appendTo(nil, row.fields); string(got) != want {
		t.Errorf("row with a failure = %q, want %q", got, want)
	}
	if err := readFrom(before, row.fields); err != nil || row.Failure != nil {
		t.Errorf("row without the tag = %+v, %v, want no failure", row.Failure, err)
	}
}
