package jvmlog

import (
	"slices"
	"testing"
)

func TestTheEndOfALogHasCausesButNoFramesOrRequests(t *testing.T) {
	const log = "first\nError: one\n\tat a.B.c(B.java:1)\n\nCaused by: two\r\n    at a.B.d(B.java:2)\n\t... 5 more\n" +
		"DEBUG Completed request: a password\nat last\n"
	if got, want := Tail(log, 3), []string{"Error: one", "Caused by: two", "at last"}; !slices.Equal(got, want) {
		t.Errorf("Tail = %q, want %q", got, want)
	}
}
