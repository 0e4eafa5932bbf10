package program

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestACappedLogKeepsItsLastLinesAndMatchesThoseThatItDropped(t *testing.T) {
	const lines = 20_000
	filler, long := strings.Repeat(strings.Repeat("x", 999)+"\n", lines), "a"+strings.Repeat("x", logLimit+logKept)+"z\n"
	for name, c := range map[string]struct {
		text, pattern string
		line          int
		unknown       bool
	}{
		"dropped line":       {"one\ntwo\r\n" + filler, "^two$", 2, false},
		"last line":          {filler, "^last$", lines + 1, false},
		"no part of a line":  {filler, "^x{1,3}$", 0, false},
		"rest of a cut line": {long, "^xx", 0, true},
		"after a cut line":   {long, "^last$", 2, false},
	} {
		path, pattern := filepath.Join(t.TempDir(), "log"), regexp.MustCompile(c.pattern)
		log, out, err := newCappedLog(path, pattern)
		if err == nil {
			_, err = out[stdout].WriteString(c.text + "last")
		}
		if err != nil {
			t.Fatal(err)
		}
		if line, err := log.find(t.Context(), pattern, nil); line != c.line || (err != nil) != c.unknown {
			t.Errorf("%s: find = %d, %v, want %d, and an error: %v", name, line, err, c.line, c.unknown)
		}
		if text, _ := os.ReadFile(path); len(text) > logLimit || !strings.HasSuffix(log.Tail(), "\n| last") {
			t.Errorf("%s: the log has %d bytes and ends in %q, want at most %d and the last line", name, len(text), log.Tail(), logLimit)
		}
		_ = out[stdout].Close()
		_ = out[stderr].Close()
	}
}
