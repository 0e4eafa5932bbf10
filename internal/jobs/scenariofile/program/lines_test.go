package program

import (
	"regexp"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestOnlyLinesThatBeginInTheStepAreNew(t *testing.T) {
	pattern := lineCheck(`ready$`, condition.Greater)
	for name, c := range map[string]struct {
		before  string
		during  []string
		matches bool
	}{
		"a new line":             {"", []string{"ready\n"}, true},
		"an old line":            {"ready\n", []string{"other\n"}, false},
		"the end of an old line": {"not ", []string{"ready\n"}, false},
		"after an old line":      {"not ", []string{"yet\nready\r\n"}, true},
		"in several writes":      {"", []string{"re", "ad", "y\nmore"}, true},
		"without its end":        {"", []string{"ready"}, false},
	} {
		var n newLines
		n.write([]byte(c.before))
		n.watch([]*topology.Check{pattern})
		for _, text := range c.during {
			n.write([]byte(text))
		}
		if got := n.matchOf(pattern, false) != nil; got != c.matches {
			t.Errorf("%s: matches = %t, want %t", name, got, c.matches)
		}
	}
}

func TestAnUnendedLineCanBeForbiddenAndALongOneIsNoticed(t *testing.T) {
	pattern := lineCheck(`ERROR`, condition.Equal)
	var n newLines
	n.watch([]*topology.Check{pattern})
	n.write([]byte(strings.Repeat("x", longestLine) + "ERROR\n"))
	if n.matchOf(pattern, true) != nil || !n.tooLong {
		t.Errorf("a long line: tooLong = %t, want it noticed and not searched", n.tooLong)
	}
	n.write([]byte("ERROR"))
	if n.matchOf(pattern, true) == nil {
		t.Error("a line without a line break does not match")
	}
}

func TestAForbiddenLineCountsInTheStepInWhichItEnds(t *testing.T) {
	forbidden := lineCheck(`^sending ERROR$`, condition.Equal)
	var n newLines
	n.write([]byte("sending "))
	n.watch([]*topology.Check{forbidden})
	n.write([]byte("ERROR\n"))
	if n.matchOf(forbidden, false) == nil {
		t.Error("a line that spans two steps does not match")
	}
}

// lineCheck compares the number of lines that match with 0.
func lineCheck(pattern string, op condition.Op) *topology.Check {
	return &topology.Check{Condition: condition.Condition{Op: op}, Line: regexp.MustCompile(pattern)}
}
