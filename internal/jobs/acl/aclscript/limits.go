package aclscript

import (
	"fmt"
	"runtime"
	"strings"
)

// Limits of one script. Beyond maxWork or maxFrames the reader panics with the reason, which [Read] returns as an error.
const (
	maxBytes     = 16 << 20
	maxWork      = 128 << 20 // bytes of parsed and expanded text, and stepWork for each word and statement
	stepWork     = 32
	maxValue     = 256 << 10 // a longer value is unknown
	maxMatched   = 1 << 10   // a pattern is not removed from a longer value
	maxFrames    = 5000      // of the Go stack, which nesting and recursion fill
	maxRounds    = 5000      // of a while loop; after these, the number of rounds is unknown
	maxAllRounds = 20_000    // the same for all while loops of a script together
	maxMessages  = 20
)

// spend counts one step that handles some bytes.
func (s *shell) spend(bytes int) {
	s.work += stepWork + bytes
	if s.work > maxWork {
		panic(fmt.Sprintf("its loops and variables expand to more than %d MiB", maxWork>>20))
	}
}

func checkDepth() {
	if runtime.Callers(maxFrames, make([]uintptr, 1)) > 0 {
		panic("it nests or recurses too deeply")
	}
}

// shallowReader stops the recursive parser before it fills the stack.
type shallowReader struct{ *strings.Reader }

func (r shallowReader) Read(p []byte) (int, error) {
	checkDepth()
	return r.Reader.Read(p)
}
