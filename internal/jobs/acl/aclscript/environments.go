package aclscript

import (
	"slices"
	"strconv"
	"strings"
)

// Reader reads one script with many environments. It follows the script only once for all environments that agree on the
// variables that the script looks up.
type Reader struct {
	name, text string
	linesAbove int

	lookedUp map[string]bool // the variables that any reading has looked up, whether they were set or not
	scripts  map[environment]*Script
}

// environment is the part of an environment that a script can notice.
type environment struct {
	variables  string
	anyUnknown bool
}

// NewReader returns a reader of a text that begins on line linesAbove+1 of a file.
func NewReader(name, text string, linesAbove int) *Reader {
	return &Reader{name: name, text: text, linesAbove: linesAbove, lookedUp: map[string]bool{}, scripts: map[environment]*Script{}}
}

// Read is [Read] with [Options.Env] and [Options.AnyUnknown]. Calls can share their result, so it must not be changed.
func (r *Reader) Read(env map[string]string, anyUnknown bool) (*Script, error) {
	if script := r.scripts[r.noticed(env, anyUnknown)]; script != nil {
		return script, nil
	}
	known := len(r.lookedUp)
	script, err := read(r.name, r.text, Options{Env: env, AnyUnknown: anyUnknown, LinesAbove: r.linesAbove}, r.lookedUp)
	if len(r.lookedUp) > known { // the earlier keys leave out the new variables
		clear(r.scripts)
	}
	if err != nil {
		return nil, err
	}
	r.scripts[r.noticed(env, anyUnknown)] = script
	return script, nil
}

func (r *Reader) noticed(env map[string]string, anyUnknown bool) environment {
	var pairs []string
	for name, value := range env {
		if r.lookedUp[name] {
			pairs = append(pairs, strconv.Quote(name)+strconv.Quote(value))
		}
	}
	slices.Sort(pairs)
	return environment{variables: strings.Join(pairs, ""), anyUnknown: anyUnknown}
}
