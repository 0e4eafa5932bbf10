package topology

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestAnEndlessLabFileIsRefused(t *testing.T) {
	t.Parallel()
	for name, load := range map[string]func(string, map[string]string) (*Lab, error){"LoadWith": LoadWith, "LoadNodes": LoadNodes} {
		_, err := load("/dev/zero", nil)
		if _, isInvalid := errors.AsType[InvalidError](err); !isInvalid {
			t.Errorf("%s(/dev/zero) = %v, want an InvalidError", name, err)
		}
	}
}

func TestManyUnreadableValuesTakeLinearTime(t *testing.T) {
	t.Parallel()
	const entries, limit = 100_000, 30 * time.Second // quadratic time takes minutes
	began := time.Now()
	_, err := Parse("lab.yaml", []byte("name: a\nacls: ["+strings.Repeat("1,", entries)+"1]\n"))
	problems, _ := errors.AsType[InvalidError](err)
	if took := time.Since(began); len(problems) != maxProblems+1 || took > limit {
		t.Errorf("Parse = %d problems in %v, want %d within %v", len(problems), took, maxProblems+1, limit)
	}
}
