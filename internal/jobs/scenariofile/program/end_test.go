package program

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestOnlyTheRunnersSIGTERMIsANormalStop(t *testing.T) {
	for name, c := range map[string]struct {
		status   string
		ending   Ending
		expected int
		want     bool
	}{
		"signal":                {terminated, Ending{signalled: true}, 0, true},
		"JVM":                   {terminatedExit, Ending{signalled: true}, 0, true},
		"JVM, expected":         {terminatedExit, Ending{signalled: true}, 143, true},
		"signal, 3 expected":    {terminated, Ending{signalled: true}, 3, false},
		"signal from elsewhere": {terminated, Ending{}, 0, false},
		"143 by itself":         {terminatedExit, Ending{}, 0, false},
		"another signal":        {"signal: killed", Ending{signalled: true}, 0, false},
		"0, 3 expected":         {cleanExit, Ending{}, 3, false},
		"failing child":         {terminated, Ending{signalled: true, children: []string{cleanExit, "exit status 3"}}, 0, false},
		"child, expected":       {terminated, Ending{signalled: true, children: []string{cleanExit, "exit status 3"}}, 3, true},
		"children that differ":  {terminated, Ending{signalled: true, children: []string{"exit status 3", "exit status 1"}}, 3, false},
		"late":                  {cleanExit, Ending{late: true}, 0, false},
	} {
		if text, got := c.ending.observed(&Program{status: c.status}, c.expected); got != c.want {
			t.Errorf("%s: observed = %q, %v, want %v", name, text, got, c.want)
		}
	}
}

func TestOutputIsMatchedByWholeLinesOfTheLatestStart(t *testing.T) {
	const earlier = "earlier\n"
	log := Log{filepath.Join(t.TempDir(), "log"), int64(len(earlier))}
	if err := os.WriteFile(log.Path, []byte(earlier+"one\r\na"+strings.Repeat("x", 1<<20)+"z\n\xff\x1b]\nlast"), 0o600); err != nil {
		t.Fatal(err)
	}
	for pattern, want := range map[string]int{"earlier": 0, "^one$": 1, "^ax+z$": 2, "^x": 0, "^last$": 4} {
		if got, err := log.find(t.Context(), regexp.MustCompile(pattern), func(int64) {}); got != want || err != nil {
			t.Errorf("find(%s) = %d, %v, want %d", pattern, got, err, want)
		}
	}
	if tail := log.Tail(); len(tail) > 5000 || !strings.HasSuffix(tail, "z\n| \ufffd\ufffd]\n| last") {
		t.Errorf("tail has %d bytes and ends in %q, want the last lines without control characters", len(tail), tail[len(tail)-20:])
	}
}

func TestAnUncheckedStatusIsNamedAsOne(t *testing.T) {
	p := &Program{status: "exit status 2"}
	checks, err := p.Judge(t.Context(), "await", &topology.Exit{AnyStatus: true}, &Ending{}, nil)
	if err != nil || checks[0].Observed != "exit status 2" {
		t.Errorf("Judge = %+v, %v, want exit status 2", checks, err)
	}
}
