package scenariofile

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestOnlyTheRunnersSIGTERMIsANormalStop(t *testing.T) {
	for name, c := range map[string]struct {
		status   string
		ending   ending
		expected int
		want     bool
	}{
		"signal":                {terminated, ending{signalled: true}, 0, true},
		"JVM":                   {terminatedExit, ending{signalled: true}, 0, true},
		"JVM, expected":         {terminatedExit, ending{signalled: true}, 143, true},
		"signal, 3 expected":    {terminated, ending{signalled: true}, 3, false},
		"signal from elsewhere": {terminated, ending{}, 0, false},
		"143 by itself":         {terminatedExit, ending{}, 0, false},
		"another signal":        {"signal: killed", ending{signalled: true}, 0, false},
		"0, 3 expected":         {cleanExit, ending{}, 3, false},
		"failing child":         {terminated, ending{signalled: true, children: []string{cleanExit, "exit status 3"}}, 0, false},
		"child, expected":       {terminated, ending{signalled: true, children: []string{cleanExit, "exit status 3"}}, 3, true},
		"children that differ":  {terminated, ending{signalled: true, children: []string{"exit status 3", "exit status 1"}}, 3, false},
		"late":                  {cleanExit, ending{late: true}, 0, false},
	} {
		if text, got := c.ending.observed(&program{status: c.status}, c.expected); got != c.want {
			t.Errorf("%s: observed = %q, %v, want %v", name, text, got, c.want)
		}
	}
}

func TestOutputIsMatchedByWholeLinesOfTheLatestStart(t *testing.T) {
	const earlier = "earlier\n"
	log := programLog{filepath.Join(t.TempDir(), "log"), int64(len(earlier))}
	if err := os.WriteFile(log.path, []byte(earlier+"one\r\na"+strings.Repeat("x", 1<<20)+"z\n\xff\x1b]\nlast"), 0o600); err != nil {
		t.Fatal(err)
	}
	for pattern, want := range map[string]int{"earlier": 0, "^one$": 1, "^ax+z$": 2, "^x": 0, "^last$": 4} {
		if got, err := log.find(t.Context(), regexp.MustCompile(pattern), func(int64) {}); got != want || err != nil {
			t.Errorf("find(%s) = %d, %v, want %d", pattern, got, err, want)
		}
	}
	if tail := log.tail(); len(tail) > 5000 || !strings.HasSuffix(tail, "z\n| \ufffd\ufffd]\n| last") {
		t.Errorf("tail has %d bytes and ends in %q, want the last lines without control characters", len(tail), tail[len(tail)-20:])
	}
}
