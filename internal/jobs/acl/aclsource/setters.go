package aclsource

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/pathrefs"
)

// setters finds the files that may set a variable for a script. Its lists are ascending indexes of texts.
type setters struct {
	texts   []*input
	indexOf map[*input]int

	callers map[string][]*input  // see [reader.callers]
	ofCall  map[calledWith][]int // the cache of [setters.callersThatSet]

	// By the name of a variable.
	ofEnvironment map[string][]int  // the texts that may put it into the environment of any script
	ofCompose     map[string]*input // the first file that may start Compose with it
	ofContainer   map[string]*input // the file of the first container that has it
}

// calledWith is a variable or an argument of the scripts with one base name.
type calledWith struct{ script, variable string }

// indexSetters needs all texts, with their final kinds.
func (r *reader) indexSetters() *setters {
	r.indexCallers() // for the commands of containers, which are texts only since readProcesses
	s := &setters{
		texts: r.texts(), indexOf: map[*input]int{}, callers: r.callers, ofCall: map[calledWith][]int{},
		ofEnvironment: map[string][]int{}, ofCompose: map[string]*input{}, ofContainer: map[string]*input{},
	}
	for i, in := range s.texts {
		s.indexOf[in] = i
		for _, name := range in.exportedNames() {
			s.ofEnvironment[name] = append(s.ofEnvironment[name], i)
		}
	}
	for _, in := range slices.Backward(r.inputs) {
		if in.maySetForCompose() {
			for name := range in.assignedNames() {
				s.ofCompose[name] = in
			}
		}
	}
	for _, p := range slices.Backward(r.processes) {
		for name := range p.Variables {
			s.ofContainer[name] = p.file
		}
	}
	return s
}

// find returns the first file that may set a variable for a script, or nil.
func (s *setters) find(name string, script *input, run scriptRun) *input {
	_, isGiven := run.options.Env[name]
	first := len(s.texts)
	if script.location != "" {
		first = s.firstOther(s.callersThatSet(calledWith{path.Base(script.location), name}), script)
	}
	if !isGiven {
		first = min(first, s.firstOther(s.ofEnvironment[name], script))
	}
	switch {
	case first < len(s.texts):
		return s.texts[first]
	case isGiven:
		return s.ofCompose[run.process.Variables[name].Assumed]
	case run.process == nil:
		return s.ofContainer[name]
	}
	return nil
}

// firstOther returns the first index that is not that of the script, or else the number of texts.
func (s *setters) firstOther(indexes []int, script *input) int {
	for _, i := range indexes {
		if s.texts[i] != script {
			return i
		}
	}
	return len(s.texts)
}

// callersThatSet returns the texts that mention a script, and assign the variable or pass an argument.
func (s *setters) callersThatSet(call calledWith) []int {
	found, isKnown := s.ofCall[call]
	if isKnown {
		return found
	}
	isArgument := strings.Trim(call.variable, "0123456789") == ""
	for _, in := range s.callers[call.script] {
		passesIt := isArgument && pathrefs.PassesArguments(string(in.text), call.script)
		if passesIt || in.assignedNames()[call.variable] {
			found = append(found, s.indexOf[in])
		}
	}
	slices.Sort(found)
	s.ofCall[call] = found
	return found
}

// assignedNames returns the variables that the text assigns, outside of comments.
func (in *input) assignedNames() map[string]bool {
	if in.assigned == nil {
		in.assigned = map[string]bool{}
		for _, name := range pathrefs.Assigned(filekind.WithoutComments(string(in.text))) {
			if in.mentions(name) {
				in.assigned[name] = true
			}
		}
	}
	return in.assigned
}

// exportedNames returns the variables that the text may set for scripts that it does not name.
func (in *input) exportedNames() (names []string) {
	isEnvironment := in.kind == filekind.Variables || in.kind == filekind.Runner
	exports := func(name string) bool {
		return in.kind == filekind.Script && bytes.Contains(in.text, []byte("export "+name))
	}
	if !isEnvironment && !exports("") {
		return nil
	}
	for name := range in.assignedNames() {
		if isEnvironment || exports(name) {
			names = append(names, name)
		}
	}
	return names
}

func (in *input) maySetForCompose() bool {
	startsCompose := in.hasCommands() && in.mentions("compose")
	isOtherEnvFile := in.kind == filekind.Variables && in.partOf == "" && !filekind.IsExample(in.relPath)
	return startsCompose || isOtherEnvFile
}
